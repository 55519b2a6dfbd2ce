/**
 * `helper guard`: decides whether a container may start, and where its output goes. The script of
 * `toolkit/image/container-guard.ts` runs it in the container's bundle, after kata-agent has unsealed
 * the variables and written config.json, and before the container's process exists.
 * In a pod with guarded start, `relay.ts` takes over after the pause container.
 * @module
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { GUARD_CDI_KIND, GUARD_CDI_NAME } from '../../policy/container-guard.ts'
import { readGuardTable } from '../../policy/guard-table.ts'
import { REST_PORT, readHelperAccess } from '../../policy/helper-access.ts'
import { readOpenPorts } from '../../policy/open-ports.ts'
import type { Initdata } from '../../policy/types.ts'
import { variableName } from '../../policy/variable.ts'
import { findInitdata, INITDATA_PATHS } from '../config/find-initdata.ts'
import { parseFound } from '../config/initdata-file.ts'
import { LOG_SOCKET } from '../logs/paths.ts'
import type { RelayRequest } from '../logs/unit.ts'
import { installFilter } from './filter.ts'
import { OciSpec } from './messages.ts'
import { type OutputMode, readOutputMode } from './output-mode.ts'
import { GUARD_CDI_FILE, PLAIN_OUTPUT_FILE, RELAY_FILE } from './paths.ts'
import { Refusal, reportFailure } from './refusal.ts'
import { findSealedFiles, findSealedVariables } from './sealed.ts'
import { requireOpenVolume } from './volume.ts'

const DISCARD = '/dev/null'
/** The script then leaves kata-agent's pipes in place. */
export const PLAIN = 'plain'
/** The script then runs `helper relay`. */
const RELAY = 'relay'
const LOG_UNIT_WAIT_MS = 20_000

export type GuardOptions = {
  /** The process whose standard output is kata-agent's pipe. */
  pid: number
  /** kata-agent returns what is written here to the host, as the reason of the failure. */
  reasonFd: number
  folder: string
  cdiFolder: string
  initdata?: readonly string[] | undefined
}

/** @returns Where the output goes; `undefined` if the container must not start. */
export async function runGuard(options: GuardOptions): Promise<string | undefined> {
  try {
    return await decide(options, process.cwd())
  } catch (error) {
    reportFailure(options.reasonFd, error)
    return undefined
  }
}

async function decide(options: GuardOptions, bundle: string): Promise<string> {
  const spec = OciSpec.parse(JSON.parse(readFileSync(join(bundle, 'config.json'), 'utf8')))
  // The agent ignores a failure to write the file, and an image pull leaves its own there.
  if (spec.root.path !== join(bundle, 'rootfs')) throw new Error('not the agent’s config.json')
  const data = await readInitdata(options.initdata)
  const isPause = spec.annotations?.['io.katacontainers.pkg.oci.container_type'] === 'pod_sandbox'
  if (readGuardTable(data) !== undefined) {
    const ports = readOpenPorts(data)
    const closed = readHelperAccess(data) === undefined ? [] : [REST_PORT]
    // First, so that no relay runs without the filter.
    if (ports !== undefined) installFilter(options.folder, ports, closed)
    writeFileSync(join(options.folder, RELAY_FILE), '')
    return isPause ? DISCARD : RELAY
  }
  requireOpenVolume(spec)
  requireUnsealed(spec, data['policy.rego'] ?? '')
  const mode = readOutputMode(data)
  if (mode.isRequired) publishDevice(options.cdiFolder)
  if (mode.kind === 'plain') writeFileSync(join(options.folder, PLAIN_OUTPUT_FILE), '')
  return await chooseOutput(mode, !isPause, options)
}

/** @throws Refusal if the CDH left a variable or file sealed, or unsealed an invalid variable */
export function requireUnsealed({ process: { env }, mounts }: OciSpec, policy: string): void {
  const sealed = [...findSealedVariables(env, policy), ...findSealedFiles(mounts)]
  if (sealed.length > 0) throw new Refusal('the CDH did not unseal', sealed)
  // No process can have such a variable, and its opened value must not get into a diagnostic.
  const binary = env.filter((one) => one.includes('\0'))
  if (binary.length > 0) throw new Refusal('there is a NUL byte in', binary.map(variableName))
}

type OutputTarget = Pick<GuardOptions, 'folder' | 'pid'>

/**
 * @param hasLog - False for the pause container, an exec probe and a hook.
 * @returns `PLAIN`, or the path that the process writes to.
 */
export async function chooseOutput(
  mode: OutputMode,
  hasLog: boolean,
  target: OutputTarget,
): Promise<string> {
  if (mode.kind === 'plain') return PLAIN
  return mode.kind === 'encrypt' && hasLog
    ? await startEncryption(target, mode.recipients)
    : DISCARD
}

/** Without initdata the guard publishes no device, so a pod that requires it does not start. */
export async function readInitdata(paths = INITDATA_PATHS): Promise<Initdata['data']> {
  if (!paths.some(existsSync)) return {}
  const [found, ...others] = await findInitdata(paths)
  if (found === undefined || others.length > 0) throw new Error('not exactly one initdata')
  return parseFound(found.bytes).data
}

/** kata-agent creates the pause container without CDI devices, and the others only with this one. */
function publishDevice(folder: string): void {
  const path = join(folder, GUARD_CDI_FILE)
  if (existsSync(path)) return
  // A device needs at least one edit. The container does not notice this one.
  const hooks = [{ hookName: 'poststop', path: '/bin/sh', args: ['sh', '-c', ':'] }]
  const devices = [{ name: GUARD_CDI_NAME, containerEdits: { hooks } }]
  mkdirSync(folder, { recursive: true })
  writeFileSync(
    `${path}.new`,
    JSON.stringify({ cdiVersion: '0.6.0', kind: GUARD_CDI_KIND, devices }),
  )
  renameSync(`${path}.new`, path)
}

/** @returns The container's FIFO. Without the log unit, the container runs and has no logs. */
async function startEncryption(
  { folder, pid }: OutputTarget,
  recipients: readonly string[],
): Promise<string> {
  const request: RelayRequest = { pid, recipients }
  const unit = connect(join(folder, LOG_SOCKET))
  unit.setTimeout(LOG_UNIT_WAIT_MS, () => unit.destroy()).write(`${JSON.stringify(request)}\n`)
  const fifo = await text(unit).catch(() => '')
  if (fifo !== '') return fifo
  writeFileSync(
    `/proc/${pid}/fd/1`,
    'eigenx-tee: the log unit did not respond, so this container’s output is discarded\n',
  )
  return DISCARD
}
