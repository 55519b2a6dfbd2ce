/** Reads CPU time from Linux. All results are in seconds. @module */
import { readdirSync, readFileSync } from 'node:fs'

const NANOSECONDS = 1e9
const TICKS_PER_SECOND = 100

/** Of this process, with all its threads. */
export function ownCpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

/** Of the calling thread alone, so without V8's compilers and garbage collector in other threads. */
export function ownThreadSeconds(): number {
  // Linux updates a running thread's counter only at a tick, or at this call.
  process.cpuUsage()
  return readSchedstat('thread-self')
}

/** Of each thread of another process, by its id. The main thread has the id of the process. */
export function threadSecondsOf(pid: number): [id: number, seconds: number][] {
  return readdirSync(`/proc/${pid}/task`).map((id) => [
    Number(id),
    readSchedstat(`${pid}/task/${id}`),
  ])
}

/** Of a running program. A thread that has ended no longer counts. */
export const cpuSecondsOf = ({ program }: { program: () => { pid: number } }): number =>
  threadSecondsOf(program().pid).reduce((sum, [, seconds]) => sum + seconds, 0)

/** Of this process's ended children. Linux rounds that sum to 10 ms, so measure several short programs together. */
export function cpuSecondsOfChildren(): number {
  const afterName = readFileSync('/proc/self/stat', 'utf8').replace(/^.*\) /, '')
  // cutime and cstime of proc_pid_stat(5).
  const [user, system] = afterName.split(' ').slice(13, 15)
  return (Number(user) + Number(system)) / TICKS_PER_SECOND
}

/** Of this process and its ended children. */
export const treeCpuSeconds = (): number => ownCpuSeconds() + cpuSecondsOfChildren()

function readSchedstat(thread: string): number {
  return Number.parseInt(readFileSync(`/proc/${thread}/schedstat`, 'utf8'), 10) / NANOSECONDS
}
