/** What an app says about itself, from the pod to whoever reads it, and to an operator. */
import { beforeAll, describe, expect, test } from 'vitest'
import { parseAgentEvidence } from '../../../certs/agent/evidence.ts'
import type { EvidenceSource } from '../../../certs/agent/rest.ts'
import { createSnpRevocationMemory } from '../../../certs/amd/crl.ts'
import { verifyAttestation } from '../../../certs/attestation.ts'
import { reportDataV4 } from '../../../certs/binding/report-data.ts'
import type { EvidenceTrust } from '../../../certs/verify.ts'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { createAttester } from '../../../helper/keys/attest.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bytesToHex, toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Attestation } from '../../../sdk/client/types.ts'
import { partialSign, publicShareOf } from '../../../sdk/crypto/bls.ts'
import { createTdxAuthority, type TdxAuthority } from '../../kit/evidence/tdx.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'
import { makeBody, makeInitdata as makePod } from '../../kms/kit.ts'
import { makeWorld, PROBLEM, post } from '../../kms/world.ts'
import { APP_ID, makeCluster, makeInitdata } from '../kit.ts'

const cluster = makeCluster(3)
const initdata = makeInitdata('a = 1\n')
const identity: AppIdentity = {
  appId: APP_ID,
  appKey: cluster.appKey,
  masterPublicKey: cluster.masterPublicKey,
  environment: new Map(),
  environmentSha256: '',
  threshold: 2,
  operators: 3,
  epoch: undefined,
  keyVersion: undefined,
  used: [],
  refusals: [],
  marks: [],
  receipts: [],
  reportDataVersion: 2,
  initdataSha384: initdata.sha384,
}
const pod = {
  config: { attestation: { method: 'auto', reportData: 'auto', source: 'agent' } },
  initdata,
} as unknown as Parameters<typeof createAttester>[0]
const data = utf8ToBytes('nonce 7, my TLS key is …')

type Tee = 'snp' | 'tdx'
let trust: EvidenceTrust
let sources: Readonly<Record<Tee, EvidenceSource>>
const said: Partial<Record<Tee, Attestation>> = {}
beforeAll(async () => {
  const snp = await authorityOf()
  const tdx: TdxAuthority = await createTdxAuthority({ now: NOW })
  const { collateral } = await tdx.issue()
  trust = {
    anchors: snp.anchors,
    revocation: { lists: () => [], memory: createSnpRevocationMemory() },
    tdx: { anchors: tdx.anchors, sources: { findCollateral: () => collateral } },
  }
  const hostData = initdata.digest.slice(0, 32)
  sources = {
    snp: {
      teeName: async () => 'snp',
      collect: async (reportData) =>
        parseAgentEvidence((await snp.issue({ reportData, hostData })).aaJson()),
    },
    tdx: {
      teeName: async () => 'tdx',
      collect: async (reportData) => {
        const report = { reportData, mrConfigId: initdata.digest }
        return parseAgentEvidence((await tdx.issue({ report })).aaJson())
      },
    },
  }
  for (const tee of ['snp', 'tdx'] as const)
    said[tee] = await createAttester(pod, sources[tee])(identity, data)
})

const read = (attestation: unknown, changes = {}) =>
  verifyAttestation({
    appId: APP_ID,
    masterPublicKey: cluster.masterPublicKey,
    attestation,
    trust,
    nowSeconds: NOW,
    ...changes,
  })

describe.each(['snp', 'tdx'] as const)('an attestation on %s', (tee) => {
  test('binds the app, its data and the guest', () => {
    const found = read(JSON.parse(JSON.stringify(said[tee])))
    expect(found).toMatchObject({ data, vouchedBy: 'self', claims: { tee } })
    expect(found.initdata).toEqual({ algorithm: 'sha384', digest: initdata.sha384 })
  })

  test.each<[string, (honest: Attestation) => unknown, object, string]>([
    ['nothing', () => undefined, {}, 'EVIDENCE_MALFORMED'],
    ['a text', () => 'attestation', {}, 'EVIDENCE_MALFORMED'],
    ['no data', (a) => ({ ...a, data: '' }), {}, 'EVIDENCE_MALFORMED'],
    ['too much data', (a) => ({ ...a, data: '00'.repeat(4097) }), {}, 'EVIDENCE_MALFORMED'],
    [
      'too much evidence',
      (a) => ({ ...a, evidence: a.evidence + ' '.repeat(2 ** 18) }),
      {},
      'EVIDENCE_MALFORMED',
    ],
    ['other data', (a) => ({ ...a, data: 'c0ffee' }), {}, 'REPORT_DATA_MISMATCH'],
    [
      'another document',
      (a) => ({ ...a, initdata: { ...a.initdata, digest: '11'.repeat(48) } }),
      {},
      'REPORT_DATA_MISMATCH',
    ],
    [
      'evidence that the app did not sign',
      (a) => ({ ...a, evidence: `${a.evidence} ` }),
      {},
      'APP_ID_MISMATCH',
    ],
    ['another app', (a) => a, { appId: APP_ID.replace('11ce', '0b0b') }, 'APP_ID_MISMATCH'],
    [
      'other operators',
      (a) => a,
      { masterPublicKey: makeCluster(1).masterPublicKey },
      'APP_ID_MISMATCH',
    ],
    ['no key of operators', (a) => a, { masterPublicKey: '00' }, 'REQUEST_INVALID'],
    ['another vendor', (a) => a, { trust: undefined }, 'EVIDENCE_INVALID'],
  ])('an invalid attestation is refused: %s', (_, change, expected, code) => {
    const honest = said[tee]
    if (honest === undefined) throw new Error('nothing said')
    expect(() => read(change(honest), expected)).toThrow(expect.objectContaining({ code }))
  })
})

test('an attestation made with another app key is refused', async () => {
  const impostor = { ...identity, appKey: makeCluster(1).appKey }
  const claimed = await createAttester(pod, sources.snp)(impostor, data)
  expect(() => read(claimed)).toThrow(expect.objectContaining({ code: 'APP_ID_MISMATCH' }))
})

test('is valid only for the key generation that the verifier names', async () => {
  const rotated = { ...identity, generation: 1, appKey: partialSign(7n, APP_ID, 1) }
  const attestation = await createAttester(pod, sources.snp)(rotated, data)
  const masterPublicKey = publicShareOf(7n)
  expect(read(attestation, { masterPublicKey, generation: 1 })).toMatchObject({ data })
  const refusal = expect.objectContaining({ code: 'APP_ID_MISMATCH' })
  expect(() => read(attestation, { masterPublicKey })).toThrow(refusal)
  expect(() => read(said.snp, { generation: 1 })).toThrow(refusal)
})

test('more than sixteen concurrent attestation requests are refused as overload', async () => {
  let answer = () => {}
  const held = new Promise<void>((resolve) => {
    answer = resolve
  })
  const slow: EvidenceSource = {
    ...sources.snp,
    collect: async (reportData) => {
      await held
      return sources.snp.collect(reportData)
    },
  }
  const attest = createAttester(pod, slow)
  const running = Array.from({ length: 16 }, () => attest(identity, data))
  await expect(attest(identity, data)).rejects.toMatchObject({ code: 'OVERLOADED' })
  answer()
  await Promise.all(running)
  expect(await attest(identity, data)).toMatchObject({ data: bytesToHex(data) })
})

test.each([1, 2] as const)(
  'an operator grants no key for an app’s attestation, whatever its data: report data version %i',
  async (reportDataVersion) => {
    const world = await makeWorld()
    const { rsa, authority } = world
    const received = makePod()
    const honest = await makeBody(authority, { rsa, reportDataVersion, initdata: received })
    expect((await post(world, '/secrets', honest)).status).toBe(200)
    // A visitor has the app attest the very key to which the app's key would be encrypted.
    const reportData = reportDataV4({
      appId: String(honest.app_id),
      initdata: parseInitdata(received),
      data: reportDataVersion === 1 ? rsa.pem : rsa.spkiDer,
    })
    const hostData = parseInitdata(received).digest.slice(0, 32)
    const evidence = await authority.issue({ reportData, hostData })
    const theft = { ...honest, attestation: toBase64(evidence.wire()) }
    const answer = await post(world, '/secrets', theft, PROBLEM)
    expect(answer.status).toBe(401)
    expect(await answer.json()).toMatchObject({ code: 'REPORT_DATA_MISMATCH' })
  },
)

test('an attestation states the source of the mnemonic, and nobody can change the statement', async () => {
  const environment = new Map([['MNEMONIC', { value: 'words', sealed: true }]])
  const imported = await createAttester(pod, sources.snp)(
    { ...identity, environment, environmentSha256: 'ab' },
    utf8ToBytes('another nonce'),
  )
  expect(read(said.snp).environment?.mnemonic).toBe('derived')
  expect(read(imported).environment).toEqual({ sha256: 'ab', mnemonic: 'imported' })
  expect(read({ ...imported, environment: undefined }).environment).toBeUndefined()
  for (const forged of [
    { ...imported.environment, mnemonic: 'derived' },
    { ...imported.environment, sha256: 'cd' },
    said.snp?.environment,
  ])
    expect(() => read({ ...imported, environment: forged })).toThrow('is not signed by this app')
})

test('no attestation is signed if the host launched the pod with other initdata', async () => {
  const digest = pod.initdata.digest.map((byte) => byte ^ 1)
  const attest = createAttester({ ...pod, initdata: { ...pod.initdata, digest } }, sources.snp)
  await expect(attest(identity, data)).rejects.toMatchObject({ code: 'INITDATA_MISMATCH' })
})
