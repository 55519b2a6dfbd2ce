/**
 * A vitest reporter that fails the run when one file makes no progress, and names the file.
 *
 * Vitest's own timeouts are timers in the worker. They cannot fire while its thread is blocked, and
 * none covers a file's imports. This timer runs in the main process.
 * @module
 */
import type { Reporter, TestCase, TestModule, Vitest } from 'vitest/node'

/** A boot reports nothing until the guest runs, and emulation is slow on a busy machine. */
const BOOT_FACTOR = 4

export class DeadlineReporter implements Reporter {
  readonly #limitMs: number
  readonly #timers = new Map<string, NodeJS.Timeout>()
  readonly #lastEnded = new Map<string, string>()
  #vitest: Vitest | undefined

  constructor(limitMs: number) {
    this.#limitMs = limitMs
  }

  onInit(vitest: Vitest): void {
    this.#vitest = vitest
  }

  onTestModuleQueued(module: TestModule): void {
    this.#restart(module)
  }

  onTestCaseResult(test: TestCase): void {
    // Vitest reports batches of results concurrently, so a result can follow the end of its file.
    if (!this.#timers.has(test.module.id)) return
    this.#lastEnded.set(test.module.id, test.fullName)
    this.#restart(test.module)
  }

  onTestModuleEnd(module: TestModule): void {
    clearTimeout(this.#timers.get(module.id))
    this.#timers.delete(module.id)
  }

  #limitOf({ relativeModuleId }: TestModule): number {
    return this.#limitMs * (/\bboot\//.test(relativeModuleId) ? BOOT_FACTOR : 1)
  }

  #restart(module: TestModule): void {
    clearTimeout(this.#timers.get(module.id))
    this.#timers.set(
      module.id,
      setTimeout(() => this.#abort(module), this.#limitOf(module)).unref(),
    )
  }

  #abort(module: TestModule): void {
    const last = this.#lastEnded.get(module.id) ?? 'none'
    const message = `${module.relativeModuleId} made no progress for ${this.#limitOf(module) / 1000} s. Last reported test: ${last}`
    this.#vitest?.state.catchError(new Error(message), 'Stuck Test File')
    // The first call stops the workers gracefully; the second kills them.
    for (let i = 0; i < 2; i++) void this.#vitest?.cancelCurrentRun('test-failure')
  }
}
