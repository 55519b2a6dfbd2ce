/**
 * What four operators have before they install the chart, made as in docs/how-to/independent-operators.md: a
 * chain with contracts, keys and operator.toml, an image, a volume and a TLS proxy each.
 * @module
 */
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { get } from 'node:https'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect as connectTls, TLSSocket } from 'node:tls'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { libsqlBinary } from '../../scripts/contents.ts'
import { assembleImage } from '../../scripts/images.ts'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { callNode, startAnvil } from '../kit/anvil.ts'
import { ROOT } from '../kit/child.ts'
import type { Cluster } from './cluster.ts'
import { NODE_ADDRESS } from './components.ts'
import { nodeImage, PATH, readFolder } from './images.ts'
import { splice } from './network.ts'
import type { Image } from './registry.ts'

export const OPERATORS: readonly string[] = ['one', 'two', 'three', 'four']
const CHAIN_PORT = 8545
const GUEST = `[[attestation.measurements]]\nvalue = "${'5d'.repeat(48)}"\nhardened_boot = true`
const portOf = (operator: string): number => 8441 + OPERATORS.indexOf(operator)

/** No proactive reshares: the epoch changes only if a member or one of its keys does. */
export const QUICK_EPOCHS: string =
  'reshare_seconds=0 veto_seconds=0 activation_delay_seconds=0 post_seconds=5 poll_ms=1000'.replace(
    /\S+/g,
    '--set epoch.$&',
  )
export const CLIENT_VARIABLES: readonly string[] = [
  'NODE_EXTRA_CA_CERTS=tls.crt',
  `EIGENX_RPC_URLS=https://${NODE_ADDRESS}:${CHAIN_PORT}`,
]

export type PreparedSet = {
  /** Takes the operators' funds away, so that they cannot post another epoch. */
  preventReshares(): Promise<void>
}

/** Leaves a folder for each operator in `cluster.folder`, and `identity.txt` for their backups. */
export async function prepareSet(
  cluster: Cluster,
  cli: string,
  cleanup: Cleanup,
): Promise<PreparedSet> {
  const chain = await serveChain(cluster, cleanup)
  for (const name of OPERATORS) await serveService(cluster, name, portOf(name))

  const identity = await generateIdentity()
  const files = { 'owner.key': devKey(0), 'guest.txt': GUEST, 'identity.txt': identity }
  for (const [name, content] of Object.entries(files))
    await writeFile(join(cluster.folder, name), `${content}\n`, { mode: 0o600 })
  const eigenxTee = (command: string) =>
    cluster.runClient(['env', ...CLIENT_VARIABLES, process.execPath, cli, ...command.split(/\s+/)])
  await eigenxTee(`network create --measurements guest.txt --key-file owner.key ${QUICK_EPOCHS}`)
  const recipient = await identityToRecipient(identity)
  const addresses = await Promise.all(
    OPERATORS.map(async (name) => {
      const printed = await eigenxTee(`kms init ${name} --network network.toml --deploy kubernetes
        --public-url https://${NODE_ADDRESS}:${portOf(name)} --backup-to ${recipient}`)
      return /0x\w{40}/.exec(printed)?.[0]
    }),
  )
  await eigenxTee(`network allow ${addresses.join(' ')} --fund 1 --key-file owner.key`)
  return {
    preventReshares: async () => {
      for (const address of addresses)
        await callNode(chain.url, 'anvil_setBalance', [address, '0x0'])
    },
  }
}

/** An empty chain, at the URL of `CLIENT_VARIABLES`. */
export async function serveChain(cluster: Cluster, cleanup: Cleanup): Promise<{ url: string }> {
  const chain = await startAnvil({ blockTime: 0.5, folder: join(cluster.folder, 'states') })
  cleanup.add(chain.stop)
  // Operators apply their production rules to every chain but the simulator's.
  await callNode(chain.url, 'anvil_setChainId', [4242])
  await serveTls(cluster, CHAIN_PORT, async () =>
    connect(Number(new URL(chain.url).port), '127.0.0.1'),
  )
  return chain
}

/**
 * Forwards a TLS port of the node to a Service, which need not exist yet.
 * @returns A function to call after the Service was deleted, with the name of its successor if that differs.
 */
export async function serveService(
  cluster: Cluster,
  name: string,
  port: number,
): Promise<(successor?: string) => void> {
  let service = name
  let address: string | undefined
  await serveTls(cluster, port, async () => {
    address ??= await cluster.kubectl('get', 'service', service, '-o', 'jsonpath={.spec.clusterIP}')
    return cluster.network.connect(address, 80)
  })
  return (successor = service) => {
    service = successor
    address = undefined
  }
}

/** In place of an ingress controller, or of an RPC provider's front end. */
export function serveTls(
  cluster: Cluster,
  port: number,
  upstream: () => Promise<Socket>,
): Promise<void> {
  const [cert, key] = ['tls.crt', 'tls.key'].map((name) => readFileSync(join(cluster.folder, name)))
  return cluster.network.listen(NODE_ADDRESS, port, (socket) => {
    const client = new TLSSocket(socket, { isServer: true, cert, key }).on('error', () => {})
    upstream().then(
      (server) => splice(client, server),
      () => client.destroy(),
    )
  })
}

/** GET through the proxy of an operator, by its name or port. @throws Unless the status is 200. */
export async function getFrom(
  cluster: Cluster,
  operator: string | number,
  path: string,
): Promise<string> {
  const port = typeof operator === 'number' ? operator : portOf(operator)
  const socket = await cluster.network.connect(NODE_ADDRESS, port)
  const ca = readFileSync(join(cluster.folder, 'tls.crt'))
  const createConnection = () => connectTls({ socket, ca, host: NODE_ADDRESS })
  return new Promise((resolve, reject) => {
    const options = { createConnection, signal: AbortSignal.timeout(10_000) }
    get(`https://${NODE_ADDRESS}${path}`, options, (response) => {
      text(response).then(
        (body) => (response.statusCode === 200 ? resolve(body) : reject(new Error(body))),
        reject,
      )
    }).on('error', reject)
  })
}

/** The files and settings of the default target of kms/deploy/Dockerfile. */
export async function operatorImage(scratch: string): Promise<Image> {
  const dockerfile = readFileSync(join(ROOT, 'kms/deploy/Dockerfile'), 'utf8')
    .split(/^(?=FROM )/m)
    .filter((stage) => /^FROM \S+ AS (runtime|operator)\n/.test(stage))
    .join('')
  const all = (name: string) => dockerfile.match(new RegExp(`(?<=^${name} ).*`, 'gm')) ?? []
  const last = (name: string) => all(name).at(-1) ?? ''
  const config = {
    Entrypoint: JSON.parse(last('ENTRYPOINT')),
    Cmd: JSON.parse(last('CMD')),
    Env: [PATH, ...all('ENV').map((setting) => setting.replaceAll('"', ''))],
    User: last('USER'),
    WorkingDir: last('WORKDIR'),
  }
  const app = join(scratch, 'app')
  await assembleImage('operator', app)
  const library = join(app, libsqlBinary().folder, 'index.node')
  return nodeImage(config, readFolder(app, '/app'), [library])
}

/** A local volume for the claim of the chart. */
export async function addVolume(
  cluster: Cluster,
  operator: string,
  accessMode: string,
  namespace = 'default',
): Promise<void> {
  const path = `/var/volumes/${operator}`
  await cluster.runOnNode(['mkdir', '-p', path])
  const onNode = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node'] }
  await cluster.apply({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: operator },
    spec: {
      capacity: { storage: '1Gi' },
      accessModes: [accessMode],
      claimRef: { namespace, name: `store-${operator}-0` },
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
    },
  })
}
