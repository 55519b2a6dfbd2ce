/**
 * Runs the package's own program as a user does, in a private temporary folder, and reports the
 * files that it leaves.
 * @module
 */
import { spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ROOT = fileURLToPath(new URL('../..', import.meta.url))

export type Child = {
  pid: number
  output: () => string
  /** The first match in the output. @throws When the child ends before, or after `timeoutMs`. */
  waitFor: (pattern: RegExp, timeoutMs: number) => Promise<RegExpMatchArray>
  /** Writes to its standard input. */
  type: (text: string) => void
  /** To the whole foreground group, as a terminal's Ctrl-C does. */
  interrupt: () => void
  ended: Promise<number | null>
  /** The files in the child's temporary folder. */
  leftFiles: () => string[]
  remove: () => void
}

export function startChild(
  command: string,
  argv: readonly string[],
  { types = false, env: more = {} }: { types?: boolean; env?: Record<string, string> } = {},
): Child {
  const folder = mkdtempSync(join(tmpdir(), 'e2e-'))
  // biome-ignore lint/style/noProcessEnv: the child gets the test's environment
  const env = { ...process.env, TMPDIR: folder, NO_COLOR: '1', ...more }
  const child = spawn(command, [...argv], {
    cwd: ROOT,
    env,
    stdio: [types ? 'pipe' : 'ignore', 'pipe', 'pipe'],
    detached: true,
  })
  let output = ''
  const append = (chunk: Buffer) => {
    output += chunk.toString('utf8')
  }
  child.stdout?.on('data', append)
  child.stderr?.on('data', append)
  const ended = new Promise<number | null>((resolve) => child.once('close', resolve))
  const releaseGuard = guardGroup(child.pid)
  let over = false
  void ended.then(() => {
    over = true
    releaseGuard()
  })
  return {
    pid: child.pid ?? -1,
    output: () => output,
    waitFor: async (pattern, timeoutMs) => {
      const deadline = Date.now() + timeoutMs
      for (;;) {
        const match = output.match(pattern)
        if (match !== null) return match
        if (over || Date.now() > deadline)
          throw new Error(`${over ? 'ended' : 'waited'} without ${pattern}:\n${output}`)
        await new Promise((resolve) => setTimeout(resolve, 50))
      }
    },
    type: (text) => void child.stdin?.write(text),
    interrupt: () => {
      if (child.pid !== undefined && !over) process.kill(-child.pid, 'SIGINT')
    },
    ended,
    leftFiles: () => readdirSync(folder).filter((name) => name.startsWith('eigenx-tee-')),
    remove: () => rmSync(folder, { recursive: true, force: true }),
  }
}

/**
 * The terminal's Ctrl-C does not reach another process group, and ends a worker before its hooks run.
 * So a shell waits for EOF on a pipe that only this process holds open, and then kills the group.
 * @returns Stops the guard.
 */
function guardGroup(leader: number | undefined): () => void {
  if (leader === undefined) return () => {}
  const guard = spawn('sh', ['-c', 'read -r _; kill -s KILL -- "-$1"', 'sh', String(leader)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  })
  return () => guard.kill('SIGKILL')
}

/** Process ids that the program names in its output (`process 123`). */
export function namedProcesses(output: string): number[] {
  return [...output.matchAll(/process (\d+)/g)].map((match) => Number(match[1]))
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}
