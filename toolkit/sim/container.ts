/** `sim run --engine`: a local container that reaches the simulated pod's helper. @module */
import { chmod, rm } from 'node:fs/promises'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { basename, dirname, join } from 'node:path'
import { listenOnSocket, prepareSocket } from '../../helper/socket/serve.ts'
import { countPlaceholders } from '../../policy/placeholders.ts'
import { HELPER_SOCKET, parseEndpoint, SIMULATOR_ENDPOINT } from '../../sdk/client/endpoint.ts'
import { readEnvironment, runCommand } from './run.ts'
import { makeTemporarySocketFolder } from './socket-path.ts'

export type ContainerOptions = {
  /** A program with the command line of `docker run`. */
  engine: string
  state: string
  container?: string | undefined
}

/**
 * The state folder holds the operators' keys, so the container gets a folder with nothing but a relay
 * to the helper. Every user of the container may open the relay. Other users of this machine cannot
 * reach it, because only the mount bypasses its private parent folder.
 * @param args - Of `docker run`: options, the image and its command.
 * @returns The engine's exit status. @throws UsageError
 */
export async function runContainer(
  { engine, state, container = '' }: ContainerOptions,
  args: readonly string[],
): Promise<number> {
  // A container's own variables show which values are secrets. Those of a process have them opened.
  const sealedEnv = await readEnvironment(state, 'container-environment', container)
  const openedEnv = await readEnvironment(state, 'environment', container)
  const variables = Object.entries({ ...sealedEnv, [SIMULATOR_ENDPOINT]: HELPER_SOCKET })
  const secrets = Object.fromEntries(
    variables.flatMap(([name, value]) =>
      value.startsWith('sealed.') || countPlaceholders(value) > 0
        ? [[name, openedEnv[name] ?? '']]
        : [],
    ),
  )

  // A container that `helper_access` does not list is relayed to the port, which refuses it.
  const relay = createRelay(openedEnv[SIMULATOR_ENDPOINT] ?? '')
  const parent = await makeTemporarySocketFolder('eigenx-')
  try {
    const folder = join(parent, 'run')
    const path = join(folder, basename(HELPER_SOCKET))
    await prepareSocket(path)
    await chmod(folder, 0o755)
    await listenOnSocket(relay.server, path, 0o666)

    const mount = ['--volume', `${folder}:${dirname(HELPER_SOCKET)}:ro`]
    // Secrets go by name, to stay out of the process list. Other variables stay out of the engine's own
    // environment, where an image's DOCKER_HOST would choose the daemon.
    const envOptions = variables.flatMap(([name, value]) => [
      '--env',
      Object.hasOwn(secrets, name) ? name : `${name}=${value}`,
    ])
    return await runCommand([engine, 'run', '--rm', ...mount, ...envOptions, ...args], secrets)
  } finally {
    relay.close()
    await rm(parent, { recursive: true, force: true })
  }
}

/** Forwards each connection to the helper at `endpoint`. */
export function createRelay(endpoint: string): { server: Server; close: () => void } {
  const { socketPath, url } = parseEndpoint(endpoint, 'environment')
  const { hostname, port } = new URL(url)
  const target = socketPath ? { path: socketPath } : { host: hostname, port: Number(port) }

  const clients = new Set<Socket>()
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const helper = connect({ ...target, allowHalfOpen: true })
    clients.add(client)
    client
      .on('error', () => {})
      .on('close', () => {
        clients.delete(client)
        helper.destroy()
      })
    helper.on('error', () => client.destroy())
    client.pipe(helper).pipe(client)
  })

  const close = (): void => {
    server.close()
    for (const client of clients) client.destroy()
  }
  return { server, close }
}
