/** Shows that a long wait goes on, in lines that also suit a CI log. @module */
import type { Io } from '../../io.ts'

const FIRST_SECONDS = 10
const INTERVAL_SECONDS = 30

/** @returns A function to call at every poll. */
export function createProgress(io: Io): (elapsedSeconds: number, state: string) => void {
  let next = FIRST_SECONDS
  return (elapsedSeconds, state) => {
    if (elapsedSeconds < next) return
    next = elapsedSeconds + INTERVAL_SECONDS
    io.err(`… ${Math.round(elapsedSeconds)} s: ${state}`)
  }
}
