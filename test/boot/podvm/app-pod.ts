/**
 * Runs a released pod in the guest, as kubelet and kata-agent would: every process starts through the
 * guard, in its image and with its mounts. Argument: the path that the agent would execute again.
 * @module
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { CDH_SOCKET } from '../../../helper/containers/paths.ts'
import { HOST_FILES } from '../../../helper/containers/sealed.ts'
import { CDI_FILE, readEdits } from '../container.ts'
import { describeSpec, quote, startProcess } from '../container-agent.ts'
import {
  type Mount,
  mountBelow,
  type Process,
  READY,
  type Spec,
  startMarkedProcess,
} from '../marked-agent.ts'

export type PodContainer = Required<Process> & {
  name: string
  stage: 'init' | 'sidecar' | 'main'
  image: string
  cwd: string
  /** With its marker. */
  startupProbe?: string[] | undefined
  /** By the mount's path, the files that kubelet writes. The path '' is a mount of one file. */
  files: Record<string, Record<string, string>>
}

/** In the order in which they start. `roots` has the folder of each image in the guest. */
export type AppPod = { containers: PodContainer[]; roots: Record<string, string> }

const NETWORK = '/run/netns/podns'
const ATTEMPTS = 40
const [agent = ''] = process.argv.slice(2)
const pod: AppPod = JSON.parse(readFileSync('/run/test/pod.json', 'utf8'))
const stateOf = (name: string, kind: string): string => `/run/test/${name}.${kind}`

function mountImage(request: string, bundle: string): void {
  const [, root = ''] = Object.entries(pod.roots).find(([image]) => request.includes(image)) ?? []
  mkdirSync(join(bundle, 'rootfs'), { recursive: true })
  execFileSync('mount', ['--bind', root, join(bundle, 'rootfs')])
}

function copyFiles({ name, files }: PodContainer): Mount[] {
  return Object.entries(files).map(([destination, contents], index) => {
    const source = `${HOST_FILES}${name}-${index}-files`
    for (const [path, base64] of Object.entries(contents)) {
      mkdirSync(dirname(join(source, path)), { recursive: true })
      writeFileSync(join(source, path), base64, 'base64')
    }
    return { destination, source, options: ['rbind', 'ro'] }
  })
}

async function deviceMounts({ env }: PodContainer): Promise<Mount[]> {
  const device = /^VISIBLE_CDI_DEVICES=(.+)$/m.exec(env.join('\n'))?.[1]
  if (device === undefined) return []
  while (!existsSync(CDI_FILE)) await sleep(500)
  return readEdits(readFileSync(CDI_FILE, 'utf8'), device).mounts.map(
    ({ containerPath: destination, hostPath: source, options }) => ({
      destination,
      source,
      options,
    }),
  )
}

/** The guest has no overlay file system, so the root is a copy in memory around the image's /usr. */
const prepareRoot = ({ root, mounts }: Spec): string => `mount -t tmpfs -o mode=755 root /mnt
for part in ${root.path}/*; do [ $part = ${root.path}/usr ] || cp -a $part /mnt; done
mkdir -p /mnt/usr /mnt/dev /mnt/proc /mnt/etc /mnt/tmp; chmod 1777 /mnt/tmp
mount --bind ${root.path}/usr /mnt/usr; mount --rbind /dev /mnt/dev; mount -t proc proc /mnt/proc
${mountBelow('/mnt', mounts)}`

/** Writes the output and the exit status of the process into files named `id`. */
function become(id: string, enter: string, setup: string, cwd: string, process: Process): string {
  const { env, args, user } = process
  const inside = `${setup}
echo $$ > ${stateOf(id, 'pid')}; echo ready
exec env -i ${env.map(quote).join(' ')} /usr/bin/unshare --root=/mnt --wd=${quote(cwd)} \
--setuid=${user?.uid} --setgid=${user?.gid} -- ${args.map(quote).join(' ')}`
  return `exec > ${stateOf(id, 'log')} 2>&1; PATH=/usr/bin:/usr/sbin
(exec 3>&- 4>&- 5>&-; ${enter} sh -ec ${quote(inside)}; echo $? > ${stateOf(id, 'status')}) | { read -r _; ${READY}; cat; } &`
}

async function untilEnded(id: string): Promise<boolean> {
  const read = (): string =>
    existsSync(stateOf(id, 'status')) ? readFileSync(stateOf(id, 'status'), 'utf8') : ''
  while (read() === '') await sleep(500)
  return read() === '0\n'
}

async function run(container: PodContainer): Promise<void> {
  const { name, stage, args, env, user, image, cwd, startupProbe } = container
  const bundle = `/run/kata-containers/${name}`
  mountImage(image, bundle)
  const files = copyFiles(container)
  const request = async () => ({
    agent,
    bundle,
    spec: {
      process: { args, env, user },
      mounts: [...files, ...(await deviceMounts(container))],
      annotations: { 'io.kubernetes.cri.image-name': image },
      linux: { namespaces: [{ type: 'network', path: NETWORK }] },
    },
  })
  await retry(name, async () => {
    const enter = `nsenter --net=${NETWORK} unshare --mount`
    await startMarkedProcess({
      ...(await request()),
      enter: (spec, process) => become(name, enter, prepareRoot(spec), cwd, process),
    })
  })
  if (stage === 'init' && !(await untilEnded(name))) throw new Error(`${name} has failed`)
  if (startupProbe === undefined) return
  await retry(`the probe of ${name}`, async (attempt) => {
    const [id, enter] = [
      `${name}-probe${attempt}`,
      `nsenter -t $(cat ${stateOf(name, 'pid')}) -m -n`,
    ]
    await startMarkedProcess({
      ...(await request()),
      exec: { args: startupProbe, env, user },
      enter: (_, process) => become(id, enter, '', cwd, process),
    })
    if (!(await untilEnded(id))) throw new Error('it has not succeeded')
  })
}

/** The operators, the volume or the container may not be ready yet. */
async function retry(what: string, start: (attempt: number) => Promise<void>): Promise<void> {
  for (let attempt = 1; ; attempt++)
    try {
      return await start(attempt)
    } catch (error) {
      process.stdout.write(`${what}: ${(error as Error).message}\n`)
      if (attempt === ATTEMPTS) throw error
      await sleep(5000)
    }
}

rmSync(CDH_SOCKET, { force: true })
createServer((socket) =>
  socket.once('data', (request) => {
    const text = request.toString('latin1')
    mountImage(text, /\/run\/[\w/-]+/.exec(text)?.[0] ?? '')
    // A ttrpc response without a status or a payload.
    socket.end(Buffer.from([0, 0, 0, 0, 0, 0, 0, 1, 2, 0]))
  }),
).listen(CDH_SOCKET)

const bundle = '/run/kata-containers/pause'
const annotations = { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' }
const spec = describeSpec(bundle, [], { annotations })
await (await startProcess({ agent, bundle, spec, command: 'true', mayRead: true })).wait()
execFileSync('sh', ['-e', '/run/test/copy-host-files'])
for (const container of pod.containers) await run(container)
// The containers keep their pipes open.
process.exit(0)
