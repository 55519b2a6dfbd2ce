/** The source of an earlier release, from git history, with its own dependencies. @module */
import { hash } from 'node:crypto'
import { copyFileSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ROOT } from './child.ts'
import { run } from './installed.ts'
import type { Release } from './releases.ts'
import { copyPackages, shareBuild } from './shared-builds.ts'

/** Needs a clone with history. @returns A function that runs Node with tsx in the new folder. */
export async function checkOutRelease(release: Release, cwd: string) {
  mkdirSync(cwd)
  await run('git', ['archive', '--output', join(cwd, 'source.tar'), release], ROOT)
  await run('tar', ['-xf', 'source.tar'], cwd)
  await copyPackages(await installDependencies(cwd), cwd)
  return (...args: string[]) => run(process.execPath, ['--import', 'tsx', ...args], cwd)
}

/** Releases that lock the same packages share one installation. @returns Its project. */
async function installDependencies(source: string): Promise<string> {
  const digest = hashDependencies(source)
  if (digest === hashDependencies(ROOT)) return ROOT
  return await shareBuild(`packages-${digest}`, dirname(source), (folder) => {
    for (const name of ['package.json', 'package-lock.json'])
      copyFileSync(join(source, name), join(folder, name))
    const flags = ['--include=dev', '--ignore-scripts', '--prefer-offline', '--no-audit']
    return run('npm', ['ci', ...flags], folder)
  })
}

function hashDependencies(project: string): string {
  const { packages } = JSON.parse(readFileSync(join(project, 'package-lock.json'), 'utf8'))
  // The entry without a path is the project itself.
  return hash('sha256', JSON.stringify({ ...packages, '': undefined }))
}
