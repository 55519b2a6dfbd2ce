/** A pod with a real helper before simulated hardware, for whoever asks it as an app does. */
import { parseAgentEvidence } from '../../../certs/agent/evidence.ts'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { type AppIdentity, buildAttestedRequest } from '../../../helper/identity/identity.ts'
import { createHelperApp } from '../../../helper/socket/app.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { REQUEST_HEADER } from '../../../sdk/client/endpoint.ts'
import type { Transport } from '../../../sdk/client/types.ts'
import { SESSION_LABEL } from '../../../sdk/wire/limits.ts'
import { parseRsaPublicKeyPem } from '../../../sdk/wire/rsa-oaep.ts'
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
}

/** As `requestSession` of the helper makes it, whose agent and chain are not here. */
export async function requestSession(
  { authority, toml, freshness }: PodInput,
  publicPem: Uint8Array,
): Promise<string> {
  const initdata = parseInitdata(annotated(makeInitdata(undefined, { 'eigenx.toml': toml })))
  const hostData = initdata.digest.slice(0, 32)
  const evidence = {
    teeName: async () => 'snp',
    collect: async (reportData: Uint8Array) =>
      parseAgentEvidence((await authority.issue({ reportData, hostData })).aaJson()),
  }
  const { body } = await buildAttestedRequest(
    { evidence },
    {
      config: parseEigenxToml(toml),
      initdata,
      key: { publicPem, publicSpki: parseRsaPublicKeyPem(publicPem).spkiDer },
      view: { attestationTime: 0, freshness: { number: 1n, hash: freshness, timestamp: 1 } },
      platform: 'snp',
      extraData: utf8ToBytes(SESSION_LABEL),
    },
  )
  return body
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
    requestSession: (publicPem) => requestSession(input, publicPem),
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
