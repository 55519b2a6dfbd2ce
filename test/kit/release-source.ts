/** The source of an earlier release, from git history, with its own dependencies. @module */
import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Release } from './releases.ts'

const run = promisify(execFile)

/** Needs a clone with history. @returns A function that runs Node with tsx in the new folder. */
export async function checkOutRelease(release: Release, cwd: string) {
  const root = fileURLToPath(new URL('../..', import.meta.url))
  mkdirSync(cwd)
  await run('git', ['archive', '--output', join(cwd, 'source.tar'), release], { cwd: root })
  await run('tar', ['-xf', 'source.tar'], { cwd })
  await run('npm', ['ci', '--include=dev', '--ignore-scripts', '--prefer-offline', '--no-audit'], {
    cwd,
  })
  return (...args: string[]) => run(process.execPath, ['--import', 'tsx', ...args], { cwd })
}
