/**
 * The product runs only as built: it starts threads and child processes from bundled files. When
 * tests and tools run it from source, their module loader replaces the modules that know those
 * files with the stand-ins in this folder. Vitest does so through test/vitest.config.ts, and tsx
 * through `register.ts`.
 * @module
 */
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const here = dirname(fileURLToPath(import.meta.url))

const REPLACED = new Map(
  Object.entries({
    'toolkit/built/programs.ts': 'programs.ts',
    'kms/threads/threads.ts': 'threads.ts',
  }).map(([module, standIn]) => [resolve(here, '../..', module), join(here, standIn)]),
)

/** @returns The stand-in's path, or `undefined` if the import stays as it is. */
export function findStandIn(specifier: string, importer: string): string | undefined {
  // A stand-in may wrap its original.
  if (!specifier.startsWith('.') || dirname(importer) === here) return undefined
  return REPLACED.get(resolve(dirname(importer), specifier))
}
