/** Two private network namespaces, a pod's and its node's, with a link between them and no other. Needs root. @module */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { promisify } from 'node:util'
import type { Cleanup } from '../../sdk/node/cleanup.ts'

export const POD = ['192.0.2.2', '2001:db8::2'] as const
export const NODE = ['192.0.2.1', '2001:db8::1'] as const
export const canFilter: boolean =
  process.getuid?.() === 0 && existsSync('/usr/sbin/iptables-restore')

export type Namespace = {
  pid: number
  path: string
  /** @returns The command's output. */
  run(...command: string[]): Promise<string>
  sh(script: string): Promise<string>
  /** Runs a Node.js script until the cleanup. @returns Once the script has printed. */
  serve(script: string): Promise<unknown>
}

async function start(cleanup: Cleanup, program: string, args: string[]): Promise<number> {
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  cleanup.add(async () => void child.kill('SIGKILL'))
  await once(child.stdout, 'readable')
  if (child.stdout.read() === null) throw new Error(`${program} ended`)
  return Number(child.pid)
}

export async function createNamespace(cleanup: Cleanup): Promise<Namespace> {
  const pid = await start(cleanup, 'unshare', [
    '--net',
    'sh',
    '-ec',
    'ip link set lo up; echo; exec cat',
  ])
  const path = `/proc/${pid}/ns/net`
  const run = async (...command: string[]): Promise<string> =>
    (await promisify(execFile)('nsenter', [`--net=${path}`, ...command])).stdout.trim()
  return {
    pid,
    path,
    run,
    sh: (script) => run('sh', '-ec', script),
    serve: (script) => start(cleanup, 'nsenter', [`--net=${path}`, process.execPath, '-e', script]),
  }
}

export async function createPodNetwork(
  cleanup: Cleanup,
): Promise<Record<'pod' | 'node', Namespace>> {
  const [pod, node] = [await createNamespace(cleanup), await createNamespace(cleanup)]
  await node.sh(`ip link add eth0 type veth peer name eth0 netns ${pod.pid}`)
  for (const [side, [v4, v6]] of [
    [pod, POD],
    [node, NODE],
  ] as const)
    await side.sh(`echo 0 > /proc/sys/net/ipv6/conf/eth0/accept_dad
ip link set eth0 up; ip address add ${v4}/24 dev eth0; ip address add ${v6}/64 dev eth0 nodad`)
  return { pod, node }
}
