/**
 * Locates the bundled `eigenx-tee` program, which a devnet starts once for each operator and pod.
 * @module
 */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Cleanup } from './cleanup.ts'

type Bundler = Record<'bundleCli' | 'bundleGuest', (destination: string) => Promise<void>>

/** @returns The installed program; in a source checkout, a fresh bundle that `cleanup` removes. */
export async function prepareCliEntry(cleanup: Cleanup): Promise<string> {
  const here = import.meta.url
  if (!here.endsWith('.ts')) return fileURLToPath(new URL('../cli/main.js', here))
  // Under node_modules, so that the external packages resolve from there.
  const cache = fileURLToPath(new URL('../../node_modules/.cache/eigenx-tee/', here))
  await mkdir(cache, { recursive: true })
  const folder = await mkdtemp(join(cache, 'cli-'))
  cleanup.add(() => rm(folder, { recursive: true, force: true }))
  await (await loadBundler()).bundleCli(folder)
  return join(folder, 'main.js')
}

/** Only in a source checkout. The computed path keeps the build scripts out of the package. */
export function loadBundler(): Promise<Bundler> {
  return import(/* @vite-ignore */ new URL('../../scripts/bundle.ts', import.meta.url).href)
}
