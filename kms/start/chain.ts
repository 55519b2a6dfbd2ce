/** The operator's chain access: reader, poster, operator set, and what health reports of them. @module */
import { type ChainReader, createChainReader } from '../../sdk/chain/reader.ts'
import { createMembershipPort } from '../chain/epoch-log-port.ts'
import { createPace, type Pace } from '../chain/pace.ts'
import { createPoster, type Poster } from '../chain/poster.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { OperatorKeys } from '../custody/signer.ts'
import type { EpochLogPort } from '../epoch/ports.ts'
import { CATCHING_UP } from '../epoch/receive/log.ts'
import { asEigenxError } from '../errors.ts'
import type { NodeStatus } from '../telemetry/report.ts'
import type { Context } from './context.ts'

export type Chain = {
  reader: ChainReader
  poster: Poster
  pace: Pace
  membership: ReturnType<typeof createMembershipPort>
  status: NodeStatus
  /** Wraps the log of the apps' key, so that its reads update `status`. */
  watch: (port: EpochLogPort) => EpochLogPort
}

export function startChain(context: Context, account: OperatorKeys['account']): Chain {
  const { config, now, cleanup } = context
  const reader = openReader(context, config.chain)
  const poster = createPoster({ ...config.chain, account })
  cleanup.add(() => poster.close())
  const pace = createPace(reader, { ...config.epoch, ...config.chain, now })
  const membership = createMembershipPort(pace.reader, config.contracts)
  const status: NodeStatus = { startedAtMs: now(), accepting: true }
  const watch = (port: EpochLogPort) => watched(port, status, now)
  return { reader, poster, pace, membership, status, watch }
}

export function openReader(
  { log, metrics, cleanup }: Context,
  chain: KmsConfig['chain'],
): ChainReader {
  const reader = createChainReader({
    ...chain,
    onAlarm: ({ provider, kind, what }) => {
      metrics?.chainAlarm(kind)
      log.warn({ provider, kind, what }, 'a chain provider contradicts the others')
    },
  })
  cleanup.add(() => reader.close())
  return reader
}

/** Records for /health/ready what the last read of the log saw. */
function watched(port: EpochLogPort, status: NodeStatus, now: () => number): EpochLogPort {
  return {
    ...port,
    read: async (fromBlock, mode) => {
      try {
        const snapshot = await port.read(fromBlock, mode)
        status.chain = {
          finalizedBlock: snapshot.finalized.number,
          finalizedAtSeconds: snapshot.finalized.timestamp,
          newestAtSeconds: snapshot.latest.timestamp,
          seenAtMs: now(),
        }
        status.chainFailure = snapshot.partial && {
          reason: CATCHING_UP,
          sinceMs: status.chainFailure?.sinceMs ?? now(),
        }
        return snapshot
      } catch (error) {
        const reason = asEigenxError(error).shortMessage
        status.chainFailure = { reason, sinceMs: status.chainFailure?.sinceMs ?? now() }
        throw error
      }
    },
  }
}
