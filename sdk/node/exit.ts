/** Ends a program whose command has ended. Only entry points may import this module. @module */

/** Longer than the operator's log retries its last lines. */
const LINGER_MS = 2000

/**
 * Normally the process ends by itself, at once. A timer or socket that a failed service left open
 * would keep the process alive, and no supervisor would restart it.
 * @param options.isService - A service does not wait for the reader of its log, which may have stalled.
 */
export function exitWith(code: number, { isService = false } = {}): void {
  process.exitCode = code

  setInterval(() => {
    // A slow reader, such as a pager, must get all of the output.
    const isWriting = [process.stdout, process.stderr].some((stream) => stream.writableLength > 0)
    if (isService || !isWriting) process.exit()
  }, LINGER_MS).unref()
}
