/** The context that every part of an operator gets at startup. @module */
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { ReloadProblem } from '../telemetry/dependencies.ts'
import type { Log } from '../telemetry/log.ts'
import type { Metrics } from '../telemetry/metrics.ts'

export type Context = {
  /** The configuration at startup. */
  config: KmsConfig
  /** The configuration after the last reload. */
  current: () => KmsConfig
  /** Why that is not what the file says, until a reload succeeds. */
  reloadProblem: () => ReloadProblem | undefined
  log: Log
  metrics: Metrics | undefined
  /** Unix milliseconds. */
  now: () => number
  /** Runs when the operator stops or fails to start. */
  cleanup: Cleanup
}

/** The time for closing protocols and stores, after requests have drained. */
const CLOSING_MS = 10_000

export const stopDeadlineMs = ({ limits }: KmsConfig): number => limits.shutdownMs + CLOSING_MS
