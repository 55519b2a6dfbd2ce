/** Installs the package as users do: into a project outside the checkout. @module */
import { execFile } from 'node:child_process'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import lockfile from 'proper-lockfile'
import { BUILD_CACHE } from '../../scripts/checkout/programs.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { ROOT } from './child.ts'

export const run = (command: string, args: readonly string[], cwd: string) =>
  promisify(execFile)(command, args, { cwd, maxBuffer: 16 * 1024 * 1024 })

/**
 * `npm pack`, which builds the checkout's dist/ first, once for all tests of a run.
 * @param scratch - Takes the tarball where the run shares no builds.
 * @returns The tarball's path.
 */
export async function pack(scratch: string): Promise<string> {
  const into = join(readEnvironment(BUILD_CACHE) ?? scratch, 'packed')
  await mkdir(into, { recursive: true })
  const retries = { retries: 1200, factor: 1, minTimeout: 500 }
  const unlock = await lockfile.lock(into, { stale: 600_000, retries })
  try {
    if ((await readdir(into)).length === 0)
      await run('npm', ['pack', '--silent', '--pack-destination', into], ROOT)
  } finally {
    await unlock()
  }
  const [name = ''] = await readdir(into)
  return join(into, name)
}

/** Commits the working tree as it is to a new repository in `folder`, without a work tree. */
export async function snapshotCheckout(folder: string): Promise<void> {
  await run('git', ['init', '--quiet', '--bare', folder], ROOT)
  const git = ['--git-dir', folder, '--work-tree', ROOT]
  await run('git', [...git, 'add', '--all'], ROOT)
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false']
  const commit = ['commit', '--quiet', '--no-verify', '--message', 'Snapshot']
  await run('git', [...git, ...settings.flatMap((one) => ['-c', one]), ...commit], ROOT)
}

/** Creates the project and runs `npm install` in it. @returns npm's warnings. */
export async function install(project: string, ...packages: readonly string[]): Promise<string> {
  await mkdir(project, { recursive: true })
  await writeFile(join(project, 'package.json'), '{ "private": true }\n')
  // `npm run --silent` would pass its level on.
  const flags = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=warn']
  return (await run('npm', ['install', ...flags, ...packages], project)).stderr
}
