/**
 * In a guest whose pod has `helper_access`: starts a listed and an unlisted container through the guard,
 * each as a user other than root and with a read-only root, and kills the helper.
 * @module
 */
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { quote } from './container-agent.ts'
import { mountBelow, READY, type Spec } from './marked-agent.ts'

export type Role = 'listed' | 'unlisted'

type AccessPod = {
  /** The path of the bundle from `bundleAccessProbe`. */
  probe: string
  /** The pod's network namespace. */
  network: string
  start(role: Role, enter: (spec: Spec) => string): Promise<unknown>
}

const logOf = (role: Role): string => `/run/access-${role}.log`
const ENDED = 'the container has ended'

/** The container's image is the guest's own /usr and Node.js. */
function become({ probe, network }: AccessPod, role: Role, { mounts }: Spec): string {
  const libraries = `${dirname(process.execPath)}/lib`
  const inside = `mount -t tmpfs -o mode=755 root /mnt; cd /mnt
mkdir usr proc libraries; : > node; ln -s usr/lib usr/lib64 .; install -m 644 ${probe} probe.mjs
mount --bind /usr usr; mount -t proc proc proc; mount --bind ${process.execPath} node
[ ! -d ${libraries} ] || mount --bind ${libraries} libraries
${mountBelow('/mnt', mounts)}
mount -o remount,bind,ro /mnt
echo ready
exec env -i LD_LIBRARY_PATH=/libraries /usr/bin/unshare --root=/mnt --setuid=65532 --setgid=65532 /node /probe.mjs ${role}`
  return `exec > ${logOf(role)} 2>&1; export PATH=/usr/bin:/usr/sbin
(exec 3>&- 4>&- 5>&-; nsenter --net=${network} unshare --mount sh -ec ${quote(inside)}; echo ${ENDED}) | { read -r _; ${READY}; cat; } &`
}

async function readLine(role: Role, index: number) {
  for (; ; await sleep(500)) {
    const log = readFileSync(logOf(role), 'utf8')
    const line = log.match(/^\{.*\n/gm)?.[index]
    if (line !== undefined) return JSON.parse(line)
    if (log.includes(ENDED)) throw new Error(log)
  }
}

/** @returns What `expectedAccess` describes. */
export async function checkHelperAccess(pod: AccessPod): Promise<object> {
  async function start(role: Role): Promise<void> {
    const result = await pod.start(role, (spec) => become(pod, role, spec))
    if (!existsSync(logOf(role))) throw new Error(`the ${role} container did not start: ${result}`)
  }
  await start('listed')
  const listed = await readLine('listed', 0)
  execFileSync('systemctl', ['kill', '--signal', 'KILL', 'eigenx-helper'])
  const restarted = await readLine('listed', 1)

  // A stand-in for the guest's REST server, which returns secrets.
  const [mnemonic] = listed.before
  const server = ['TCP-LISTEN:8006,bind=127.0.0.1,fork', `SYSTEM:echo ${mnemonic}; sleep 1`]
  const rest = spawn('nsenter', [`--net=${pod.network}`, 'socat', '-U', ...server])
  while (!readFileSync(`/proc/${rest.pid}/net/tcp`, 'utf8').includes(':1F46 ')) await sleep(200)
  await start('unlisted')
  const { errors, responses } = await readLine('unlisted', 0).finally(() => rest.kill())
  const statusesOf = (port: number): string =>
    responses[port]?.map((text: string) => text.split(' ')[1] ?? 'none').join(' ')
  const ports = Object.keys(responses)
  return {
    listed: { ...listed, ...restarted },
    unlisted: {
      errors,
      rest: statusesOf(8006),
      helper: statusesOf(8010),
      portsWithKey: ports.filter((port) => responses[port].join().includes(mnemonic)),
    },
  }
}
