/** Stands in for toolkit/built/programs.ts, and bundles each program when it is needed. @module */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readEnvironment } from '../../sdk/environment.ts'

/** The variable that names a folder like dist/helper, in which several processes share bundles. */
export const BUILD_CACHE = 'EIGENX_TEE_TEST_BUILDS'

const GUEST = 'rootfs/usr/local/lib/eigenx-tee/helper.mjs'
const SIDECAR = 'sidecar.cjs'

export async function locateCli(): Promise<string> {
  const { bundleCli } = await import('../bundle.ts')
  return join(await buildOnce('cli', bundleCli), 'main.js')
}

export async function locateGuestBundle(): Promise<string> {
  const { bundleGuest } = await import('../bundle.ts')
  return join(await buildOnce('deploy', (folder) => bundleGuest(join(folder, GUEST))), GUEST)
}

let diskServer: Promise<string> | undefined

export function readDiskServer(): Promise<string> {
  diskServer ??= import('../bundle.ts').then(({ bundleDiskServer }) => bundleDiskServer())
  return diskServer
}

export async function readHttpsSidecar(): Promise<string> {
  const built = await buildOnce('https', async (folder) => {
    const { bundleHttpsSidecar } = await import('../bundle.ts')
    writeFileSync(join(folder, SIDECAR), (await bundleHttpsSidecar()).program)
  })
  return readFileSync(join(built, SIDECAR), 'utf8')
}

/** Lies below node_modules, so that a bundle finds libsql. Its caller removes it. */
export function makeBuildFolder(): string {
  const cache = fileURLToPath(new URL('../../node_modules/.cache/eigenx-tee/', import.meta.url))
  mkdirSync(cache, { recursive: true })
  return mkdtempSync(join(cache, 'build-'))
}

let own: string | undefined

function ownBuilds(): string {
  if (own === undefined) {
    const folder = makeBuildFolder()
    process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
    own = folder
  }
  return join(own, 'helper')
}

async function buildOnce(name: string, build: (folder: string) => Promise<unknown>) {
  const builds = readEnvironment(BUILD_CACHE) ?? ownBuilds()
  const folder = join(builds, name)
  if (existsSync(folder)) return folder
  mkdirSync(builds, { recursive: true })
  const draft = mkdtempSync(join(builds, `.${name}-`))
  try {
    await build(draft)
    // Another process may have been faster.
    if (!existsSync(folder)) renameSync(draft, folder)
  } catch (error) {
    if (!existsSync(folder)) throw error
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return folder
}
