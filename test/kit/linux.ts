/** What the tests of the guest's programs need from the machine. Without it they are skipped. @module */
import { existsSync } from 'node:fs'

export const IS_LINUX: boolean = process.platform === 'linux'
/** A tmpfs that every user may write. */
export const MEMORY_FOLDER = '/dev/shm'
export const HAS_MEMORY_FOLDER: boolean = IS_LINUX && existsSync(MEMORY_FOLDER)

/** One line for the end of a run, if tests are skipped. */
export function describeMissingLinux(): string[] {
  if (!IS_LINUX) return ['LEFT OUT: the tests that need Linux']
  return HAS_MEMORY_FOLDER ? [] : [`LEFT OUT: the tests that need Linux’s ${MEMORY_FOLDER}`]
}
