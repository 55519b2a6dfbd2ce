/** A pod with guarded start, the helper's side of its secrets, and a stand-in for the CDH. @module */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BinaryReader } from '@bufbuild/protobuf/wire'
import { createAppServer, json } from '../../../helper/http.ts'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { withSecretsRoute } from '../../../helper/socket/secrets-route.ts'
import { listenOnSocket } from '../../../helper/socket/serve.ts'
import { markerOf } from '../../../policy/container-guard.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import type { PrepareInput } from '../../../policy/prepare/prepare.ts'
import { G2_GENERATOR, hashToG1, serializeG1, serializeG2 } from '../../../sdk/crypto/bls.ts'
import { type MarkedRequest, startMarkedProcess } from '../../boot/marked-agent.ts'
import { startTtrpcAgent } from '../../kit/ttrpc-agent.ts'
import { container, podYaml, prepare } from '../../policy/prepare/kit.ts'
import { createGuest } from './kit.ts'

export const TOKEN = 'the token’s value'
export const IMAGE = String(container().image)
export const PROXY_IMAGE = `ghcr.io/acme/proxy@sha256:${'cd'.repeat(32)}`
/** Its master key is 1. */
export const SIGNER = { appId: `0x${'ab'.repeat(20)}`, masterPublicKey: serializeG2(G2_GENERATOR) }
const ENV = [{ name: 'API_TOKEN', value: 'sealed.TOKEN' }]
const POD = podYaml({}, [container({ env: ENV }), container({ name: 'proxy', image: PROXY_IMAGE })])
/** A ttrpc response without a status or a payload. */
const PULLED = Buffer.from([0, 0, 0, 0, 0, 0, 0, 1, 2, 0])

export const specOf = (args: string[], name = 'app'): MarkedRequest['spec'] => ({
  process: { args: [markerOf(name), ...args], env: name === 'app' ? ['API_TOKEN='] : [] },
  mounts: [],
  annotations: { 'io.kubernetes.cri.image-name': name === 'app' ? IMAGE : PROXY_IMAGE },
})

/** @param program - The helper's bundle. */
export async function startMarkedGuest(
  folder: string,
  program: string,
  release: Partial<PrepareInput> = {},
) {
  const { initdataToml, pins } = prepare({ podYaml: POD, guardedStart: true, ...release })
  const environment = new Map([['TOKEN', { value: TOKEN, sealed: true }]])
  for (const [name, value] of Object.entries(pins)) environment.set(name, { value, sealed: false })
  const state = {
    environment,
    beforeKey: async (): Promise<unknown> => undefined,
    /** Returns whether the pull succeeds. */
    onPull: (): boolean => true,
    pulls: [] as { image: string; bundle: string }[],
  }
  const cdh = await startTtrpcAgent(({ service, method, payload }, socket) => {
    const reader = new BinaryReader(payload)
    const [image = '', bundle = ''] = [1, 2].map((field) =>
      reader.tag()[0] === field ? reader.string() : '',
    )
    state.pulls.push({ image, bundle })
    mkdirSync(join(bundle, 'rootfs'))
    writeFileSync(join(bundle, 'config.json'), '{}')
    socket.end(
      `${service}/${method}` === 'api.ImagePullService/PullImage' && state.onPull() ? PULLED : '',
    )
  })
  const socket = join(folder, 'helper.sock')
  const guest = createGuest(
    folder,
    program,
    initdataToml,
    `--socket ${socket} --cdh-socket ${cdh.socketPath}`,
  )
  const identity = {
    ...SIGNER,
    appKey: serializeG1(hashToG1(SIGNER.appId)),
    environment,
  } as unknown as AppIdentity
  const get = () => state.beforeKey().then(() => identity)
  const others = { maxBodyBytes: 0, handle: async () => json({}, 404) }
  const initdata = parseInitdata(Buffer.from(initdataToml))
  const helper = createAppServer(withSecretsRoute(others, initdata, { get }))
  await listenOnSocket(helper, socket, 0o600)
  let count = 0
  return {
    ...guest,
    state,
    start: (spec: MarkedRequest['spec'], more: Partial<MarkedRequest> = {}) =>
      startMarkedProcess({
        agent: guest.path('agent'),
        bundle: guest.path(`marked-${count++}`),
        spec,
        ...more,
      }),
    async stop(): Promise<void> {
      helper.close().closeAllConnections()
      await cdh.stop()
    },
  }
}
