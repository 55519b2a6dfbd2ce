/**
 * Peer pods without a VM. The helper, the container guard with its packet filter and encrypted logs, and
 * the code for the volume's folders are real. Stand-ins replace Kata, the CDH and the TEE. The disk is a
 * plain folder beside the disk server's claim. Nothing enforces the agent policy: `denials` evaluates it.
 * @module
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { parseAnnotation } from '../../../policy/initdata/short-form.ts'
import { bundleGuest } from '../../../scripts/bundle.ts'
import { createClient } from '../../../sdk/client/client.ts'
import type { Cleanup } from '../../../sdk/node/cleanup.ts'
import type { Devnet } from '../../../toolkit/sim/devnet.ts'
import type { Cluster, ClusterOptions } from '../cluster.ts'
import { onNode } from '../containerd.ts'
import { RUNC_AS_KATA } from '../released.ts'
import { NODE_FOLDER } from '../volumes.ts'
import { claimFolder } from './cloud.ts'

const RUNTIME = '/var/guarded-runc'
/** An empty ttrpc response. containerd has already pulled the image. */
const PULLED = Buffer.from([0, 0, 0, 0, 0, 0, 0, 1, 2, 0])
const LINK_IPTABLES = `mkdir /etc/alternatives
for name in iptables ip6tables; do ln -s /usr/sbin/$name-nft-restore /etc/alternatives/$name-restore; done`

export const WITH_GUESTS: ClusterOptions = {
  runtimes: { 'kata-remote': { ...RUNC_AS_KATA['kata-remote'], options: { BinaryName: RUNTIME } } },
  mounts: [NODE_FOLDER],
}

const folderOf = (cluster: Cluster): string => join(cluster.folder, 'guests')

/** @param cluster - Started with `WITH_GUESTS`. */
export async function serveGuests(
  cluster: Cluster,
  devnet: Devnet,
  cleanup: Cleanup,
): Promise<void> {
  await installRuntime(cluster)
  const serve = (name: string, respond: (request: string) => Promise<string | Buffer>): void => {
    const server = createServer((socket) =>
      socket
        .on('error', () => {})
        .once('data', async (data) => socket.end(await respond(`${data}`))),
    ).listen(join(folderOf(cluster), name))
    cleanup.add(async () => void server.close())
  }
  serve('cdh.sock', async () => PULLED)
  serve('boot.sock', async (pod) =>
    JSON.stringify({ error: await boot(cluster, devnet, cleanup, pod).catch(String) }),
  )
}

async function installRuntime(cluster: Cluster): Promise<void> {
  const folder = folderOf(cluster)
  await build({
    entryPoints: ['runtime', 'init', 'volume'].map((name) =>
      join(fileURLToPath(import.meta.url), `../${name}.ts`),
    ),
    outdir: folder,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    platform: 'node',
    format: 'esm',
  })
  await bundleGuest(join(folder, 'helper.mjs'))
  const script = `#!/bin/sh
for word; do
  case $word in create | exec) exec ${process.execPath} ${folder}/runtime.mjs ${folder} "$@" ;; esac
done
exec runc "$@"
`
  await writeFile(onNode(cluster, RUNTIME), script, { mode: 0o755 })
  await cluster.runOnNode(['sh', '-ec', LINK_IPTABLES])
}

/** @param pod - The folder of a new sandbox. */
async function boot(
  cluster: Cluster,
  devnet: Devnet,
  cleanup: Cleanup,
  pod: string,
): Promise<void> {
  const initdata = parseAnnotation(await readFile(join(pod, 'initdata')))
  await mkdir(join(pod, 'run'), { mode: 0o700 })
  const helper = await devnet.machine.boot({ initdata, socketPath: join(pod, 'run/eigenx.sock') })
  cleanup.add(() => helper.stop())
  await createClient({ endpoint: helper.socketPath }).getAddresses()
  const { volume } = parseEigenxToml(initdata.data['eigenx.toml'] ?? '')
  if (volume?.server === undefined) return
  const server = `statefulset/${volume.server.name}`
  const claim = await cluster.kubectl('get', server, '-o', 'jsonpath={.spec..claimName}')
  const program = [process.execPath, join(folderOf(cluster), 'volume.mjs')]
  const disk = `${claimFolder(claim)}.plain`
  const cdi = await cluster.runOnNode([...program, JSON.stringify(volume), disk])
  await writeFile(join(pod, 'cdi.json'), cdi)
}
