/** What a bundle contains, according to the bundler's metafile. @module */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { BuildResult } from 'esbuild'

export const ROOT: string = fileURLToPath(new URL('..', import.meta.url))

export type Package = {
  name: string
  version: string
  /** An SPDX expression. */
  license: string
  /** Relative to the checkout. One package may be installed in several versions. */
  folder: string
}

export type Contents = {
  /** Our own files that contribute at least one byte, relative to the checkout. */
  files: readonly string[]
  packages: readonly Package[]
  /** Of a program that the bundle holds as text, and runs only in a child process. */
  child?: Contents
}

/** Those that the bundle ships, for its notices and the SBOM. */
export const allPackages = ({ packages, child }: Contents): Package[] =>
  distinct([...packages, ...(child?.packages ?? [])])

/** @param copied - Our files that lie beside the bundle. */
export function readContents(
  results: readonly BuildResult[],
  copied: readonly string[] = [],
): Contents {
  const inputs = results
    .flatMap(({ metafile }) => Object.values(metafile?.outputs ?? {}))
    .flatMap((output) => Object.entries(output.inputs))
    .flatMap(([path, { bytesInOutput }]) => (bytesInOutput > 0 ? path : []))
    // The modules that `lazyBuiltins` and `verifierApart` generate are no files.
    .filter((path) => !/^(builtin|verifier):/.test(path))
    // A JSON module is named with its import attributes.
    .map((path) => path.replace(/ with \{.*$/, ''))
  const folderOf = (path: string) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0]
  const files = inputs.filter((path) => folderOf(path) === undefined)
  const folders = new Set(inputs.flatMap((path) => folderOf(path) ?? []))
  return {
    files: [...new Set([...files, ...copied])].sort(),
    packages: distinct([...folders].sort().map(readPackage)),
  }
}

export const idOf = ({ name, version }: Package): string => `${name}@${version}`

/** Sorted, and each version once. */
export function distinct(packages: readonly Package[]): Package[] {
  const byId = new Map(packages.map((one) => [idOf(one), one]))
  return [...byId].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => one)
}

export function readPackage(folder: string): Package {
  const { name, version, license } = readManifest(folder)
  if (typeof license !== 'string') throw new Error(`${folder} does not declare its licence`)
  return { name, version, license, folder }
}

export function readManifest(folder: string) {
  return JSON.parse(readFileSync(join(ROOT, folder, 'package.json'), 'utf8'))
}

/** libsql has a native part, so it is not bundled. This is it with its JavaScript dependencies. */
export function libsqlPackages(): Package[] {
  const { dependencies } = readManifest('node_modules/libsql')
  return ['libsql', ...Object.keys(dependencies)].map((name) => readPackage(findInstalled(name)))
}

export function withLibsql(bundled: readonly Package[]): Package[] {
  return distinct([...bundled, ...libsqlPackages()])
}

/** libsql's native library for this machine. The images have glibc, not musl. */
export function libsqlBinary(): Package {
  const { optionalDependencies } = readManifest('node_modules/libsql')
  const target = `@libsql/${process.platform}-${process.arch}`
  const name = [target, `${target}-gnu`].find((one) => one in optionalDependencies)
  if (name === undefined) throw new Error(`libsql has no library for ${target}`)
  return readPackage(findInstalled(name))
}

function findInstalled(name: string): string {
  const nested = `node_modules/libsql/node_modules/${name}`
  return existsSync(join(ROOT, nested)) ? nested : `node_modules/${name}`
}
