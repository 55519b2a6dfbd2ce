/** Fetches collateral in the background, if configured. Requests never wait for it. @module */
import { mkdir } from 'node:fs/promises'
import type { Log } from '../telemetry/log.ts'
import { type UpdateInput, type UpdateResult, updateCollateral } from './update.ts'
import { startWatch } from './watch.ts'

/** After a failed download. A new operator refuses pods until it has its first collateral. */
const RETRY_MS = 600_000

export type RefresherInput = Omit<UpdateInput, 'nowSeconds' | 'download'> & {
  log: Log
  /** Unix milliseconds. */
  now: () => number
  /** Called for every file after each fetch. */
  onUpdated: (update: UpdateResult) => void
  /** Called after a fetch that wrote a file. */
  onWritten: () => Promise<unknown>
}

export type Refresher = { stop: () => Promise<void> }

/** An operator that fetches its own collateral can start on an empty volume. */
export async function createFolders({
  attestation,
  collateral,
}: UpdateInput['config']): Promise<void> {
  if (collateral.refreshHours === 0) return
  // The folder's reader reports a failure, and names the setting.
  for (const folder of [attestation.tdx.collateralDir, attestation.crlDir])
    if (folder !== undefined) await mkdir(folder, { recursive: true }).catch(() => undefined)
}

/** @returns `undefined` if `collateral.refresh_hours` is 0. */
export function startRefresher(input: RefresherInput): Refresher | undefined {
  const { refreshHours, timeoutMs } = input.config.collateral
  if (refreshHours === 0) return undefined
  const closing = new AbortController()
  let retry: NodeJS.Timeout | undefined
  const poll = async (): Promise<void> => {
    clearTimeout(retry)
    const updates = await updateCollateral({
      config: input.config,
      anchors: input.anchors,
      download: { timeoutMs, signal: closing.signal },
      nowSeconds: Math.floor(input.now() / 1000),
    })
    if (closing.signal.aborted) return
    for (const update of updates) input.onUpdated(update)
    const failed = updates.filter(({ result }) => result === 'failed')
    if (failed.length > 0) retry = setTimeout(watch.refresh, RETRY_MS).unref()
    const level = failed.length === 0 ? 'info' : 'warn'
    input.log[level]({ event: 'collateral', updates }, 'collateral fetched')
    if (updates.some(({ result }) => result === 'written')) await input.onWritten()
  }
  const watch = startWatch(poll, 3_600_000 * refreshHours, (thrown) =>
    input.log.error({ event: 'collateral', kind: String(thrown) }, 'collateral cannot be fetched'),
  )
  void watch.refresh()
  return {
    stop: async () => {
      closing.abort()
      clearTimeout(retry)
      await watch.stop()
    },
  }
}
