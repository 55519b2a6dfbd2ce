/** Follows the operators and the active key version of a tenant on chain. @module */
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import type { KeyTable, OperatorEndpoint, QuorumView } from '../../helper/quorum/types.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { findConfigError } from './config.ts'

/** Operators serve the previous key version for much longer than this. */
const VIEW_POLL_MS = 30_000

export type TenantView = {
  operators: readonly OperatorEndpoint[]
  /** The public shares of the active key version. */
  table: KeyTable
  /** Those of the version before it. */
  previousTable?: KeyTable | undefined
}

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

  function poll(): Promise<TenantView> {
    const polled = read().then(selectTables)
    polled.then(
      (view) => {
        lastGood = view
      },
      (error: unknown) => {
        if (!signal.aborted) onFailure(error)
      },
    )
    return polled
  }

  let latestPoll = poll()
  const timer = setInterval(() => {
    latestPoll = poll()
  }, VIEW_POLL_MS)
  signal.addEventListener('abort', () => clearInterval(timer))

  return async () => lastGood ?? latestPoll
}

function selectTables({ operators, tables, attestationTime }: QuorumView): TenantView {
  const table = tables.find(({ version }) => version === attestationTime)
  const previousTable = tables.findLast(({ version }) => version < attestationTime)
  if (table !== undefined) return { operators, table, previousTable }
  throw new EigenxError('KEY_NOT_READY', 'the operators have no key for this tenant', {})
}
