/** A simulated AWS pod with real processes: helper, `nitro-tpm-attest` stand-in and operator. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { createNitroTpm, withNitroTpm } from '../../certs/agent/nitro-tpm.ts'
import { sourceOf } from '../../certs/agent/source.ts'
import { parseSnpRoots } from '../../certs/amd/anchors.ts'
import { verifyAttestation } from '../../certs/attestation.ts'
import { parseAwsRoots } from '../../certs/aws/anchors.ts'
import { AWS_METHOD } from '../../certs/platforms.ts'
import { trustVendors } from '../../certs/verify.ts'
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { buildAttestedRequest } from '../../helper/identity/identity.ts'
import { createRequestKey } from '../../helper/identity/request-key.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { createClient } from '../../sdk/client/client.ts'
import { SIMULATED_INSTANCE } from '../../toolkit/sim/aws.ts'
import { type Devnet, startDevnet } from '../kit/devnet.ts'

let devnet: Devnet
beforeAll(async () => {
  const secrets = { per_second: 1000, burst: 1000, concurrent: 64 }
  devnet = await startDevnet({
    tee: 'aws',
    operators: 1,
    config: { epoch: { post_seconds: 10 }, limits: { threads: 1, secrets } },
  })
}, 240_000)
afterAll(() => devnet?.stop())

async function inPod<T>(
  use: (client: ReturnType<typeof createClient>) => Promise<T>,
  anchored = true,
): Promise<T> {
  const pod = await devnet.machine.boot({ initdata: devnet.app.initdata, anchored })
  return use(createClient({ endpoint: pod.socketPath, retry: false })).finally(pod.stop)
}

it('an AWS pod gets its key without marks, and attests with both pieces of evidence', async () => {
  const [info, attestation] = await inPod(
    async (client) => [await client.info(), await client.attest('nonce')] as const,
  )
  expect(info.marks).toEqual([])
  const read = (name: string) => readFile(join(devnet.folder, name), 'utf8')
  const trust = {
    ...trustVendors(),
    anchors: parseSnpRoots(await read('snp-roots.json')),
    aws: parseAwsRoots(await read('aws-roots.pem')),
  }
  const { masterPublicKey } = devnet.genesis
  const { claims } = verifyAttestation({
    appId: devnet.app.appId,
    masterPublicKey,
    attestation,
    trust,
  })
  expect(claims).toMatchObject({ nitroTpm: { instanceId: SIMULATED_INSTANCE } })
}, 120_000)

it('an AWS pod gets no key if its image leaves PCR 8 zero', async () => {
  await expect(inPod((client) => client.getMnemonic(), false)).rejects.toMatchObject({
    code: 'INITDATA_MISMATCH',
  })
}, 120_000)

it('an operator’s worker thread also serves an AWS key request', async () => {
  const [operator] = devnet.operators
  if (operator === undefined) throw new Error('no operator')
  const hasThread = () =>
    operator
      .program()
      .lines()
      .some((line) => line.includes('"event":"thread"'))
  const body = await recordRequest()
  const ask = async () => (await fetch(`${operator.url}/secrets`, { method: 'POST', body })).status
  // Concurrent requests start the thread, which then answers every request.
  for (let round = 0; round < 20 && !hasThread(); round++) {
    await Promise.all(Array.from({ length: 16 }, ask))
    await operator
      .program()
      .waitFor(() => hasThread() || undefined, 3000)
      .catch(() => undefined)
  }
  expect(hasThread()).toBe(true)
  expect(JSON.parse(new TextDecoder().decode(body)).attestation_method).toBe(AWS_METHOD)
  expect(await ask()).toBe(200)
}, 120_000)

/** What the helper's own code sends, with the machine's stand-in for the program. */
async function recordRequest(): Promise<Uint8Array<ArrayBuffer>> {
  await inPod(async () => undefined)
  const { initdata } = devnet.app
  const config = parseEigenxToml(initdata.data['eigenx.toml'] ?? '')
  const evidence = withNitroTpm(
    sourceOf(devnet.machine.agent.url),
    createNitroTpm({ program: devnet.machine.nitroTpmProgram ?? '' }),
  )
  const [key, view] = await Promise.all([createRequestKey(), createQuorumViewer(config)()])
  const input = { config, initdata, key, view, extraData: new Uint8Array() }
  const { body } = await buildAttestedRequest({ evidence }, { ...input, platform: AWS_METHOD })
  return new TextEncoder().encode(body)
}
