/** Folders that one test builds for all tests of a run, also for those of other workers. @module */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { cp, mkdir, mkdtemp, readdir, rename, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import lockfile from 'proper-lockfile'
import { BUILD_CACHE, locateGuestBundle } from '../../scripts/checkout/programs.ts'
import { readEnvironment } from '../../sdk/environment.ts'

const LOCK = {
  realpath: false,
  stale: 600_000,
  retries: { retries: 1800, factor: 1, minTimeout: 500 },
}

/**
 * @param scratch - Takes the folder where the run shares no builds.
 * @returns The folder that `build` has filled.
 */
export async function shareBuild(
  name: string,
  scratch: string,
  build: (folder: string) => Promise<unknown>,
): Promise<string> {
  const builds = readEnvironment(BUILD_CACHE) ?? scratch
  const folder = join(builds, name)
  await mkdir(builds, { recursive: true })
  const unlock = await lockfile.lock(folder, LOCK)
  try {
    if (!existsSync(folder)) {
      const draft = await mkdtemp(`${folder}-`)
      await build(draft)
      await rename(draft, folder)
    }
  } finally {
    await unlock()
  }
  return folder
}

/** Gives a project the packages of another, without its caches. The files may be hard links: do not edit them. */
export async function copyPackages(from: string, to: string): Promise<void> {
  const [source, target] = [join(from, 'node_modules'), join(to, 'node_modules')]
  await mkdir(target, { recursive: true })
  const names = (await readdir(source)).filter((name) => name === '.bin' || !name.startsWith('.'))
  const canLink = (await stat(source)).dev === (await stat(target)).dev
  await promisify(execFile)('cp', [canLink ? '-al' : '-a', ...names, target], { cwd: source })
}

export async function copyGuestBundle(to: string): Promise<void> {
  await cp(await locateGuestBundle(), to)
}
