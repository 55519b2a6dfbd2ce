/** Why the container guard starts no process. The host reads the reason. @module */
import { writeSync } from 'node:fs'
import { quote } from '../../policy/findings.ts'

const MAX_NAMED = 8
/** kata-agent's message type for a failed start (`rustjail/src/sync.rs`). The reason follows it. */
const SYNC_FAILED = Buffer.from([0, 0, 0, 2])

/** An error whose message names variables or files, and never their contents. */
export class Refusal extends Error {
  constructor(problem: string, names: readonly string[] = []) {
    const named = names.slice(0, MAX_NAMED).map(quote).join(', ')
    super(`the container does not start, because ${problem} ${named}`.trimEnd())
  }
}

/** Sends kata-agent the reason. Any other error than a `Refusal` could quote a secret. */
export function reportFailure(fd: number, error: unknown): void {
  const reason =
    error instanceof Refusal ? error.message : 'the container guard could not check this container'
  writeSync(fd, Buffer.concat([SYNC_FAILED, Buffer.from(`eigenx-tee: ${reason}`)]))
}
