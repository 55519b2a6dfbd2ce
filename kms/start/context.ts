/** What every part of a starting operator gets. @module */
import type { KmsConfig } from '../config/operator-toml.ts'
import type { Log } from '../telemetry/log.ts'
import type { Metrics } from '../telemetry/metrics.ts'

export type Context = {
  /** As at the start. */
  config: KmsConfig
  /** As after the last reload. */
  current: () => KmsConfig
  log: Log
  metrics: Metrics | undefined
  /** Unix milliseconds. */
  now: () => number
  /** Run in reverse order when the operator stops or fails to start. */
  closers: (() => unknown)[]
}
