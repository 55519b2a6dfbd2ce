/** Installs the package as users do: into a project outside the checkout. @module */
import { execFile } from 'node:child_process'
import { copyFile, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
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
  return await addPackages(project, ...packages)
}

/** @returns npm's warnings. */
export async function addPackages(
  project: string,
  ...packages: readonly string[]
): Promise<string> {
  // `npm run --silent` would pass its level on.
  const flags = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=warn']
  return (await run('npm', ['install', ...flags, ...packages], project)).stderr
}

/**
 * Creates a project with the packed package, which npm installs once for all tests of a run.
 * @returns npm's warnings.
 */
export async function installPacked(project: string, scratch: string): Promise<string> {
  const tarball = readEnvironment('EIGENX_TEE_TEST_TARBALL') ?? (await pack(scratch))
  const name = basename(tarball)
  const installed = await shareBuild('installed', scratch, async (folder) => {
    await copyFile(tarball, join(folder, name))
    await writeFile(join(folder, 'warnings'), await install(folder, `./${name}`))
  })
  await copyPackages(installed, project)
  // Without these files, a later `npm install` would remove the package.
  for (const file of [name, 'package.json', 'package-lock.json'])
    await copyFile(join(installed, file), join(project, file))
  return await readFile(join(installed, 'warnings'), 'utf8')
}
