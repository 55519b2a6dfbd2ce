/** What operators show each other of their machines, and what comes of evidence that lies. */
import { beforeAll, describe, expect, it } from 'vitest'
import { parseAgentEvidence } from '../../../certs/agent/evidence.ts'
import type { EvidenceSource } from '../../../certs/agent/rest.ts'
import { createSnpRevocationMemory } from '../../../certs/amd/crl.ts'
import { reportDataV3 } from '../../../certs/binding/report-data.ts'
import { createCrlMemory } from '../../../certs/x509/newest-crl.ts'
import { verifyPod } from '../../../kms/authorize/pod.ts'
import { startTrail } from '../../../kms/authorize/trail.ts'
import type { EvidenceDeps } from '../../../kms/authorize/types.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import type { OperatorEncryptionKey } from '../../../kms/epoch/ports.ts'
import { createOperatorEvidence, type OperatorEvidence } from '../../../kms/peer/evidence.ts'
import { bytesToHex, concatBytes, toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Address, BlockRef, Hash32, OperatorInfo } from '../../../sdk/chain/types.ts'
import { parseSecretsRequest } from '../../../sdk/wire/secrets.ts'
import { tdxAuthority } from '../../certs/intel/kit.ts'
import type { SnpAuthority } from '../../kit/evidence/snp.ts'
import { healthyReport } from '../../kit/evidence/snp-report.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { FRESH_BLOCK, makeBody, makeRsa, TEST_TIME } from '../kit.ts'
import { operatorToml } from '../world.ts'

const ASKER: Address = `0x${'01'.repeat(20)}`
const SHOWER: Address = `0x${'02'.repeat(20)}`
const OTHER: Address = `0x${'03'.repeat(20)}`
const DAY = 86_400
const MEASUREMENT = bytesToHex(healthyReport('Milan', 'VCEK').measurement)

const keyOf = (operator = SHOWER, byte = 7): OperatorEncryptionKey => ({
  operator,
  encryptionKey: new Uint8Array(32).fill(byte),
})
const peer = (address = SHOWER): OperatorInfo => ({
  address,
  socket: 'http://127.0.0.1:1',
  signingKey: { curve: 'ecdsa', address },
})

let authority: SnpAuthority
let stranger: SnpAuthority
let verifier: EvidenceDeps
beforeAll(async () => {
  authority = await authorityOf()
  stranger = await authorityOf('Milan', 'VCEK', 'look-alike')
  verifier = {
    settings: decisionSettings(parseKmsConfig(operatorToml())),
    anchors: authority.anchors,
    revocation: { lists: () => [], memory: createSnpRevocationMemory() },
  }
})

const BLOCK: BlockRef = { number: 9n, hash: FRESH_BLOCK, timestamp: TEST_TIME - 60 }
/** A chain whose newest final block is of `time`, and that knows the one before. */
const chainAt = (time = TEST_TIME) => {
  const final: BlockRef = { number: 10n, hash: `0x${'fc'.repeat(32)}`, timestamp: time }
  return {
    pinnedBlock: async () => (time === TEST_TIME ? BLOCK : final),
    blockByHash: async (hash: Hash32) => (hash === BLOCK.hash ? BLOCK : undefined),
    blockByNumber: async () => BLOCK,
  }
}

const agentOf = (issuer: SnpAuthority): EvidenceSource => ({
  teeName: async () => 'snp',
  collect: async (reportData) => parseAgentEvidence((await issuer.issue({ reportData })).aaJson()),
})

type Changes = Partial<Parameters<typeof createOperatorEvidence>[0]>
const operatorWith = (changes: Changes = {}): OperatorEvidence =>
  createOperatorEvidence({
    verifier: () => verifier,
    attested: { measurements: [MEASUREMENT], since: 1000 },
    source: undefined,
    ownKey: async () => keyOf(ASKER),
    fetch: async () => undefined,
    reader: chainAt(),
    now: () => 1000 * TEST_TIME,
    warn: (message) => expect.fail(message),
    ...changes,
  })

/** What an operator shows that has this key, and evidence of this vendor's. */
const shownBy = async (key = keyOf(), issuer = authority): Promise<Uint8Array> => {
  const shower = operatorWith({ source: agentOf(issuer), ownKey: async () => key })
  const shown = await shower.evidenceOf(key.operator)
  if (shown === undefined) throw new Error('nothing is shown')
  return shown
}

describe('evidence of another operator', () => {
  it('makes its key eligible for a share, and is relayed', async () => {
    const shown = await shownBy()
    const asked: Address[] = []
    const operator = operatorWith({
      fetch: async (_, of) => {
        asked.push(of)
        return shown
      },
    })
    expect(operator.accepts(keyOf(), 1000)).toBe(false)
    expect(operator.report()).toEqual([])
    await operator.refresh(peer(OTHER), keyOf())
    await operator.refresh(peer(), keyOf())
    expect(asked).toEqual([SHOWER])
    expect(operator.accepts(keyOf(), 1000)).toBe(true)
    expect(operator.accepts(keyOf(SHOWER, 8), 1000)).toBe(false)
    expect(await operator.evidenceOf(SHOWER)).toEqual(shown)
    expect(await operator.evidenceOf(ASKER)).toBeUndefined()
  })

  it('is required only if the set requires it, and only of members that joined since', () => {
    expect(operatorWith({ attested: undefined }).accepts(keyOf(), Number.POSITIVE_INFINITY)).toBe(
      true,
    )
    expect(operatorWith().accepts(keyOf(), 999)).toBe(true)
    expect(operatorWith().accepts(keyOf(), Number.POSITIVE_INFINITY)).toBe(false)
  })

  it('appears in the status report even if it is not required', async () => {
    const shown = await shownBy()
    const operator = operatorWith({ attested: undefined, fetch: async () => shown })
    await operator.refresh(peer(), keyOf())
    expect(operator.report()).toEqual([
      {
        operator: SHOWER,
        shows: `AMD SEV-SNP, launched as ${MEASUREMENT}`,
        isRefused: false,
      },
    ])
  })

  it('is accepted from TDX, and draws one warning', async () => {
    const intel = await tdxAuthority()
    const settings = decisionSettings(
      parseKmsConfig(operatorToml(undefined, '[attestation]\nmethods = ["eigenx-tdx"]')),
    )
    const tdx = { anchors: intel.anchors, sources: { crls: createCrlMemory() } }
    const warnings: string[] = []
    let shown: Uint8Array | undefined
    const operator = operatorWith({
      verifier: () => ({ ...verifier, settings, tdx }),
      attested: { measurements: ['7d'.repeat(48)], since: 0 },
      fetch: async () => shown,
      warn: (message) => void warnings.push(message),
    })

    for (const key of [keyOf(), keyOf(SHOWER, 8)]) {
      const reportData = reportDataV3(settings.domain, { ...key, freshnessBlock: FRESH_BLOCK })
      const issued = await intel.issue({ report: { reportData } })
      shown = concatBytes(Buffer.from(FRESH_BLOCK.slice(2), 'hex'), issued.wire())
      await operator.refresh(peer(), key)
      expect(operator.accepts(key, 0), operator.report()[0]?.shows).toBe(true)
    }
    expect(warnings).toEqual([expect.stringContaining(`${SHOWER} attests with TDX`)])
  })

  it('stays valid while its operator is unreachable, for at most a day', async () => {
    const shown = await shownBy()
    let now = 1000 * TEST_TIME
    let answer: Uint8Array | undefined = shown
    const operator = operatorWith({ now: () => now, fetch: async () => answer })
    await operator.refresh(peer(), keyOf())
    answer = undefined
    now += 1000 * (DAY - 120)
    await operator.refresh(peer(), keyOf())
    expect(operator.accepts(keyOf(), 1000)).toBe(true)
    now += 1000 * 120
    expect(operator.accepts(keyOf(), 1000)).toBe(false)
    expect(operator.report()).toMatchObject([{ operator: SHOWER, isRefused: true }])
  })

  it('is not replaced by another peer’s concurrent bad response', async () => {
    const shown = await shownBy()
    const wrong = await shownBy(keyOf(OTHER))
    const operator = operatorWith({
      fetch: async ({ address }) => (address === OTHER ? shown : wrong),
    })
    const all = [SHOWER, OTHER, SHOWER].map((address) => operator.refresh(peer(address), keyOf()))
    await Promise.all(all)
    expect(operator.accepts(keyOf(), 1000)).toBe(true)
  })

  it('is accepted only with a launch measurement that the set lists', async () => {
    const shown = await shownBy()
    const attested = { measurements: ['ab'.repeat(48)], since: 0 }
    const operator = operatorWith({ attested, fetch: async () => shown })
    await operator.refresh(peer(), keyOf())
    expect(operator.accepts(keyOf(), 0)).toBe(false)
  })

  it.each<[string, () => Promise<Uint8Array>, RegExp, Changes?]>([
    ['garbage', async () => new Uint8Array(40).fill(0x7b), /./],
    ['less than the hash of a block', async () => new Uint8Array(3), /./],
    [
      'more than evidence ever has',
      async () => concatBytes(new Uint8Array(32), utf8ToBytes(`{"a":"${'x'.repeat(2 ** 21)}"}`)),
      /./,
    ],
    ["another operator's evidence", () => shownBy(keyOf(OTHER)), /another request/],
    ['evidence of another key', () => shownBy(keyOf(SHOWER, 8)), /another request/],
    ['evidence of an unknown vendor, as simulators make it', () => shownBy(keyOf(), stranger), /./],
    [
      "a pod's evidence for its request",
      async () => {
        const { attestation } = await makeBody(authority, { rsa: makeRsa() })
        const bytes = Buffer.from(String(attestation), 'base64')
        return concatBytes(new Uint8Array(32).fill(0xfb), bytes)
      },
      /another request/,
    ],
    [
      'evidence that names an old block',
      () => shownBy(),
      /too old/,
      { reader: chainAt(TEST_TIME + 2 * DAY) },
    ],
  ])('is refused as %s, with the reason', async (_, make, reason, changes) => {
    const shown = await make()
    const operator = operatorWith({ fetch: async () => shown, ...changes })
    await operator.refresh(peer(), keyOf())
    expect(operator.accepts(keyOf(), 1000)).toBe(false)
    const [row] = operator.report()
    expect(row).toMatchObject({ operator: SHOWER, isRefused: true })
    expect(row?.shows).toMatch(reason)
  })

  it('cannot be used as a pod’s key request', async () => {
    const shown = await shownBy()
    const body = {
      ...(await makeBody(authority, { rsa: makeRsa() })),
      attestation: toBase64(shown.subarray(32)),
    }
    const request = parseSecretsRequest(utf8ToBytes(JSON.stringify(body)))
    expect(() => verifyPod(verifier, 'snp', request, startTrail(), TEST_TIME)).toThrow(
      /another request/,
    )
  })
})

describe("an operator's own evidence", () => {
  it('is collected once per key, and again for a new key or after some hours', async () => {
    let [now, key, made] = [1000 * TEST_TIME, keyOf(ASKER), 0]
    const agent = agentOf(authority)
    const operator = operatorWith({
      now: () => now,
      ownKey: async () => key,
      source: {
        ...agent,
        collect: (...asked) => {
          made++
          return agent.collect(...asked)
        },
      },
    })
    const show = () => operator.evidenceOf(ASKER)
    await Promise.all([show(), show()])
    expect(made).toBe(1)
    key = keyOf(ASKER, 9)
    await show()
    expect(made).toBe(2)
    now += 7 * 3_600_000
    await show()
    expect(made).toBe(3)
    expect(operator.report()).toMatchObject([{ operator: ASKER, isRefused: false }])
  })

  it('reports why it is unavailable, and retries a broken agent only after a delay', async () => {
    let [now, asked] = [1000 * TEST_TIME, 0]
    const operator = operatorWith({
      now: () => now,
      source: {
        teeName: async () => 'snp',
        collect: async () => {
          asked++
          return parseAgentEvidence('{"svn":"1","report_data":""}')
        },
      },
    })
    const show = () => operator.evidenceOf(ASKER)
    await expect(show()).rejects.toThrow(/sample evidence/)
    await expect(show()).rejects.toThrow(/sample evidence/)
    expect(asked).toBe(1)
    now += 60_000
    await expect(show()).rejects.toThrow(/sample evidence/)
    expect(asked).toBe(2)
  })
})
