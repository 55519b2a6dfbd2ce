/**
 * The pod of `marked-release.ts`, as the stand-in agent runs it in the guest, with a stand-in for the
 * CDH's image pull. It prints `name=value` lines. Argument: the path that the agent would execute again.
 * @module
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { CDH_SOCKET, GUARD_FOLDER } from '../../helper/containers/paths.ts'
import { HOST_FILES } from '../../helper/containers/sealed.ts'
import { CDI_FILE, DATA_FOLDER } from '../../helper/volume/cdi.ts'
import { checkHelperAccess } from './access-pod.ts'
import { readEdits } from './container.ts'
import { describeSpec, quote, startProcess } from './container-agent.ts'
import { type Mount, type Process, READY, type Spec, startMarkedProcess } from './marked-agent.ts'
import { START_SERVICES } from './services.ts'

type Released = Required<Process> & {
  name: string
  image: string
  mounts: { destination: string }[]
}

const [guard = ''] = process.argv.slice(2)
const pod: { containers: [Released, Released]; files: Record<string, string> } = JSON.parse(
  readFileSync('/launch/marked.json', 'utf8'),
)
const [wallet, proxy] = pod.containers
const VOLUME = `${HOST_FILES}a-0123456789abcdef-proxy`
const report = (name: string, value: unknown): boolean =>
  process.stdout.write(`${name}=${String(value).trim().replaceAll('\n', ' | ')}\n`)

function mountImage(image: string, bundle: string): void {
  const root = join(bundle, 'rootfs')
  mkdirSync(root, { recursive: true })
  execFileSync('mount', ['--bind', `/launch/images/${/(\w+)@/.exec(image)?.[1]}`, root])
}

let isRegistryUp = true
const cdh = createServer((socket) =>
  socket.once('data', (request) => {
    const text = request.toString('latin1')
    if (!isRegistryUp) return socket.destroy()
    mountImage(text, /\/run\/[\w/-]+/.exec(text)?.[0] ?? '')
    // A ttrpc response without a status or a payload.
    return socket.end(Buffer.from([0, 0, 0, 0, 0, 0, 0, 1, 2, 0]))
  }),
).listen(CDH_SOCKET)

function enter({ root, mounts }: Spec, { args, env, user }: Process): string {
  const inside = `mount --bind ${root.path} /mnt
${mounts.map((one) => `mount --bind ${one.source} /mnt${one.destination}`).join('\n')}
echo ready
exec env -i ${env.map(quote).join(' ')} /usr/sbin/chroot --userspec=${user?.uid}:${user?.gid} \
/mnt ${args.map(quote).join(' ')}`
  return `(exec 3>&- 4>&- 5>&-; exec unshare --mount --pid --fork sh -ec ${quote(inside)}) | { read -r _; ${READY}; cat; } &`
}

/** kata-agent waits for the container's CDI device, and adds the device's mounts to the spec. */
async function deviceMounts({ env }: Released): Promise<Mount[]> {
  const device = /^VISIBLE_CDI_DEVICES=(.+)$/m.exec(env.join('\n'))?.[1]
  if (device === undefined) return []
  while (!existsSync(CDI_FILE)) await sleep(200)
  return readEdits(readFileSync(CDI_FILE, 'utf8'), device).mounts.map(
    ({ containerPath, hostPath, options }) => ({
      destination: containerPath,
      source: hostPath,
      options,
    }),
  )
}

let count = 0
/** @param options.root - The image that the agent finds under the container's id. */
async function run(
  container: Released,
  { root = container.image, agent = guard, become = enter } = {},
): Promise<string> {
  const { args, env, user, image } = container
  const bundle = `/run/kata-containers/marked${count++}`
  mountImage(root, bundle)
  const mounts = container.mounts.map(({ destination }) => ({
    destination,
    source: VOLUME,
    options: ['rbind', 'ro'],
  }))
  const spec = {
    process: { args, env, user },
    mounts: [...mounts, ...(await deviceMounts(container))],
    annotations: { 'io.kubernetes.cri.image-name': image },
  }
  return await startMarkedProcess({ agent, bundle, spec, enter: become }).then(
    ({ guardExited, output }) => guardExited.then(() => output),
    ({ message }) => message,
  )
}

mkdirSync(`${VOLUME}/..data`, { recursive: true })
for (const [name, text] of Object.entries(pod.files)) {
  writeFileSync(`${VOLUME}/..data/${name}`, text)
  symlinkSync(`..data/${name}`, `${VOLUME}/${name}`)
}
const bundle = '/run/kata-containers/sandbox0'
const annotations = { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' }
const spec = describeSpec(bundle, [], { annotations })
await (await startProcess({ agent: guard, bundle, spec, command: 'true', mayRead: true })).wait()

// As kubelet does, if the operators are too slow for the first attempt.
let printed = await run(wallet, { root: proxy.image })
for (let retry = 0; retry < 5 && printed.includes('the helper'); retry++)
  printed = await run(wallet, { root: proxy.image })
report('wallet', printed)
const state = `${DATA_FOLDER}/state`
report('volume', existsSync(state) && `${readFileSync(state)}, uid ${statSync(state).uid}`)
execFileSync('sync')
// Before the first start, because a restart reuses the verified copy.
writeFileSync(`${VOLUME}/site.conf`, pod.files['site.conf']?.replace('3000', '3001') ?? '')
report('changed', await run(proxy))
writeFileSync(`${VOLUME}/site.conf`, pod.files['site.conf'] ?? '')
report('proxy', await run(proxy))
await run(proxy, {
  become: () => `${READY}; export PATH=/usr/local/bin:/usr/bin\n${START_SERVICES}`,
})
const access = await checkHelperAccess({
  probe: '/launch/probe.mjs',
  network: '/proc/1/ns/net',
  start: (role, become) => run(role === 'listed' ? wallet : proxy, { become }),
}).then(JSON.stringify, String)
report('access', access)
report('unguarded', await run(wallet, { agent: `${GUARD_FOLDER}/kata-agent` }))
isRegistryUp = false
report('swapped', await run(wallet, { root: proxy.image }))
report('mounts', spawnSync('grep', ['-c', `${GUARD_FOLDER}/roots`, '/proc/mounts']).stdout)
cdh.close()
