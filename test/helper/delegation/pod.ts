/** A pod with a real helper before simulated hardware, for whoever asks it as an app does. */
import { vi } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { requestSession } from '../../../helper/identity/obtain.ts'
import * as chain from '../../../helper/quorum/read-chain.ts'
import type { QuorumView } from '../../../helper/quorum/types.ts'
import { createHelperApp } from '../../../helper/socket/app.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { REQUEST_HEADER } from '../../../sdk/client/endpoint.ts'
import type { Transport } from '../../../sdk/client/types.ts'
import { startAttestationAgent } from '../../../toolkit/sim/aa.ts'
import type { SnpAuthority } from '../../kit/evidence/snp.ts'
import { annotated, makeInitdata } from '../../kms/kit.ts'
import { makeCluster } from '../kit.ts'
import { inProcess } from '../socket/in-process.ts'

export type PodInput = {
  authority: SnpAuthority
  /** Its eigenx.toml. */
  toml: string
  /** Hash of a recent block. */
  freshness: Hash32
  /** What the host set at the launch. @default the digest of the pod's initdata */
  hostData?: Uint8Array
}

/** Runs the helper's `requestSession`, with stand-ins for the Attestation Agent and the chain. */
export async function attestSession(input: PodInput, publicPem: Uint8Array): Promise<string> {
  const { authority, toml, freshness } = input
  const initdata = parseInitdata(annotated(makeInitdata(undefined, { 'eigenx.toml': toml })))
  const { hostData = initdata.digest.slice(0, 32) } = input

  const agent = await startAttestationAgent({
    getEvidence: async (reportData) => (await authority.issue({ reportData, hostData })).aaJson(),
  })
  const parsed = parseEigenxToml(toml)
  const config = { ...parsed, attestation: { ...parsed.attestation, aaUrl: agent.url } }

  const view = { attestationTime: 0, freshness: { number: 1n, hash: freshness, timestamp: 1 } }
  const viewer = vi
    .spyOn(chain, 'createQuorumViewer')
    .mockReturnValueOnce(async () => view as QuorumView)
  try {
    return await requestSession({ config, initdata, path: 'initdata', copies: [] }, publicPem)
  } finally {
    viewer.mockRestore()
    await agent.stop()
  }
}

export function helperOf(input: PodInput): Transport {
  const { appKey, masterPublicKey } = makeCluster(1)
  const identity = {
    ...{ appId: '0x', appKey, masterPublicKey, threshold: 1, operators: 1 },
    environment: new Map(),
  } as unknown as AppIdentity
  const app = createHelperApp({
    identity: {
      get: async () => identity,
      refresh: async () => identity,
      state: () => ({ status: 'ready', attempts: 1, marks: [] }),
      stop: () => undefined,
    },
    rsa: { make: () => Promise.reject(new Error('not asked for')) },
    attest: () => Promise.reject(new Error('not asked for')),
    requestSession: (publicPem) => attestSession(input, publicPem),
    version: '1',
    carrier: 'socket',
    hubRefusals: [],
    doctor: async () => ({ healthy: true, findings: [] }),
    log: () => undefined,
  })
  return async ({ path, body }) => {
    const headers = { [REQUEST_HEADER]: 'true' }
    const answer = await inProcess(app).request(path, { method: 'POST', headers, body })
    return { status: answer.status, body: await answer.text() }
  }
}
