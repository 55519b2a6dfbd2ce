/** Evidence and request of a pod in a confidential VM of Azure. */
import { expect } from 'vitest'
import { azureNonce } from '../../certs/azure/binding.ts'
import { reportDataV2 } from '../../certs/binding/report-data.ts'
import { createCrlMemory } from '../../certs/x509/newest-crl.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { toBase64, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Release } from '../../sdk/chain/types.ts'
import { partialSign } from '../../sdk/crypto/bls.ts'
import type { AzureFields } from '../../toolkit/sim/azure-vm.ts'
import { snpVm, tdxVm } from '../certs/azure/kit.ts'
import {
  type AzureSnpOptions,
  type AzureTdxOptions,
  encodeAzureSnpJson,
  encodeAzureTdxJson,
} from '../kit/azure-evidence.ts'
import { authorityOf } from '../kit/snp-authority.ts'
import {
  APP,
  annotated,
  container,
  DOMAIN,
  FRESH_BLOCK,
  makeInitdata,
  makePolicy,
  makeRelease,
  makeRsa,
  openPartial,
  type SecretsBody,
  TEST_TIME,
} from './kit.ts'
import { honestChain, makeWorld, PROBLEM, post, WIDE_LIMITS, type World } from './world.ts'

export type Platform = 'snp' | 'tdx'
export const METHOD = { snp: 'az-snp-vtpm', tdx: 'az-tdx-vtpm' } as const

/** As the simulated VM boots. */
export const PCR4 = '44'.repeat(32)
export const PCR11 = 'bb'.repeat(32)
export const PARAVISORS = `id_key_digests = ["${'1d'.repeat(48)}"]\nmrtds = ["${'7d'.repeat(48)}"]`
const IMAGE = `pcr2 = "${'00'.repeat(32)}", pcr4 = "${PCR4}", pcr11 = "${PCR11}", pcr12 = "${'00'.repeat(32)}"`
export const COVERING = `${PARAVISORS}\nimages = [{ ${IMAGE}, enforces_initdata = true, hardened_boot = true }]`
export const FOREIGN_INITDATA = makeInitdata(
  makePolicy({ containers: [container({ digest: `sha256:${'22'.repeat(32)}` })] }),
)
export const RSA = makeRsa()
export const OTHER_RSA = makeRsa()
export const OTHER_REGISTER = new Uint8Array(32).fill(0x66)

export type Setup = {
  /** Lines of `[attestation]`, of `[attestation.azure]`, and whole further tables. */
  attestation?: string
  azure?: string
  tables?: string
  methods?: string
  release?: Partial<Release>
  nowSeconds?: number
}

export async function azureWorld(setup: Setup = {}): Promise<World> {
  const [snp, tdx] = await Promise.all([authorityOf(), tdxVm()])
  return makeWorld({
    toml: `${WIDE_LIMITS}
[attestation]
methods = [${setup.methods ?? '"eigenx-snp", "eigenx-tdx", "az-snp-vtpm", "az-tdx-vtpm"'}]
${setup.attestation ?? ''}
[attestation.azure]
${setup.azure ?? COVERING}
${setup.tables ?? ''}
`,
    anchors: snp.anchors,
    tdx: { anchors: tdx.authority.anchors, sources: { crls: createCrlMemory() } },
    chain: honestChain(makeRelease(setup.release)),
    now: () => 1000 * (setup.nowSeconds ?? TEST_TIME),
  })
}

export type Pod = {
  vm?: Partial<AzureFields>
  options?: AzureSnpOptions & AzureTdxOptions
  initdata?: Uint8Array
  /** The agent extended register 8 with the digest of the initdata. */
  anchored?: boolean
  /** What the evidence is bound to; the request is made as an honest pod's. */
  bind?: { tee?: 'snp' | 'tdx'; method?: string; rsaSpkiDer?: Uint8Array; appId?: string }
  withCollateral?: boolean
  body?: SecretsBody
}

export async function azureBody(platform: Platform, pod: Pod = {}): Promise<SecretsBody> {
  const received = pod.initdata ?? annotated(makeInitdata())
  const initdata = parseInitdata(received)
  const reportData = reportDataV2({
    tee: platform,
    method: METHOD[platform],
    rsaSpkiDer: RSA.spkiDer,
    appId: APP,
    chainId: DOMAIN.chainId,
    avs: DOMAIN.avs,
    operatorSetId: DOMAIN.operatorSetId,
    freshnessBlock: FRESH_BLOCK,
    extraData: new Uint8Array(),
    initdataSha384: initdata.sha384,
    ...pod.bind,
  })
  const fields: Partial<AzureFields> = {
    nonce: azureNonce(reportData),
    ...(pod.anchored === false ? {} : { initdataDigest: initdata.digest }),
    ...pod.vm,
  }
  return {
    app_id: APP,
    attestation_method: METHOD[platform],
    attestation: toBase64(utf8ToBytes(await issue(platform, fields, pod))),
    rsa_pubkey_tmp: toBase64(RSA.pem),
    attestation_time: 0,
    cc_init_data: toBase64(received),
    report_data_version: 2,
    freshness_block: FRESH_BLOCK,
    ...pod.body,
  }
}

export async function issue(
  platform: Platform,
  fields: Partial<AzureFields>,
  pod: Pod,
): Promise<string> {
  if (platform === 'snp')
    return encodeAzureSnpJson(await (await snpVm()).issue(fields, pod.options))
  const { collateral, ...evidence } = await (await tdxVm()).machine.issue(fields, pod.options)
  return encodeAzureTdxJson(pod.withCollateral === false ? evidence : { ...evidence, collateral })
}

type Answer = {
  status: number
  code?: string
  checks?: { name: string; result: string }[]
  encrypted_partial_sig: string
  binding?: string
  marks?: string[]
}

export async function ask(world: World, body: SecretsBody): Promise<Answer> {
  const response = await post(world, '/secrets', body, PROBLEM)
  const answer: Omit<Answer, 'status'> = await response.json()
  return { ...answer, status: response.status }
}

export function expectGrant(world: World, answer: Answer): void {
  expect(answer, JSON.stringify(answer)).toMatchObject({ status: 200 })
  const share = world.sharing.shares.get(world.operator) ?? 0n
  expect(openPartial(RSA, answer)).toEqual(partialSign(share, APP))
}
