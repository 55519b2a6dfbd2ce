/**
 * `runtime FOLDER RUNC-ARGUMENTS...` stands in for Kata's shim and agent on the test node. It sends each
 * `runc create` and `runc exec` through the real container guard, which then starts `init.ts`.
 * @module
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { connect } from 'node:net'
import { basename } from 'node:path'
import type { Duplex } from 'node:stream'
import { json, text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Job } from './init.ts'

type Mount = { destination: string; type: string; source: string; options: string[] }
type Spec = {
  annotations: Record<string, string>
  linux: { namespaces: { type: string; path: string }[]; seccomp?: unknown }
  mounts: Mount[]
  process: { env: string[] }
  root: object
}
type CdiMount = { hostPath: string; containerPath: string; options: string[] }
type Cdi = { devices: { name: string; containerEdits: { mounts: CdiMount[] } }[] }

const SHARED = '/run/kata-containers/shared/containers'
const TASKS = '/run/containerd/io.containerd.runtime.v2.task/k8s.io'
/** The kind of kata-agent's messages to its child. */
const SYNC_DATA = 3

const [folder = '', ...args] = process.argv.slice(2)
const flag = (name: string): string => args[args.indexOf(name) + 1] ?? ''
const readJson = <T>(path: string): T => JSON.parse(fs.readFileSync(path, 'utf8'))
// containerd reports the last error of runc's log.
process.on('uncaughtException', ({ message: msg }) => {
  fs.appendFileSync(flag('--log'), `${JSON.stringify({ level: 'error', msg, time: new Date() })}\n`)
  process.exit(1)
})

const id = args.at(-1)
const isExec = args.includes('exec')
const spec = readJson<Spec>(`${TASKS}/${id}/${isExec ? 'host' : 'config'}.json`)
const pod = `${folder}/${spec.annotations['io.kubernetes.cri.sandbox-id']?.slice(0, 8)}`
const helper = `${folder}/helper.mjs`
const guardFolder = ['--folder', `${pod}/guard`]
const guardFlags = [...guardFolder, '--initdata', `${pod}/initdata`]

async function createSandbox(): Promise<number> {
  for (const name of ['guard', 'pause']) fs.mkdirSync(`${pod}/${name}`, { recursive: true })
  const initdata = spec.annotations['io.katacontainers.config.hypervisor.cc_init_data']
  fs.writeFileSync(`${pod}/initdata`, initdata ?? '')
  const network = spec.linux.namespaces.find(({ type }) => type === 'network')
  fs.symlinkSync(network?.path ?? '', `${pod}/guard/network`)
  const control = connect(`${folder}/boot.sock`)
  control.write(pod)
  const { error } = Object(await json(control))
  if (error) throw new Error(error)
  spawn(process.execPath, [helper, 'logs', ...guardFolder], { detached: true, stdio: 'ignore' })
  const annotations = { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' }
  const root = { path: `${pod}/pause/rootfs` }
  fs.writeFileSync(`${pod}/pause/config.json`, JSON.stringify({ ...spec, root, annotations }))
  const flags = ['--pid', '1', '--reason-fd', '2', '--cdi-folder', `${pod}/cdi`, ...guardFlags]
  execFileSync(process.execPath, [helper, 'guard', ...flags], {
    cwd: `${pod}/pause`,
    stdio: 'pipe',
  })
  while (!fs.existsSync(`${pod}/guard/logs.sock`)) await sleep(50)
  return spawnSync('runc', args, { stdio: 'inherit' }).status ?? 1
}

/** As the shim does for a guest without a shared file system. */
function copyHostFiles(): void {
  fs.mkdirSync(SHARED, { recursive: true })
  for (const [index, mount] of spec.mounts.entries()) {
    const { type, destination, source } = mount
    if (type !== 'bind' || destination === '/dev/shm' || source.includes('empty-dir')) continue
    mount.source = `${SHARED}/${id}-${index}-${basename(destination)}`
    execFileSync('cp', ['-a', source, mount.source])
  }
}

function injectVolume(): void {
  const devices = spec.process.env.find((one) => one.startsWith('VISIBLE_CDI_DEVICES='))
  const number = /eigenx\.dev\/volume=(\d+)/.exec(devices ?? '')?.[1]
  if (number === undefined) return
  const device = readJson<Cdi>(`${pod}/cdi.json`).devices.find(({ name }) => name === number)
  for (const { hostPath, containerPath, options } of device?.containerEdits.mounts ?? []) {
    spec.mounts = spec.mounts.filter(({ destination }) => destination !== containerPath)
    spec.mounts.push({ destination: containerPath, type: 'bind', source: hostPath, options })
  }
}

function frame(value: object): Buffer {
  const [head, body] = [Buffer.alloc(8), Buffer.from(JSON.stringify(value))]
  head.writeUInt32BE(SYNC_DATA)
  head.writeUInt32BE(body.length, 4)
  return Buffer.concat([head, body])
}

async function relay(job: Job, started: object): Promise<number> {
  const sockets = ['--socket', `${pod}/run/eigenx.sock`, '--cdh-socket', `${folder}/cdh.sock`]
  const init = [process.execPath, `${folder}/init.mjs`, JSON.stringify(job)]
  const env = [`INIT=${!isExec}`, 'CWFD_FD=3', 'CRFD_FD=4', 'CLOG_FD=5']
  const command = [process.execPath, helper, 'relay', ...guardFlags, ...sockets, '--', ...init]
  const { stdio } = spawn('env', [...env, ...command], { stdio: [0, 1, 2, 'pipe', 'pipe', 'pipe'] })
  const [replies, requests] = stdio.slice(3) as [Duplex, Duplex]
  requests.on('error', () => {}).write(Buffer.concat([frame(spec), frame(started)]))
  const outcome = await text(replies)
  if (!outcome.startsWith('exit ')) throw new Error(outcome.replace(/\p{Cc}/gu, ' '))
  return Number(outcome.slice('exit '.length))
}

function createContainer(): Promise<number> {
  copyHostFiles()
  injectVolume()
  spec.linux.seccomp = undefined
  fs.writeFileSync(`${TASKS}/${id}/host.json`, JSON.stringify(spec))
  return relay({ args, file: `${TASKS}/${id}/config.json`, root: spec.root }, spec.process)
}

if (isExec)
  process.exit(await relay({ args, file: flag('--process') }, readJson(flag('--process'))))
const isSandbox = spec.annotations['io.kubernetes.cri.container-type'] === 'sandbox'
process.exit(await (isSandbox ? createSandbox() : createContainer()))
