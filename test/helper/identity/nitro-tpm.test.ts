/** The pod's side of aws-snp-nitrotpm: the program, the initdata check, attest() and the doctor. */
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { parseAgentEvidence } from '../../../certs/agent/evidence.ts'
import { createNitroTpm, type NitroTpm, withNitroTpm } from '../../../certs/agent/nitro-tpm.ts'
import type { EvidenceSource } from '../../../certs/agent/rest.ts'
import { verifyAttestation } from '../../../certs/attestation.ts'
import { awsOptions } from '../../../certs/aws/policy.ts'
import { AWS_METHOD } from '../../../certs/platforms.ts'
import { DEFAULT_EVIDENCE_POLICY } from '../../../certs/verify.ts'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { diagnose } from '../../../helper/doctor/doctor.ts'
import { anchoredEvidence } from '../../../helper/identity/anchored.ts'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { createAttester } from '../../../helper/keys/attest.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { checkMethod } from '../../../toolkit/release/folder/method.ts'
import { bootPcrs, SIMULATED_INSTANCE, SIMULATED_PCR4 } from '../../../toolkit/sim/aws.ts'
import { agentAnswer, amd, nitro, TRUST } from '../../certs/aws/kit.ts'
import { NOW } from '../../kit/snp-authority.ts'
import { APP_ID, evidenceJson, makeCluster, makeInitdata } from '../kit.ts'

const folder = await mkdtemp(join(tmpdir(), 'eigenx-nitro-test-'))
afterAll(() => rm(folder, { recursive: true, force: true }))

let programs = 0
async function programOf(script: string): Promise<string> {
  const path = join(folder, `program-${programs++}`)
  await writeFile(path, `#!/bin/sh\nPATH=/usr/bin:/bin\n${script}\n`, { mode: 0o700 })
  return path
}

const RAW = new Uint8Array(64).fill(0xfe)
const initdata = makeInitdata('a = 1\n')
const agent: EvidenceSource = {
  teeName: async () => 'snp',
  collect: async (reportData) => parseAgentEvidence(agentAnswer(reportData)),
}
const tpmWith =
  (digest: Uint8Array): NitroTpm =>
  (userData) =>
    nitro.attest({ pcrs: bootPcrs(digest), userData, at: NOW })
const source = withNitroTpm(agent, tpmWith(initdata.digest))
const noProgram = withNitroTpm(agent, createNitroTpm({ program: join(folder, 'absent') }))
const config = parseEigenxToml(`app_id = "${APP_ID}"
chain.chain_id = 31337
[operators]
avs_address = "${APP_ID}"
master_public_key = "${'ab'.repeat(96)}"
bootstrap_urls = ["http://127.0.0.1:1"]
[attestation]
method = "${AWS_METHOD}"`)
const pod = { path: 'initdata', copies: [], config, initdata }

describe('nitro-tpm-attest', () => {
  it('runs one call at a time, with its input in a file that is then removed', async () => {
    const [lock, log] = [join(folder, 'lock'), join(folder, 'log')]
    const program = await programOf(
      `set -e; [ "$1" = --user-data ]; mkdir ${lock}; echo "$2" > ${log}; sleep 0.02; cat "$2"; rmdir ${lock}`,
    )
    const inputs = [1, 2, 3].map((byte) => Uint8Array.of(byte, 0, 255))
    expect(await Promise.all(inputs.map((input) => createNitroTpm({ program })(input)))).toEqual(
      inputs,
    )
    expect(existsSync((await readFile(log, 'utf8')).trim())).toBe(false)
  })

  it.each([
    [
      'fails',
      'printf "Error: \\033[2Jbusy" >&2; exit 1',
      {},
      'AGENT_PROTOCOL',
      /exit code 1: Error: \[2Jbusy/,
    ],
    [
      'finds no TPM',
      'exit 1',
      { device: join(folder, 'tpm0') },
      'AGENT_UNREACHABLE',
      /has no .*tpm0/,
    ],
    ['hangs', 'exec sleep 30', { timeoutMs: 30 }, 'TIMEOUT', /within 30 ms/],
    ['writes without end', 'exec cat /dev/zero', {}, 'AGENT_PROTOCOL', /more than 16384/],
    ['writes nothing', 'exit 0', {}, 'AGENT_PROTOCOL', /NitroTPM document/],
  ])('gives no evidence when it %s', async (_, script, options, code, message) => {
    const tpm = createNitroTpm({ program: await programOf(script), device: folder, ...options })
    await expect(withNitroTpm(agent, tpm).collect(RAW)).rejects.toMatchObject({
      code,
      shortMessage: expect.stringMatching(message),
    })
  })

  it('must return a document for this report', async () => {
    const stale = withNitroTpm(agent, () => tpmWith(initdata.digest)(new Uint8Array(70)))
    await expect(stale.collect(RAW)).rejects.toThrow(/other user_data/)
  })

  it('attests the VCEK-signed report of a Dedicated Host', async () => {
    const other = { ...agent, collect: async () => parseAgentEvidence(evidenceJson(RAW)) }
    expect(await withNitroTpm(other, tpmWith(initdata.digest)).collect(RAW)).toMatchObject({
      tee: AWS_METHOD,
    })
  })
})

it.each([
  ['zero', new Uint8Array()],
  ['of other initdata', new Uint8Array(48).fill(1)],
])('the helper stops where PCR 8 is %s', async (_, digest) => {
  const anchored = anchoredEvidence(withNitroTpm(agent, tpmWith(digest)), initdata)
  await expect(anchored.collect(RAW)).rejects.toMatchObject({
    code: 'INITDATA_MISMATCH',
    details: { anchor: 'pcr8' },
  })
})

it('attest() returns report and document, which prove the image to a verifier that lists it', async () => {
  const { appKey, masterPublicKey } = makeCluster(3)
  const identity = {
    appId: APP_ID,
    appKey,
    masterPublicKey,
    environment: new Map(),
    environmentSha256: '',
  }
  const data = utf8ToBytes('nonce')
  const attestation = await createAttester(pod, source)(identity as unknown as AppIdentity, data)
  const input = { appId: APP_ID, masterPublicKey, attestation, trust: TRUST, nowSeconds: NOW }
  const claims = { tee: 'snp', nitroTpm: { instanceId: SIMULATED_INSTANCE } }
  expect(verifyAttestation(input)).toMatchObject({ data, vouchedBy: 'self', claims })
  const images = awsOptions.images.parse([{ pcr4: SIMULATED_PCR4, enforcesInitdata: true }])
  const policy = { ...DEFAULT_EVIDENCE_POLICY, aws: { images } }
  expect(verifyAttestation({ ...input, policy }).vouchedBy).toBe('launch')
})

describe('the doctor', () => {
  const examine = async (evidence: EvidenceSource, subject: string) => {
    const viewQuorum = () =>
      Promise.reject(new EigenxError('TIMEOUT', 'none', { what: 'x', afterMs: 0 }))
    const findings = await diagnose({
      readPod: async () => pod,
      connect: () => ({ evidence, viewQuorum }),
      readRestServer: async () => '',
      authorities: { snp: amd.anchors, tdx: { roots: [] }, aws: nitro.anchors },
      rng: (length) => RAW.slice(0, length),
      now: () => 1000 * NOW,
    })
    return findings.find((finding) => finding.subject === subject)
  }

  it.each([
    ['prints the PCRs to list', source, 'nitrotpm', 'ok', `PCR4 ${SIMULATED_PCR4}`],
    ['confirms PCR 8', source, 'binding', 'ok', 'extended once'],
    [
      'refuses a zero PCR 8',
      withNitroTpm(agent, tpmWith(new Uint8Array())),
      'binding',
      'bad',
      'is zero',
    ],
    ['names a missing program', noProgram, 'agent', 'bad', 'cannot be started (ENOENT)'],
    ['warns of an AWS pod without the method', agent, 'nitrotpm', 'warn', 'only firmware'],
  ])('%s', async (_, evidence, subject, state, text) => {
    expect(await examine(evidence, subject)).toMatchObject({
      state,
      text: expect.stringContaining(text),
    })
  })
})

it.each([
  [AWS_METHOD, `ecdsa, ${AWS_METHOD}`, false, []],
  [AWS_METHOD, AWS_METHOD, true, ['AWS_HELPER_IN_POD']],
  [AWS_METHOD, 'eigenx-snp', false, ['AWS_METHOD_NOT_PINNED']],
  ['auto', 'eigenx-snp', true, []],
])('prepare with method %s, pin %s and sidecar %s refuses %j', (method, pin, hasSidecar, codes) => {
  const findings = checkMethod({
    method,
    publicEnv: { EIGENX_TEE_METHODS: pin },
    hasSidecar,
    settingsPath: 'x',
  })
  expect(findings.map(({ code }) => code)).toEqual(codes)
})
