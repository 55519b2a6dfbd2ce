/**
 * Runs this process and a measured process on one core. The cores of a shared machine differ in speed,
 * so the unit must be measured on the core that does the work.
 * @module
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

export async function onOneCoreWith<T>(pid: number, work: () => Promise<T>): Promise<T> {
  // For example `0-3`, or `2,5`.
  const allCores = /Cpus_allowed_list:\s+(\S+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]
  const moveBothTo = (cores: string): void => {
    for (const id of [process.pid, pid])
      execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', cores, String(id)])
  }
  if (allCores === undefined) throw new Error('Linux names no cores for this process')

  moveBothTo(String(Number.parseInt(allCores, 10)))
  try {
    return await work()
  } finally {
    moveBothTo(allCores)
  }
}
