/**
 * Our helper against our operators: the operator's whole HTTP app with real verification of SNP and
 * TDX, policy analysis and key service; only the chain is a plain function and the wire a function
 * call.
 */

import { beforeAll, describe, expect, test } from 'vitest'
import { type Evidence, parseAgentEvidence, protocolError } from '../../../certs/agent/evidence.ts'
import { createSnpRevocationMemory } from '../../../certs/amd/crl.ts'
import { azureNonce } from '../../../certs/azure/binding.ts'
import { fitDigest } from '../../../certs/binding/anchor.ts'
import { carrierOf, type Platform } from '../../../certs/platforms.ts'
import { createCrlMemory } from '../../../certs/x509/newest-crl.ts'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { obtainAppKey } from '../../../helper/identity/identity.ts'
import { createRequestKey, type RequestKey } from '../../../helper/identity/request-key.ts'
import type { QuorumView } from '../../../helper/quorum/types.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import { createKmsApp } from '../../../kms/http/app.ts'
import { createLog } from '../../../kms/telemetry/log.ts'
import { reportStatus } from '../../../kms/telemetry/report.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bytesToHex, toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { partialSign, randomScalar } from '../../../sdk/crypto/bls.ts'
import { encryptForApp } from '../../../sdk/crypto/ibe.ts'
import { verifyPartial } from '../../../sdk/crypto/recombine.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import type { HttpExchange } from '../../../sdk/http/node-http.ts'
import { parseRsaPublicKeyPem, wrapPartial } from '../../../sdk/wire/rsa-oaep.ts'
import { hashResponse } from '../../../sdk/wire/secrets.ts'
import { SIM_BOOT_RTMRS } from '../../../toolkit/sim/boot-log.ts'
import { tdxAuthority } from '../../certs/intel/kit.ts'
import {
  type AzureSnpMachine,
  type AzureTdxMachine,
  createAzureSnpMachine,
  createAzureTdxMachine,
  encodeAzureSnpJson,
  encodeAzureTdxJson,
} from '../../kit/azure-evidence.ts'
import type { SnpAuthority } from '../../kit/evidence/snp.ts'
import { healthyReport } from '../../kit/evidence/snp-report.ts'
import type { IssuedTdxEvidence, TdxAuthority } from '../../kit/evidence/tdx.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { openBook } from '../../kms/audit/kit.ts'
import {
  APP,
  annotated,
  DOMAIN,
  FRESH_BLOCK,
  KEY_VERSION,
  keyServiceOf,
  keyVersionOf,
  makeInitdata,
  makePolicy,
  makeRelease,
  makeSharing,
  TEST_TIME,
} from '../../kms/kit.ts'
import { honestChain, operatorToml, WIDE_LIMITS } from '../../kms/world.ts'

const FIRST_OPERATOR = `0x${'01'.repeat(20)}`
const sharing = makeSharing(4)
/** The operators know the guest image that the simulated machine measures. */
const KNOWN_IMAGE = `
[[attestation.measurements]]
value = "${bytesToHex(healthyReport('Milan', 'VCEK').measurement)}"
enforces_initdata = true
hardened_boot = true
[attestation]
methods = ["eigenx-snp", "eigenx-tdx", "az-snp-vtpm", "az-tdx-vtpm"]
[[attestation.tdx.measurements]]
mrtd = "${'7d'.repeat(48)}"
rtmr1 = "${bytesToHex(SIM_BOOT_RTMRS[1])}"
rtmr2 = "${bytesToHex(SIM_BOOT_RTMRS[2])}"
enforces_initdata = true
hardened_boot = true
[attestation.azure]
id_key_digests = ["${'1d'.repeat(48)}"]
mrtds = ["${'7d'.repeat(48)}"]
images = [{ pcr2 = "${'00'.repeat(32)}", pcr4 = "${'44'.repeat(32)}", pcr11 = "${'bb'.repeat(32)}", pcr12 = "${'00'.repeat(32)}", enforces_initdata = true, hardened_boot = true }]
`

let authority: SnpAuthority
let intel: TdxAuthority
let honest: IssuedTdxEvidence
let key: RequestKey
let vms: { snp: AzureSnpMachine; tdx: AzureTdxMachine }
beforeAll(async () => {
  authority = await authorityOf()
  intel = await tdxAuthority()
  honest = await intel.issue()
  key = await createRequestKey()
  vms = { snp: createAzureSnpMachine(authority), tdx: createAzureTdxMachine(intel) }
})

/** An address alone would be read as a number, and a number as an IP address. */
const hostOf = (address: string): string => `operator-${address.slice(2).toLowerCase()}`

/** Four operators, each with its own configuration and share. */
async function operatorsServing(release: Release): Promise<HttpExchange> {
  const served = await Promise.all(
    sharing.operators.map(async (operator) => {
      const toml = operatorToml(DOMAIN, WIDE_LIMITS + KNOWN_IMAGE).replace(FIRST_OPERATOR, operator)
      const config = parseKmsConfig(toml)
      const keys = keyServiceOf(keyVersionOf(sharing, operator))
      const now = () => TEST_TIME * 1000
      const node = { startedAtMs: now(), accepting: true }
      const app = createKmsApp({
        operator,
        config,
        audit: await openBook({ operator }),
        decision: {
          settings: decisionSettings(config),
          anchors: authority.anchors,
          revocation: { lists: () => [], memory: createSnpRevocationMemory() },
          // As from a folder of the operator: pods bring no collateral.
          tdx: {
            anchors: intel.anchors,
            sources: { crls: createCrlMemory(), findCollateral: () => honest.collateral },
          },
          chain: honestChain(release),
          keys,
        },
        log: createLog({ level: 'error', destination: { write: () => {} } }),
        now,
        status: () =>
          reportStatus({ operator, chainId: DOMAIN.chainId, node, keys, epoch: undefined }, now()),
        peers: () => undefined,
      })
      return [hostOf(operator), app] as const
    }),
  )
  const apps = new Map(served)
  return async ({ url, method, body, headers }) => {
    const { hostname, pathname } = new URL(url)
    const app = apps.get(hostname)
    if (app === undefined || body === undefined) throw new Error(`nobody at ${url}`)
    const response = await app.request(pathname, {
      method,
      body: typeof body === 'string' ? body : Uint8Array.from(body),
      headers: { ...headers },
    })
    return {
      status: response.status,
      body: new Uint8Array(await response.arrayBuffer()),
    }
  }
}

type PodOptions = { reportData?: 'v1' | 'v2'; policy?: string; method?: string }

/** The kit's pod with an eigenx.toml of its own. */
function makePod({ reportData = 'v2', policy = makePolicy(), method = 'auto' }: PodOptions) {
  const toml = [
    `app_id = "${APP}"`,
    '[chain]',
    `chain_id = ${DOMAIN.chainId}`,
    'rpc_urls = ["http://127.0.0.1:1"]',
    '[operators]',
    `avs_address = "${DOMAIN.avs}"`,
    `operator_set_id = ${DOMAIN.operatorSetId}`,
    `allocation_manager = "${DOMAIN.epochLog}"`,
    `key_registrar = "${DOMAIN.epochLog}"`,
    `epoch_log = "${DOMAIN.epochLog}"`,
    '[attestation]',
    `report_data = "${reportData}"`,
    `method = "${method}"`,
  ].join('\n')
  return {
    config: parseEigenxToml(toml),
    initdata: parseInitdata(annotated(makeInitdata(policy, { 'eigenx.toml': toml }))),
  }
}

const view: QuorumView = {
  operators: sharing.operators.map((address) => ({ address, url: `https://${hostOf(address)}` })),
  threshold: sharing.threshold,
  tables: [
    {
      version: KEY_VERSION,
      epoch: 1,
      threshold: sharing.threshold,
      publicShares: sharing.publicShares,
    },
  ],
  masterPublicKey: sharing.masterPublicKey,
  attestationTime: KEY_VERSION,
  freshness: { number: 9n, hash: FRESH_BLOCK, timestamp: 1_700_000_100 },
}

type Input = PodOptions & {
  release?: Release
  /** What the machine was launched with, where it is not what the pod reads. */
  launchedWith?: Uint8Array
  tee?: Platform
  between?: Meddler
}

type Fields = Record<string, unknown>
/** Somebody who changes what the pod asks, and what all operators answer, alike. */
type Meddler = {
  ask?: (request: Fields) => Fields
  answer?: (answer: Fields, request: Fields) => Fields
}

function meddle(operators: HttpExchange, { ask, answer }: Meddler): HttpExchange {
  return async (request) => {
    const asked: Fields = JSON.parse(new TextDecoder().decode(request.body as Uint8Array))
    const sent = utf8ToBytes(JSON.stringify({ ...asked, ...ask?.(asked) }))
    const got = await operators({ ...request, body: sent })
    const said: Fields = got.status === 200 ? JSON.parse(new TextDecoder().decode(got.body)) : {}
    const changes = got.status === 200 ? answer?.(said, asked) : undefined
    if (changes === undefined) return got
    return { ...got, body: utf8ToBytes(JSON.stringify({ ...said, ...changes })) }
  }
}

async function evidenceOf(
  tee: Platform,
  reportData: Uint8Array,
  launchDigest: Uint8Array,
): Promise<Evidence> {
  const vm = { nonce: azureNonce(reportData), initdataDigest: launchDigest }
  if (tee === 'az-snp-vtpm') return parseAgentEvidence(encodeAzureSnpJson(await vms.snp.issue(vm)))
  if (tee === 'az-tdx-vtpm') {
    const { collateral: _, ...evidence } = await vms.tdx.issue(vm)
    return parseAgentEvidence(encodeAzureTdxJson(evidence))
  }
  if (tee === 'snp') {
    const hostData = fitDigest(launchDigest, 32)
    return parseAgentEvidence((await authority.issue({ reportData, hostData })).aaJson())
  }
  const issued = await intel.issue({
    report: { reportData, mrConfigId: fitDigest(launchDigest, 48), rtmrs: SIM_BOOT_RTMRS },
  })
  return parseAgentEvidence(issued.aaJson())
}

async function obtain(input: Input) {
  const { release = makeRelease(), launchedWith, tee = 'snp', between = {} } = input
  const pod = makePod(input)
  return await obtainAppKey(
    {
      exchange: meddle(await operatorsServing(release), between),
      evidence: {
        collect: async (data, carrier = 'report') => {
          // As the real ones: a vTPM fails on the length, and a report is not a quote.
          if (carrierOf(tee) !== carrier) throw protocolError('another kind of evidence')
          return await evidenceOf(tee, data, launchedWith ?? pod.initdata.digest)
        },
        teeName: async () => tee.replaceAll('-', ''),
      },
      viewQuorum: async () => view,
      createKey: async () => key,
    },
    pod,
  )
}

async function refusalCodes(input: Input): Promise<readonly string[]> {
  const error = await obtain(input).catch((reason: unknown) => reason)
  if (!isEigenxError(error, 'QUORUM_NOT_REACHED')) throw error
  return error.details.refusals.map(({ code }) => code)
}

describe('a pod that matches its release', () => {
  test.each([
    ['snp', 'v2'],
    ['snp', 'v1'],
    ['tdx', 'v2'],
    ['tdx', 'v1'],
  ] as const)('gets its key on %s with report data %s', async (tee, reportData) => {
    const release = makeRelease({ publicEnv: { A: '1' } })
    const identity = await obtain({ tee, reportData, release })
    const isAppKey = verifyPartial({
      appId: APP,
      partial: identity.appKey,
      publicShare: sharing.masterPublicKey,
    })
    expect(isAppKey).toBe(true)
    expect(identity).toMatchObject({ epoch: 1, keyVersion: KEY_VERSION, threshold: 3 })
    expect(identity.environment.get('A')).toEqual({ value: '1', sealed: false })
    expect(bytesToHex(identity.initdataSha384)).toHaveLength(96)
  })

  test.each([
    ['az-snp-vtpm', 'auto'],
    ['az-snp-vtpm', 'az-snp-vtpm'],
    ['az-tdx-vtpm', 'auto'],
    ['az-tdx-vtpm', 'az-tdx-vtpm'],
  ] as const)('gets its key on %s with the method %s', async (tee, method) => {
    expect(await obtain({ tee, method })).toMatchObject({ threshold: 3, reportDataVersion: 2 })
  })

  test.each([
    ['az-tdx-vtpm', 'az-snp-vtpm', 'CONFIG_INVALID'],
    ['az-snp-vtpm', 'eigenx-snp', 'AGENT_PROTOCOL'],
    ['snp', 'az-snp-vtpm', 'AGENT_PROTOCOL'],
  ] as const)('sends no request on %s with the method %s', async (tee, method, code) => {
    await expect(obtain({ tee, method })).rejects.toMatchObject({ code })
  })
})

describe('a pod that differs from its release is refused by every operator, with the reason', () => {
  test.each(['snp', 'tdx', 'az-snp-vtpm', 'az-tdx-vtpm'] as const)(
    'initdata that differs from the launch anchor is refused (%s)',
    async (tee) => {
      const launchedWith = new Uint8Array(32).fill(7)
      const codes = await refusalCodes({ tee, launchedWith })
      expect(codes).toEqual(Array(4).fill('INITDATA_MISMATCH'))
    },
  )

  test('an image that differs from the release is refused', async () => {
    const release = makeRelease({ imageDigest: `sha256:${'22'.repeat(32)}` })
    const codes = new Set(await refusalCodes({ release }))
    expect([...codes]).toHaveLength(1)
    expect(['RELEASE_MISMATCH', 'POLICY_TOO_PERMISSIVE']).toContain([...codes][0])
  })

  test('a pod without an agent policy is refused', async () => {
    expect(new Set(await refusalCodes({ policy: '' }))).toEqual(new Set(['POLICY_TOO_PERMISSIVE']))
  })
})

// Threat model: P13
describe('a man in the middle who knows all public data', () => {
  /** Anybody can seal words to an app. */
  const seal = (value: object) =>
    bytesToHex(
      encryptForApp({
        masterPublicKey: sharing.masterPublicKey,
        appId: APP,
        plaintext: utf8ToBytes(JSON.stringify(value)),
      }),
    )
  const encrypted_env = seal({ MNEMONIC: `${'test '.repeat(11)}junk` })
  const release = makeRelease({
    publicEnv: { RPC: 'honest' },
    encryptedEnv: seal({ DB: 'honest' }),
  })
  /** A partial key of his own making, with the right hash of his answer. */
  const forged = (answer: Fields, request: Fields) => {
    const fields = { encryptedEnv: encrypted_env, publicEnv: '', version: KEY_VERSION }
    const responseHash = hashResponse('', fields)
    const partial = partialSign(randomScalar(), APP)
    const pem = Buffer.from(String(request.rsa_pubkey_tmp), 'base64')
    const encrypted_partial_sig = toBase64(
      wrapPartial(parseRsaPublicKeyPem(pem), { partial, responseHash }),
    )
    return { encrypted_env, public_env: '', encrypted_partial_sig, binding: '', marks: [], answer }
  }

  test.each<[string, Meddler]>([
    ['the sealed environment', { answer: () => ({ encrypted_env }) }],
    ['the sealed environment by nothing', { answer: () => ({ encrypted_env: '' }) }],
    ['the public environment', { answer: () => ({ public_env: '{"RPC":"his"}' }) }],
    ['the public environment by nothing', { answer: () => ({ public_env: '' }) }],
    ['the key version', { answer: () => ({ version: KEY_VERSION + 1 }) }],
    ['the key version by nothing', { answer: () => ({ version: 0 }) }],
    ['the operator', { answer: () => ({ operator: `0x${'0f'.repeat(20)}` }) }],
    ['how the initdata is bound', { answer: () => ({ binding: 'report_data' }) }],
    ['the marks', { answer: () => ({ marks: ['self-asserted-initdata'] }) }],
    [
      'the partial key',
      { answer: () => ({ encrypted_partial_sig: toBase64(new Uint8Array(384)) }) },
    ],
    ['the whole answer', { answer: forged }],
    ['the question to one without environment', { ask: () => ({ stack_id: APP }) }],
    ['the question to one for another app', { ask: () => ({ app_id: `0x${'0f'.repeat(20)}` }) }],
  ])('a man in the middle who changes %s fails the round', async (_, between) => {
    await expect(obtain({ release, between })).rejects.toMatchObject({ code: 'QUORUM_NOT_REACHED' })
  })

  test('tampering with unused response fields has no effect', async () => {
    const between = { answer: () => ({ extra_data: 'aaaa', more: 1 }) }
    const { environment } = await obtain({ release, between })
    expect([...environment].map(([name, { value }]) => [name, value])).toEqual([
      ['RPC', 'honest'],
      ['DB', 'honest'],
    ])
  })
})
