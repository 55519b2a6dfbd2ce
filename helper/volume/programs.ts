/** Runs the guest's programs for `helper volume`. @module */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { readEnvironment } from '../../sdk/environment.ts'

export const VOLUME_PROGRAMS = ['dmsetup', 'mke2fs', 'mount', 'umount', 'sync', 'rm'] as const

/** A peer pod needs these too. */
export const NETWORK_PROGRAMS = ['perl', 'modprobe', 'nsenter'] as const

export const NETWORK_MODULES = [
  'nbd',
  'dm-multipath',
  'dm-round-robin',
  'dm-crypt',
  'dm-integrity',
  'authenc',
] as const

export type Program = (typeof VOLUME_PROGRAMS | typeof NETWORK_PROGRAMS)[number]

export function findMissingPrograms(programs: readonly Program[] = VOLUME_PROGRAMS): Program[] {
  const folders = (readEnvironment('PATH') ?? '').split(':')
  return programs.filter((name) => !folders.some((at) => existsSync(join(at, name))))
}

/**
 * No time limit: a program that waits for a disk cannot be killed, and the next step would race it.
 * @param input - For standard input, the only way in which a key may be passed.
 * @returns Its standard output.
 */
export function runProgram(name: Program, args: readonly string[], input = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(name, args, (error, stdout, stderr) => {
      if (error === null) resolve(stdout)
      else reject(new Error(`${name} failed: ${summarize(stderr || `${error.code}`)}`))
    })
    child.stdin?.on('error', () => undefined).end(input)
  })
}

/** One short line, without anything that could be a key quoted from a table. */
export function summarize(output: string): string {
  return output
    .replace(/[0-9a-f]{32,}/gi, '…')
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, 300)
}
