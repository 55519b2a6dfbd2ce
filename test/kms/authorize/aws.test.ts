/** The method aws-snp-nitrotpm, from a request to the operator's decision. */

import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { parseAaSnpEvidence } from '../../../certs/amd/agent-json.ts'
import { awsInitdataRegister, awsUserData } from '../../../certs/aws/binding.ts'
import { type AwsEvidence, encodeWireAwsEvidence } from '../../../certs/aws/wire.ts'
import { reportDataV1, reportDataV2 } from '../../../certs/binding/report-data.ts'
import { recogniseEvidence } from '../../../certs/kinds.ts'
import { AWS_METHOD } from '../../../certs/platforms.ts'
import { authorizeSecrets } from '../../../kms/authorize/decide.ts'
import { verifyOperator } from '../../../kms/authorize/operator.ts'
import type { DecisionDeps } from '../../../kms/authorize/types.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bytesToHex, concatBytes, toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import { parseSecretsRequest } from '../../../sdk/wire/secrets.ts'
import { createAmd, SIMULATED_MEASUREMENT } from '../../../toolkit/sim/amd.ts'
import {
  bootPcrs,
  type DocumentFields,
  SIMULATED_CSP_ID,
  SIMULATED_INSTANCE,
  SIMULATED_PCR4,
} from '../../../toolkit/sim/aws.ts'
import { issueAws, nitro, TRUST } from '../../certs/aws/kit.ts'
import { refusalOf } from '../../kit/errors.ts'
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
const pcrs = bootPcrs(initdata.digest)
const OTHER = new Uint8Array(48).fill(7)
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

const BOTH = `methods = ["eigenx-snp", "${AWS_METHOD}"]`
const image = (more = 'enforces_initdata = true\nhardened_boot = true') =>
  `[[attestation.aws.images]]\npcr4 = "${SIMULATED_PCR4}"\n${more}`
const OPT_IN = { EIGENX_TEE_METHODS: AWS_METHOD, EIGENX_TEE_MIN_BINDING: 'launch' }
const configOf = (toml: string) => parseKmsConfig(operatorToml(undefined, `[attestation]\n${toml}`))

type Case = {
  document?: Partial<DocumentFields>
  reportData?: Uint8Array
  evidence?: (honest: AwsEvidence) => AwsEvidence | Promise<AwsEvidence>
  body?: object
  toml?: string
  publicEnv?: Record<string, string>
  deps?: Partial<DecisionDeps>
}

async function decide(given: Case = {}) {
  const {
    toml = `${BOTH}\n${image()}`,
    publicEnv = OPT_IN,
    reportData = reportDataFor(AWS_METHOD),
  } = given
  const honest = await issueAws(reportData, initdata.digest, given.document)
  const body = {
    app_id: APP,
    attestation_method: AWS_METHOD,
    attestation: toBase64(encodeWireAwsEvidence((await given.evidence?.(honest)) ?? honest)),
    rsa_pubkey_tmp: toBase64(rsa.pem),
    cc_init_data: toBase64(received),
    report_data_version: 2,
    freshness_block: FRESH_BLOCK,
    ...given.body,
  }
  const deps = {
    ...TRUST,
    settings: decisionSettings(configOf(toml)),
    chain: honestChain(makeRelease({ publicEnv })),
    keys,
    ...given.deps,
  }
  return authorizeSecrets(deps, parseSecretsRequest(utf8ToBytes(JSON.stringify(body))), TEST_TIME)
}

const withVcek = async (): Promise<AwsEvidence> => {
  const launch = { debug: false, digest: new Uint8Array() }
  const snp = parseAaSnpEvidence((await createAmd(NOW)).attest(launch, reportDataFor(AWS_METHOD)))
  return {
    ...snp,
    nitroTpm: await nitro.attest({ pcrs, userData: awsUserData(snp.report), at: NOW }),
  }
}

it('a listed image gets its key without marks, and its machine is the EC2 instance', async () => {
  const holders: string[] = []
  const quota = (named: readonly string[]) => {
    holders.push(...named)
    return () => undefined
  }
  expect(await decide({ deps: { quota } })).toMatchObject({
    verdict: 'granted',
    binding: 'pcr8',
    marks: [],
    machine: SIMULATED_INSTANCE,
  })
  expect(holders).toContain(`machine ${SIMULATED_INSTANCE}`)
})

// Threat model: P16
it('evidence signed by AWS gets a key only if the release opts in', async () => {
  expect(await decide()).toMatchObject({ verdict: 'granted' })
  expect(await decide({ publicEnv: {} })).toMatchObject({
    verdict: 'refused',
    error: { code: 'EVIDENCE_NOT_ALLOWED' },
  })
})

it.each<[string, Case]>([
  [
    'launch measurements of other platforms',
    { toml: `${BOTH}\nmeasurements = [{ value = "${OTHER_HEX}" }]\n${image()}` },
  ],
  [
    'any PCR 1, 7 and 11',
    { document: { pcrs: pcrs.with(1, OTHER).with(7, OTHER).with(11, OTHER) } },
  ],
  [
    'a listed command line',
    {
      document: { pcrs: pcrs.with(12, OTHER) },
      toml: `${BOTH}\n${image(`enforces_initdata = true\nhardened_boot = true\npcr12 = "${OTHER_HEX}"`)}`,
    },
  ],
  ['the VCEK of a Dedicated Host', { evidence: withVcek }],
  ['a pin of PCR 4', { publicEnv: { ...OPT_IN, EIGENX_TEE_MEASUREMENTS: SIMULATED_PCR4 } }],
  ['a pin of its region', { publicEnv: { ...OPT_IN, EIGENX_TEE_MACHINES: SIMULATED_CSP_ID } }],
  ['a pin of its instance', { publicEnv: { ...OPT_IN, EIGENX_TEE_MACHINES: SIMULATED_INSTANCE } }],
])('an AWS pod gets its key with %s', async (_, given) => {
  expect(await decide(given)).toMatchObject({ verdict: 'granted', marks: [] })
})

describe('an AWS pod is refused', () => {
  const twice = createHash('sha384')
    .update(concatBytes(pcrs[8] ?? OTHER, initdata.digest, new Uint8Array(16)))
    .digest()
  const V1 = { report_data_version: undefined, freshness_block: undefined }
  const pin = (name: string, value: string): Case => ({ publicEnv: { ...OPT_IN, [name]: value } })

  it.each<[string, Case, string, string | undefined]>([
    ['under a foreign root', { deps: { aws: undefined } }, 'EVIDENCE_INVALID', 'aws.root'],
    [
      'with an expired chain',
      { document: { at: NOW - 3 * 3600 } },
      'EVIDENCE_INVALID',
      'aws.chain-validity',
    ],
    [
      'without a document',
      { evidence: (honest) => ({ ...honest, nitroTpm: new Uint8Array() }) },
      'EVIDENCE_MALFORMED',
      undefined,
    ],
    [
      'with the document of another report',
      { document: { userData: awsUserData(new Uint8Array(1184)) } },
      'REPORT_DATA_MISMATCH',
      'aws.user-data',
    ],
    [
      'without user_data',
      { document: { userData: undefined } },
      'REPORT_DATA_MISMATCH',
      'aws.user-data',
    ],
    [
      'with a report made for eigenx-snp',
      { reportData: reportDataFor('eigenx-snp') },
      'REPORT_DATA_MISMATCH',
      'report-data',
    ],
    [
      'when sent as eigenx-snp',
      { body: { attestation_method: 'eigenx-snp' } },
      'REPORT_DATA_MISMATCH',
      'report-data',
    ],
    [
      'with report data version 1',
      {
        reportData: reportDataV1({ rsaPem: rsa.pem, extraData, initdataReceived: received }),
        body: V1,
      },
      'REPORT_DATA_MISMATCH',
      undefined,
    ],
    [
      'on a Dedicated Host, if the operator serves only VLEKs',
      { evidence: withVcek, toml: `${BOTH}\nsigners = ["VLEK"]\n${image()}` },
      'EVIDENCE_NOT_ALLOWED',
      'snp.policy.signer',
    ],
    [
      'on a Dedicated Host, if the release pins a region',
      { evidence: withVcek, ...pin('EIGENX_TEE_MACHINES', SIMULATED_CSP_ID) },
      'EVIDENCE_NOT_ALLOWED',
      'release.machines',
    ],
    [
      'below the minimum TCB',
      { toml: `${BOTH}\nminimum_tcb.Milan.snp = 99\n${image()}` },
      'TCB_TOO_OLD',
      'snp.policy.minimum-tcb',
    ],
    [
      'without a required CRL',
      { toml: `${BOTH}\nrequire_crl = true\ncrl_dir = "x"\n${image()}` },
      'EVIDENCE_NOT_ALLOWED',
      'snp.crl.present',
    ],
    [
      'after its entry has expired',
      { toml: `${BOTH}\n${image('enforces_initdata = true\nuntil = "2020-01-01"')}` },
      'EVIDENCE_NOT_ALLOWED',
      'aws.policy.image',
    ],
    [
      'where the entry does not enforce initdata',
      { toml: `${BOTH}\n${image('')}` },
      'BINDING_TOO_WEAK',
      'operator.self-asserted-initdata',
    ],
    [
      'with PCR 8 zero',
      {
        document: { pcrs: bootPcrs(new Uint8Array()) },
        toml: `${BOTH}\nallow_self_asserted_initdata = true\n${image()}`,
      },
      'INITDATA_MISMATCH',
      'initdata.nitrotpm-pcr8',
    ],
    [
      'with other initdata in PCR 8',
      { document: { pcrs: pcrs.with(8, awsInitdataRegister(OTHER)) } },
      'INITDATA_MISMATCH',
      'initdata.nitrotpm-pcr8',
    ],
    [
      'with PCR 8 extended twice',
      { document: { pcrs: pcrs.with(8, new Uint8Array(twice)) } },
      'INITDATA_MISMATCH',
      'initdata.nitrotpm-pcr8',
    ],
    [
      'where the release names no method',
      { publicEnv: {} },
      'EVIDENCE_NOT_ALLOWED',
      'release.aws-opt-in',
    ],
    [
      'where the release names another',
      pin('EIGENX_TEE_METHODS', 'eigenx-snp'),
      'EVIDENCE_NOT_ALLOWED',
      'release.aws-opt-in',
    ],
    [
      'with a pin of the firmware',
      pin('EIGENX_TEE_MEASUREMENTS', SIMULATED_MEASUREMENT),
      'EVIDENCE_NOT_ALLOWED',
      'release.measurements',
    ],
    [
      'with a pin of another region',
      pin('EIGENX_TEE_MACHINES', 'CN=cc-eu-west-1.amazonaws.com'),
      'EVIDENCE_NOT_ALLOWED',
      'release.machines',
    ],
    ['by default', { toml: image() }, 'METHOD_DISABLED', undefined],
  ])('%s', async (_, given, code, check) => {
    const decision = await decide(given)
    expect(decision).toMatchObject({ verdict: 'refused', error: { code } })
    expect(decision.checks.find(({ result }) => result === 'failed')?.name).toBe(check)
  })

  it.each([2, 4, 12, 13])('with another PCR %i, which the refusal names', async (index) => {
    expect(await decide({ document: { pcrs: pcrs.with(index, OTHER) } })).toMatchObject({
      error: {
        code: 'EVIDENCE_NOT_ALLOWED',
        shortMessage: expect.stringMatching(`in PCR ${index}$`),
      },
    })
  })
})

it.each([
  ['no image', BOTH],
  ['an entry without PCR 4', `${BOTH}\n[[attestation.aws.images]]\npcr7 = "${OTHER_HEX}"`],
  ['an entry with PCR 1', `${BOTH}\n${image(`pcr1 = "${OTHER_HEX}"`)}`],
])('an operator does not start with %s', (_, toml) => {
  expect(refusalOf(() => configOf(toml))).toMatchObject({
    code: 'CONFIG_INVALID',
    details: { path: expect.stringContaining('attestation.aws.images') },
  })
})

it('operators cannot attest to each other with NitroTPM evidence', async () => {
  const settings = decisionSettings(configOf(`${BOTH}\n${image()}`))
  const kept = recogniseEvidence(encodeWireAwsEvidence(await issueAws(new Uint8Array(64), OTHER)))
  const claimed = {
    operator: OPERATOR,
    encryptionKey: new Uint8Array(32),
    freshnessBlock: FRESH_BLOCK,
  }
  await expect(verifyOperator({ ...TRUST, settings }, claimed, kept, NOW)).rejects.toMatchObject({
    code: 'METHOD_DISABLED',
  })
})
