/** Installs the package as users do: into a project outside the checkout. @module */
import { execFile } from 'node:child_process'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { readEnvironment } from '../../sdk/environment.ts'
import { ROOT } from './child.ts'
import { copyPackages, shareBuild } from './shared-builds.ts'

export const run = (command: string, args: readonly string[], cwd: string) =>
  promisify(execFile)(command, args, { cwd, maxBuffer: 16 * 1024 * 1024 })

/**
 * `npm pack`, which builds the checkout's dist/ first, once for all tests of a run.
 * @param scratch - Takes the tarball where the run shares no builds.
 * @returns The tarball's path.
 */
export async function pack(scratch: string): Promise<string> {
  const into = await shareBuild('packed', scratch, (folder) =>
    run('npm', ['pack', '--silent', '--pack-destination', folder], ROOT),
  )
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

/** Creates a project with the packed package, which npm installs once for all tests of a run. */
export async function installPacked(project: string, scratch: string): Promise<void> {
  const tarball = readEnvironment('EIGENX_TEE_TEST_TARBALL') ?? (await pack(scratch))
  const installed = await shareBuild('installed', scratch, (folder) => install(folder, tarball))
  await copyPackages(installed, project)
  await writeFile(join(project, 'package.json'), '{ "private": true }\n')
}
