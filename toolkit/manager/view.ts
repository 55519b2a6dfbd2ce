/** Follows the operators and the active key version of a tenant on chain. @module */
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import type { KeyTable, OperatorEndpoint, QuorumView } from '../../helper/quorum/types.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { findConfigError } from './config.ts'

/**
 * While polls succeed, a view is at most 30 seconds old (this interval and the delay below), plus one
 * poll's duration.
 */
const VIEW_POLL_MS = 20_000
/**
 * The manager can see a new key version before the operators, whose polls or clocks are behind. So a
 * new view waits this long. By default, operators serve the previous version for ten more minutes.
 */
const VIEW_DELAY_MS = 10_000

export type TenantView = { operators: readonly OperatorEndpoint[]; table: KeyTable }

/** @throws EigenxError CONFIG_INVALID at once, if no poll could ever succeed */
export const createTenantViewer: typeof createQuorumViewer = (config, options) => {
  const error = findConfigError(config)
  if (error !== undefined) throw error
  return createQuorumViewer(config, options)
}

/**
 * Polls until the signal. After a failed poll, the last good view stays in use.
 * @returns A function that gives that view, or the latest error if no poll has succeeded.
 */
export function pollView(
  read: () => Promise<QuorumView>,
  onFailure: (error: unknown) => void,
  signal: AbortSignal,
): () => Promise<TenantView> {
  let lastGood: TenantView | undefined

  function adopt(view: TenantView): void {
    // The first view has no predecessor that could serve meanwhile.
    lastGood ??= view
    setTimeout(() => {
      lastGood = view
    }, VIEW_DELAY_MS).unref()
  }

  function poll(): Promise<TenantView> {
    const polled = read().then(selectActiveTable)
    polled.then(adopt, (error: unknown) => {
      if (!signal.aborted) onFailure(error)
    })
    return polled
  }

  let latestPoll = poll()
  const timer = setInterval(() => {
    latestPoll = poll()
  }, VIEW_POLL_MS)
  signal.addEventListener('abort', () => clearInterval(timer))

  return async () => lastGood ?? latestPoll
}

function selectActiveTable({ operators, tables, attestationTime }: QuorumView): TenantView {
  const table = tables.find(({ version }) => version === attestationTime)
  if (table !== undefined) return { operators, table }
  throw new EigenxError('KEY_NOT_READY', 'the operators have no key for this tenant', {})
}
