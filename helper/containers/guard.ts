/**
 * `helper guard`: decides whether a container may start, and where its output goes. The script of
 * `toolkit/image/container-guard.ts` runs it in the container's bundle, after kata-agent has unsealed
 * the variables and written config.json, and before the container's process exists.
 * @module
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync, writeSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import * as z from 'zod'
import { GUARD_CDI_KIND, GUARD_CDI_NAME } from '../../policy/container-guard.ts'
import { quote } from '../../policy/findings.ts'
import type { Initdata } from '../../policy/types.ts'
import { findInitdata, INITDATA_PATHS } from '../config/find-initdata.ts'
import { parseFound } from '../config/initdata-file.ts'
import type { RelayRequest } from '../logs/unit.ts'
import { readOutputMode } from './output-mode.ts'
import { GUARD_CDI_FILE, LOG_SOCKET, PLAIN_OUTPUT_FILE } from './paths.ts'
import { findSealedFiles, findSealedVariables } from './sealed.ts'

const DISCARD = '/dev/null'
/** The script then leaves kata-agent's pipes in place. */
const PLAIN = 'plain'
const LOG_UNIT_WAIT_MS = 20_000
const MAX_NAMED = 8
/** kata-agent's message type for a failed start (`rustjail/src/sync.rs`). The reason follows it. */
const SYNC_FAILED = Buffer.from([0, 0, 0, 2])

const list = <T extends z.ZodType>(item: T) =>
  z
    .array(item)
    .nullish()
    .transform((items) => items ?? [])

const Spec = z.object({
  root: z.object({ path: z.string() }),
  process: z.object({ env: list(z.string()) }),
  mounts: list(
    z.object({ destination: z.string(), source: z.string().catch(''), options: list(z.string()) }),
  ),
  annotations: z.record(z.string(), z.string()).nullish(),
})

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
  // The message of an unexpected error could quote config.json, which holds opened secrets.
  const decision = await decide(options, process.cwd()).catch(() => ({
    refusal: 'the container guard could not check this container',
  }))
  if ('output' in decision) return decision.output
  const reason = Buffer.from(`eigenx-tee: ${decision.refusal}`)
  writeSync(options.reasonFd, Buffer.concat([SYNC_FAILED, reason]))
  return undefined
}

async function decide(
  options: GuardOptions,
  bundle: string,
): Promise<{ output: string } | { refusal: string }> {
  const spec = Spec.parse(JSON.parse(readFileSync(join(bundle, 'config.json'), 'utf8')))
  // The agent ignores a failure to write the file, and an image pull leaves its own there.
  if (spec.root.path !== join(bundle, 'rootfs')) throw new Error('not the agent’s config.json')
  const data = await readInitdata(options.initdata)

  const sealed = [
    ...findSealedVariables(spec.process.env, data['policy.rego'] ?? ''),
    ...findSealedFiles(spec.mounts),
  ]
  if (sealed.length > 0) return refuse('the CDH did not unseal', sealed)
  // No process can have such a variable, and its opened value must not get into a diagnostic.
  const binary = spec.process.env.filter((one) => one.includes('\0'))
  if (binary.length > 0) return refuse('there is a NUL byte in', binary.map(nameOf))

  const mode = readOutputMode(data)
  if (mode.isRequired) publishDevice(options.cdiFolder)
  if (mode.kind === 'plain') {
    writeFileSync(join(options.folder, PLAIN_OUTPUT_FILE), '')
    return { output: PLAIN }
  }
  const isPause = spec.annotations?.['io.katacontainers.pkg.oci.container_type'] === 'pod_sandbox'
  if (mode.kind !== 'encrypt' || isPause) return { output: DISCARD }
  return { output: await startEncryption(options, mode.recipients) }
}

const nameOf = (variable: string): string => variable.replace(/=.*/s, '')

function refuse(problem: string, names: readonly string[]): { refusal: string } {
  const named = names.slice(0, MAX_NAMED).map(quote).join(', ')
  return { refusal: `the container does not start, because ${problem} ${named}` }
}

/** Without initdata the guard publishes no device, so a pod that requires it does not start. */
async function readInitdata(paths = INITDATA_PATHS): Promise<Initdata['data']> {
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
  { folder, pid }: GuardOptions,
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
