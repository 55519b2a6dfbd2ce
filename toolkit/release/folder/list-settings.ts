/**
 * What the developer chose for a release, as a fingerprint of each setting. Nothing that an image
 * supplies is listed, so a new image changes exactly one entry. Pure.
 * @module
 */
import { parse as parseToml } from 'smol-toml'
import { parseImageReference } from '../../../policy/image.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import { differences } from '../../chain/changes.ts'
import { fingerprint } from '../../chain/release-info.ts'
import { PrepareTable, type SourceOptions } from '../../settings/prepare-options.ts'
import type { Settings } from './base.ts'

type Entry = readonly [name: string, value: unknown]

export type Choices = {
  manifest: Manifest
  /** Image as written -> image with its digest. */
  resolved: ReadonlyMap<string, string>
  /** The files of the initdata, such as eigenx.toml. */
  files: Readonly<Record<string, string>>
  /** The pins and public variables of eigenx.release.toml. */
  env: Readonly<Record<string, string>>
  options: SourceOptions
}

/** These only locate the inputs of a release. */
const LOCATORS = ['aa', 'cdh', 'image_config', 'resolve_tags', 'workload']

export function listSettings({ manifest, resolved, files, env, options }: Choices): Settings {
  const { containers: _, initContainers: _init, volumes = [], ...spec } = manifest.pod
  const { 'eigenx.toml': config = '', ...otherFiles } = files
  const entries: Entry[] = [
    ['workload', `${manifest.kind}/${manifest.name}`],
    ...allContainers(manifest.pod).flatMap(({ name, image, env: variables = [], ...fields }) => [
      [`${name}.image`, withoutTag(resolved.get(image) ?? image)] as const,
      ...variables.map((one): Entry => [`${name}.env.${one.name}`, one]),
      ...below(`${name}.`, fields),
    ]),
    ...below('pod ', spec),
    ...volumes.map((one): Entry => [`volume ${one.name}`, one]),
    ...[...manifest.configMaps, ...manifest.binaryData].flatMap(([name, data]) =>
      below(`ConfigMap ${name}/`, data),
    ),
    ...below('eigenx.toml ', parseToml(config)).flatMap(([name, value]) =>
      isTable(value) ? below(`${name}.`, value) : [[name, value] as const],
    ),
    ...below('file ', otherFiles),
    ...below('public ', env),
    ...listOptions(options),
  ]
  return toSettings(entries)
}

/** The settings in which the command's options differ from those of eigenx.release.toml. */
export const listOverridden = (options: SourceOptions, stored: SourceOptions): string[] =>
  differences(toSettings(listOptions(stored)), toSettings(listOptions(options))).map(
    ({ name }) => name,
  )

const listOptions = (options: SourceOptions): Entry[] =>
  Object.entries(options).flatMap(([flag, value]): Entry[] => {
    const key = flag.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
    return key in PrepareTable.shape && !LOCATORS.includes(key) ? [[`option ${key}`, value]] : []
  })

const toSettings = (entries: readonly Entry[]): Settings =>
  Object.fromEntries(
    entries.flatMap(([name, value]) => (value === undefined ? [] : [[name, fingerprintOf(value)]])),
  )

const fingerprintOf = (value: unknown): string =>
  fingerprint(JSON.stringify(value, sortKeys)).slice(0, 8)

/** Whether the option of `[prepare]` has this value. */
export const hasOption = (settings: Settings | undefined, key: string, value: unknown): boolean =>
  settings?.[`option ${key}`] === fingerprintOf(value)

/** The setting of a container that runs this image. */
export const imageSetting = (image: string): string => fingerprintOf(withoutTag(image) ?? null)

function withoutTag(image: string): unknown {
  const { domain, path, digest } = parseImageReference(image) ?? {}
  return digest && [domain, path, digest]
}

const below = (prefix: string, table: object): Entry[] =>
  Object.entries(table).map(([key, value]) => [prefix + key, value])

const isTable = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** A formatter may reorder the keys of a manifest. */
const sortKeys = (_: string, value: unknown): unknown =>
  isTable(value)
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value
