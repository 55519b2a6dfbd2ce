/** The method gcp-snp-vtpm, from a request to the operator's decision. */

import { expect, it, vi } from 'vitest'
import { reportDataV1, reportDataV2 } from '../../../certs/binding/report-data.ts'
import { extendedPcr } from '../../../certs/cloud-tpm/pcr.ts'
import { firmwarePcr } from '../../../certs/gcp/firmware.ts'
import { GCP_FORMAT, GCP_METHOD, type GcpEvidence } from '../../../certs/gcp/wire.ts'
import { recogniseEvidence } from '../../../certs/kinds.ts'
import { authorizeSecrets } from '../../../kms/authorize/decide.ts'
import { verifyOperator } from '../../../kms/authorize/operator.ts'
import type { DecisionDeps } from '../../../kms/authorize/types.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bytesToHex, toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { parseSecretsRequest } from '../../../sdk/wire/secrets.ts'
import { createAmd } from '../../../toolkit/sim/amd.ts'
import { SIMULATED_CSP_ID } from '../../../toolkit/sim/aws.ts'
import { gcpPcrs, SIMULATED_GCE } from '../../../toolkit/sim/gcp.ts'
import { SIMULATED_IMAGES } from '../../../toolkit/sim/vendor.ts'
import { issueGcp, TRUST } from '../../certs/gcp/kit.ts'
import { NOW } from '../../kit/snp-authority.ts'
import {
  APP,
  annotated,
  DOMAIN,
  FRESH_BLOCK,
  keyServiceOf,
  keyVersionOf,
  makeInitdata,
  makeRelease,
  makeRsa,
  makeSharing,
  TEST_TIME,
} from '../kit.ts'
import { honestChain, operatorToml } from '../world.ts'

const rsa = makeRsa()
const received = annotated(makeInitdata())
const initdata = parseInitdata(received)
const pcrs = gcpPcrs(initdata)
const OTHER = new Uint8Array(32).fill(7)
const OTHER_HEX = bytesToHex(OTHER)
const OPERATOR = `0x${'01'.repeat(20)}` as const
const keys = keyServiceOf(keyVersionOf(makeSharing(), OPERATOR))
const extraData = new Uint8Array()
const reportDataFor = (method: string) =>
  reportDataV2({
    ...DOMAIN,
    tee: 'snp',
    method,
    rsaSpkiDer: rsa.spkiDer,
    appId: APP,
    freshnessBlock: FRESH_BLOCK,
    extraData,
    initdataSha384: initdata.sha384,
  })

const PCR4 = String(SIMULATED_IMAGES.gcp.pcr4)
const OPT_IN = { EIGENX_TEE_METHODS: `${GCP_METHOD},eigenx-snp` }
const BOTH = `methods = ["eigenx-snp", "${GCP_METHOD}"]`
const configOf = (toml: string) => parseKmsConfig(operatorToml(undefined, `[attestation]\n${toml}`))
const issue = (registers = pcrs, options = {}) =>
  issueGcp(reportDataFor(GCP_METHOD), registers, options)
const withPcr = (index: number, value: Uint8Array = OTHER): Case => ({
  evidence: issue(pcrs.with(index, value)),
})

type Case = {
  evidence?: GcpEvidence
  body?: object
  toml?: string
  entry?: string
  pins?: Record<string, string>
  deps?: Partial<DecisionDeps>
}

const settingsOf = ({ toml = '', entry = '' }: Case) =>
  decisionSettings(
    configOf(
      `${BOTH}\n${toml}\n[[attestation.gcp_vtpm.images]]\npcr4 = "${PCR4}"\nenforces_initdata = true\nhardened_boot = true\n${entry}`,
    ),
  )

function decide(given: Case) {
  const body = {
    app_id: APP,
    attestation_method: GCP_METHOD,
    attestation: toBase64(GCP_FORMAT.encode(given.evidence ?? issue())),
    rsa_pubkey_tmp: toBase64(rsa.pem),
    cc_init_data: toBase64(received),
    report_data_version: 2,
    freshness_block: FRESH_BLOCK,
    ...given.body,
  }
  const chain = honestChain(makeRelease({ publicEnv: { ...OPT_IN, ...given.pins } }))
  const deps = { ...TRUST, settings: settingsOf(given), chain, keys, ...given.deps }
  return authorizeSecrets(deps, parseSecretsRequest(utf8ToBytes(JSON.stringify(body))), TEST_TIME)
}

// Threat model: P17
it('evidence signed by Google gets a key only if the release opts in', async () => {
  expect(await decide({})).toMatchObject({ verdict: 'granted' })
  expect(
    await decide({ deps: { chain: honestChain(makeRelease({ publicEnv: {} })) } }),
  ).toMatchObject({ error: { details: { check: 'release.gcp-opt-in' } } })
})

it.each<[string, Case]>([
  [
    'launch measurements for other platforms',
    { toml: `measurements = [{ value = "${'ab'.repeat(48)}" }]` },
  ],
  ['Milan refused for the other methods', { toml: 'products = ["Genoa"]' }],
  ['a listed PCR 0', { ...withPcr(0), entry: `pcr0 = "${OTHER_HEX}"` }],
  ['a pin of PCR 4', { pins: { EIGENX_TEE_MEASUREMENTS: PCR4 } }],
  ['a pin of its project', { pins: { EIGENX_TEE_MACHINES: SIMULATED_GCE.project } }],
  ['a pin of its instance', { pins: { EIGENX_TEE_MACHINES: SIMULATED_GCE.instanceId } }],
])('a GCP pod gets its key with %s', async (_, given) => {
  expect(await decide(given)).toMatchObject({
    verdict: 'granted',
    binding: 'pcr8',
    marks: [],
    machine: SIMULATED_GCE.instanceId,
  })
})

const asPlainSnp = {
  evidence: issueGcp(reportDataFor('eigenx-snp'), pcrs),
  body: { attestation_method: 'eigenx-snp' },
}
const shielded = firmwarePcr(0)

it.each<[string, Case, string]>([
  ['under a simulated root', { deps: { gcp: undefined } }, 'gcp.root'],
  [
    'with a VLEK',
    { evidence: issue(pcrs, { chip: await createAmd(NOW, 'evidence', SIMULATED_CSP_ID) }) },
    'gcp.policy.signer',
  ],
  ['that the host can debug', { evidence: issue(pcrs, { debug: true }) }, 'snp.policy.debug'],
  ['at another VMPL', { toml: 'vmpls = [1]' }, 'snp.policy.vmpl'],
  ['below the minimum TCB', { toml: 'minimum_tcb.Milan.snp = 99' }, 'snp.policy.minimum-tcb'],
  [
    'on a processor that its own section omits',
    { toml: 'gcp_vtpm.products = ["Genoa"]' },
    'snp.policy.product',
  ],
  [
    'on Milan under eigenx-snp',
    { ...asPlainSnp, toml: 'products = ["Genoa"]\ngcp_vtpm.products = ["Milan"]' },
    'snp.policy.product',
  ],
  [
    'on a Shielded VM, even if its PCR 0 is listed',
    { ...withPcr(0, shielded), entry: `pcr0 = "${bytesToHex(shielded)}"` },
    'gcp.technology',
  ],
  ['with an unknown PCR 0', withPcr(0), 'gcp.policy.firmware'],
  [
    'with the PCR 0 of another entry',
    {
      ...withPcr(0),
      entry: `[[attestation.gcp_vtpm.images]]\npcr0 = "${OTHER_HEX}"\npcr4 = "${OTHER_HEX}"`,
    },
    'gcp.policy.image',
  ],
  ...[2, 4, 12, 13].map((index): [string, Case, string] => [
    `with another PCR ${index}`,
    withPcr(index),
    'gcp.policy.image',
  ]),
  ['after the last day of its image', { entry: 'until = "2020-01-01"' }, 'gcp.policy.image'],
  ['with other initdata', withPcr(8), 'initdata.gcp-pcr8'],
  ['with a zero PCR 8', withPcr(8, extendedPcr('sha256')), 'initdata.gcp-pcr8'],
  [
    'with PCR 8 extended twice',
    withPcr(8, extendedPcr('sha256', initdata.digest, initdata.digest)),
    'initdata.gcp-pcr8',
  ],
  ['in another project', { pins: { EIGENX_TEE_MACHINES: '999999999999' } }, 'release.machines'],
  [
    'with another pinned image',
    { pins: { EIGENX_TEE_MEASUREMENTS: OTHER_HEX } },
    'release.measurements',
  ],
])('a GCP pod is refused %s', async (_, given, check) => {
  const { verdict, checks } = await decide(given)
  expect([verdict, checks.find(({ result }) => result === 'failed')?.name]).toEqual([
    'refused',
    check,
  ])
})

it.each<[string, Case, string]>([
  ['names another method', { evidence: asPlainSnp.evidence }, 'REPORT_DATA_MISMATCH'],
  [
    'has version 1',
    {
      evidence: issueGcp(
        reportDataV1({ rsaPem: rsa.pem, extraData, initdataReceived: received }),
        pcrs,
      ),
      body: { report_data_version: undefined, freshness_block: undefined },
    },
    'REPORT_DATA_MISMATCH',
  ],
  [
    'is stale',
    {
      deps: {
        chain: {
          ...honestChain(makeRelease({ publicEnv: OPT_IN })),
          requireFresh: () =>
            Promise.reject(new EigenxError('EVIDENCE_STALE', 'stale', {} as never)),
        },
      },
    },
    'EVIDENCE_STALE',
  ],
])('report data that %s is refused', async (_, given, code) => {
  expect(await decide(given)).toMatchObject({ error: { code } })
})

it('a missing VCEK is fetched, but only for a listed image', async () => {
  const [der] = issue().certificates
  const findVcek = vi.fn().mockResolvedValue({ vcek: { der, notBefore: 0 } })
  const bare = (registers: typeof pcrs) =>
    decide({
      evidence: { ...issue(registers), certificates: [] },
      deps: { findVcek },
      toml: 'products = ["Genoa"]',
    })
  expect(await bare(pcrs.with(4, OTHER))).toMatchObject({ verdict: 'refused' })
  expect(findVcek).not.toHaveBeenCalled()
  expect(await bare(pcrs)).toMatchObject({ verdict: 'granted' })
})

it('an operator does not start with the method but without an image', () => {
  expect(() => configOf(BOTH)).toThrow(/attestation.gcp_vtpm.images/)
})

it('operators cannot attest to each other with Google’s vTPM', async () => {
  const claimed = { operator: OPERATOR, encryptionKey: OTHER, freshnessBlock: FRESH_BLOCK }
  const evidence = recogniseEvidence(GCP_FORMAT.encode(issue()))
  await expect(
    verifyOperator({ ...TRUST, settings: settingsOf({}) }, claimed, evidence, NOW),
  ).rejects.toMatchObject({ code: 'METHOD_DISABLED' })
})
