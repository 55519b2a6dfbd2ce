/** System programs that some tests need. @module */
import { spawnSync } from 'node:child_process'

/** Whether tests that need `program` run. In CI they always do, and fail without it. */
export function runsWith(program: string): boolean {
  // biome-ignore lint/style/noProcessEnv: CI must not skip
  return Boolean(process.env.CI) || spawnSync('sh', ['-c', 'command -v "$0"', program]).status === 0
}
