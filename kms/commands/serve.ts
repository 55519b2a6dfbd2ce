/** What `kms serve` does. Loaded only when it runs. @module */

import { existsSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { configInvalid } from '../../sdk/errors.ts'
import { withCleanup } from '../../sdk/node/cleanup.ts'
import { runtimeWarning } from '../../sdk/node/runtime.ts'
import { deprecatedSettings } from '../config/deprecated.ts'
import { loadKmsConfig } from '../config/load.ts'
import { describeConfig, type KmsConfig } from '../config/operator-toml.ts'
import { startOperator } from '../node.ts'
import { stopDeadlineMs } from '../start/context.ts'
import { createLog, type Log } from '../telemetry/log.ts'
import { createReloader, readVersion, WATCH_MS } from './watch-config.ts'

/**
 * Collects garbage when the heap has grown by 50 %, instead of to four times its size. An operator
 * on a small machine then stays below 200 MB under load, and loses a tenth of its throughput.
 */
const HEAP_GROWTH = '--heap-growing-percent=50'
/** Lets the operator's remaining closers run after the operator's own deadline. */
const LAST_CLOSERS_MS = 2000

/**
 * Runs until a signal arrives or the operator fails.
 * @param original - Read in place of `file`, if it exists: systemd gives a service a copy that never changes.
 */
export async function serve(file: string, registers = false, original?: string): Promise<void> {
  const onListening = registers ? (log: Log) => registerSelf(file, log) : undefined
  const source = original !== undefined && existsSync(original) ? original : file
  // An editor that replaces the symlink would leave two files, of which the edited one is ignored.
  if (source !== file && !readFileSync(source).equals(readFileSync(file)))
    throw configInvalid('--watch', 'the files of --config and --watch differ', {
      hint: 'Under systemd, keep the right one as /etc/eigenx-tee/config/operator.toml, and make /etc/eigenx-tee/operator.toml a symlink to it again.',
    })
  const load = (): Promise<KmsConfig> => loadKmsConfig(source, dirname(file))
  return serveWith({ file: source, load }, startOperator, onListening)
}

async function registerSelf(config: string, log: Log): Promise<void> {
  const { register } = await import('./registration-actions.ts')
  const options = { config, dryRun: false, force: false, metadataUri: '', allocationDelay: '0' }
  await register(options, (text) => log.info({ event: 'registering' }, text))
  log.info({ event: 'registered' }, 'operator registered')
}

/**
 * @param source - `load` is called again when `file` changes, and at every SIGHUP.
 * @param onListening - The operator stops if it fails.
 */
export async function serveWith(
  { file, load }: { file: string | undefined; load: () => Promise<KmsConfig> },
  start: typeof startOperator,
  onListening?: (log: Log) => Promise<void>,
): Promise<void> {
  setFlagsFromString(HEAP_GROWTH)
  const version = await readVersion(file)
  const config = await load()
  const log = createLog({ level: config.log.level, operator: config.operator.address })

  // Installed before the start, so that a signal cannot interrupt a write.
  const signalled = new Promise<undefined>((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => resolve(undefined))
  })
  logStart(config, log)
  // SIGHUP is ignored during the start: the file has just been read.
  let reload = (): unknown => undefined
  process.on('SIGHUP', () => reload())

  await withCleanup(stopDeadlineMs(config) + LAST_CLOSERS_MS, async (cleanup) => {
    const starting = start(config, { log })
    // After a signal during the start, the deadline also covers the rest of the start.
    cleanup.add(async () => {
      await (await starting).stop()
      log.info({ event: 'stopped' }, 'operator stopped')
    })
    const operator = await Promise.race([starting, signalled])
    if (operator === undefined) return

    const reloader = createReloader({ file, load, initial: { config, version }, operator, log })
    reload = reloader.force
    const watching = setInterval(reloader.poll, WATCH_MS)
    cleanup.add(() => clearInterval(watching))

    const failed = new Promise<never>((_, reject) => {
      void operator.failed.then(reject)
      onListening?.(log).catch(reject)
    })
    await Promise.race([signalled, failed])
  })
}

function logStart(config: KmsConfig, log: Log): void {
  log.info({ event: 'starting', config: describeConfig(config) }, 'operator starting')
  for (const message of deprecatedSettings(config)) log.warn({ event: 'deprecated' }, message)
  for (const message of config.warnings ?? []) log.warn({ event: 'config-warning' }, message)
  const outdated = runtimeWarning()
  if (outdated !== undefined) log.warn({ event: 'runtime' }, outdated)
}
