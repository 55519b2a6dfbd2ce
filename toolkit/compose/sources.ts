/**
 * The files that a conversion reads, and the origins of its secrets. Both have ids that are the same
 * in every checkout, and that hold no value of `.env`. Pure.
 * @module
 */
import { posix } from 'node:path'
import { interpolate } from './interpolation.ts'

/**
 * `id` is the path from the Compose file's folder, in Compose's syntax: `conf/app.ini` or `${STAGE}.env`.
 *
 * | Kind | Meaning |
 * |---|---|
 * | `public` | A pinned file, or the Compose file |
 * | `private` | An `env_file` or a sealed file |
 * | `absent` | A private file that may be missing, and was |
 * | `folder` | A folder whose files are pinned or sealed |
 * | `data` | A folder of the volume |
 * | `empty` | A read-only folder of the volume, until it has files to pin |
 */
export type Source = {
  id: string
  kind: 'public' | 'private' | 'absent' | 'folder' | 'data' | 'empty'
  /** Of a public file only. */
  fingerprint?: string | undefined
  /** Of an `env_file`. */
  variables?: string[] | undefined
  isRaw?: boolean | undefined
}

export const DOTENV = '.env'
/** Marks the override file of `sim run`, and so every file into which Compose has merged it. */
export const SIMULATOR_KEY = 'x-eigenx-simulator'

export const toId = (path: string): string => path.replaceAll('$', '$$$$')
export const childId = (folder: string, name: string): string =>
  folder === '.' ? toId(name) : `${folder}/${toId(name)}`
export const isBelow = (id: string, folder: string): boolean =>
  folder === '.' ? !/^(?:\.\.?(?:\/|$)|\$\{)/.test(id) : id.startsWith(`${folder}/`)

/** @returns `undefined` if the path has a variable whose value is unknown. */
export function pathOfId(
  folder: string,
  id: string,
  variables: ReadonlyMap<string, string>,
): string | undefined {
  let isKnown = true
  const fail = (): void => {
    isKnown = false
  }
  const path = interpolate(id, {
    get: (name) => {
      const text = variables.get(name)
      return text === undefined ? undefined : { text, isEmpty: text === '' }
    },
    onUnset: fail,
    onFault: fail,
  })
  return isKnown ? posix.resolve(folder, path) : undefined
}

/** Without `-f`, Compose also merges these files from the Compose file's folder. */
export function listOverrideFiles(file: string): string[] {
  const [, base] = /^((?:docker-)?compose)\.ya?ml$/.exec(posix.basename(file)) ?? []
  return base ? [`${base}.override.yaml`, `${base}.override.yml`] : []
}

/** git keeps no empty folder, so projects put such a file into one. */
export const hasFiles = (names: readonly string[]): boolean =>
  names.some((name) => !/^\.(?:git)?(?:keep|ignore)$/.test(name))

export const fileOrigin = (id: string): string => `file ${id}`
export const variableOrigin = (name: string, file: string = DOTENV): string =>
  `variable ${name} of ${file}`
/** A text of the Compose file that is sealed whole. */
export const textOrigin = (place: string): string => `text ${place}`
export const isTextOrigin = (origin: string): boolean => origin.startsWith(textOrigin(''))

/** @returns The name in `.env`, if the origin is a variable of that file. */
export const dotenvNameOf = (origin: string): string | undefined =>
  /^variable (\S+) of \.env$/.exec(origin)?.[1]
