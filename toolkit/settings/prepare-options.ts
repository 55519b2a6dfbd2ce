/**
 * The options of a release: `[prepare]` in eigenx.release.toml, and the flags that override it.
 * Pure.
 * @module
 */
import { dirname, isAbsolute, join, relative } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import * as z from 'zod'
import { makeFinding } from '../../policy/findings.ts'
import { parseImageReference } from '../../policy/image.ts'
import type { Finding } from '../../policy/types.ts'
import { splitRecipients } from '../../sdk/node/age-recipient.ts'

export type ImageOptions = {
  /** `image=file` pairs. */
  imageConfig?: readonly string[]
  workload?: string
  /** Resolves a tag to its digest at the registry, instead of refusing the tag. */
  resolveTags?: boolean
  /** Image of the helper sidecar. */
  withHelper?: string
}

export type SourceOptions = ImageOptions & {
  runtimeClass?: string
  aa?: string
  cdh?: string
  appContainer?: string
  allowLogs?: boolean
  logsTo?: readonly string[]
  requireGuard?: boolean
  guardedStart?: boolean
  declaredPortsOnly?: boolean
  helperAccess?: readonly string[]
  allowExecProbes?: boolean
  allowImageSwap?: boolean
  volumeCreate?: boolean
  convertVolumes?: boolean
  diskServerImage?: string
  https?: string
  httpsPort?: number
  httpsImage?: string
  acmeDirectory?: string
  pinHosts?: boolean
  stripComments?: boolean
}

const Text = z.string().min(1)
const File = Text.refine((path) => path !== '-', 'expected a file, not standard input')
const listOf = (item: z.ZodType<string>): z.ZodType<string[]> =>
  z.preprocess((value) => [value].flat(), z.array(item))
const PinnedImage = Text.refine(
  (image) => parseImageReference(image)?.digest !== undefined,
  'expected an image with its digest, name@sha256:…',
)

/** A name for which a CA can issue a certificate by HTTP-01: no wildcard, and no IP address. */
export const isHttpsDomain = (name: string): boolean =>
  name.length <= 253 &&
  /\.[a-z][^.]*$/.test(name) &&
  name.split('.').every((label) => /^(?!-)[a-z0-9-]{1,63}(?<!-)$/.test(label))

/** The flags of `release prepare` in snake case, and the settings that have no flag. */
export const PrepareTable = z
  .strictObject({
    aa: File,
    cdh: File,
    image_config: listOf(z.string().regex(/^[^=]+=(?!-$)./, 'expected "IMAGE=FILE"')),
    app_container: Text,
    workload: Text,
    runtime_class: z
      .string()
      .regex(/^[a-z0-9][a-z0-9.-]{0,252}$/, 'expected the name of a Kubernetes RuntimeClass'),
    resolve_tags: z.boolean(),
    allow_exec_probes: z.boolean(),
    allow_image_swap: z.boolean(),
    allow_logs: z.boolean(),
    logs_to: listOf(Text),
    require_guard: z.boolean(),
    guarded_start: z.boolean(),
    declared_ports_only: z.boolean(),
    helper_access: listOf(Text),
    convert_volumes: z.boolean(),
    volume_create: z.boolean(),
    disk_server_image: PinnedImage,
    https: z
      .string()
      .refine(isHttpsDomain, 'expected a domain in lower case, such as app.example.com'),
    https_port: z.int().min(1).max(65_535),
    https_image: PinnedImage,
    acme_directory: z.url({ protocol: /^https$/, error: 'expected an https:// URL' }),
    with_helper: Text,
    pin_hosts: z.boolean(),
    strip_comments: z.boolean(),
    /** The vCPU counts of the pinned measurements. */
    vcpus: z.array(z.int().min(1)).min(1),
  })
  .partial()
export type PrepareTable = z.infer<typeof PrepareTable>

const KEYS = PrepareTable.keyof().options.filter((key) => key !== 'vcpus')
type Key = (typeof KEYS)[number]

const optionOf = (key: Key): keyof SourceOptions =>
  key.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()) as keyof SourceOptions

/** @param path - Of the file, to which the table's paths are relative. */
export function withSettings<T extends SourceOptions>(
  flags: T,
  table: PrepareTable,
  path: string,
): T {
  const stored = storedOptions(table, path)
  // These two exclude each other, so either flag replaces both keys.
  if ((flags.allowLogs ?? flags.logsTo) !== undefined) {
    delete stored.allowLogs
    delete stored.logsTo
  }
  const imageConfig = [...(stored.imageConfig ?? []), ...(flags.imageConfig ?? [])]
  return { ...stored, ...flags, imageConfig }
}

/** Explains how to save flags in the file, so that other checkouts get them too. */
export function checkUnsavedFlags(
  flags: SourceOptions,
  table: PrepareTable,
  path: string,
): Finding[] {
  const fromFile = (file: string): string => relative(dirname(path), file)
  const stored = storedOptions(table, path)
  const lines = KEYS.flatMap((key) => {
    const [given, kept] = [flags, stored].map((options) =>
      mapPaths(key, options[optionOf(key)], fromFile),
    )
    const isKept =
      key === 'image_config'
        ? itemsOf(given).every((pair) => itemsOf(kept).includes(pair))
        : key === 'logs_to'
          ? isDeepStrictEqual(recipientsOf(given), recipientsOf(kept))
          : given === kept
    return given === undefined || isKept ? [] : `${key} = ${JSON.stringify(given)}`
  })
  if (lines.length === 0) return []
  const message = `Without these flags, a checkout or CI job may prepare another release. To keep them, write under [prepare] in ${path}: ${lines.join(' and ')}`
  return [makeFinding('info', 'OPTIONS_NOT_SAVED', `${path}#prepare`, message)]
}

function storedOptions(table: PrepareTable, path: string): SourceOptions {
  const locate = (file: string): string => (isAbsolute(file) ? file : join(dirname(path), file))
  const present = KEYS.filter((key) => table[key] !== undefined)
  return Object.fromEntries(
    present.map((key) => [optionOf(key), mapPaths(key, table[key], locate)]),
  )
}

function mapPaths(key: Key, value: unknown, map: (file: string) => string): unknown {
  if (value === undefined) return undefined
  if (key === 'aa' || key === 'cdh') return map(String(value))
  if (key !== 'image_config') return value
  return itemsOf(value).map((pair) => pair.replace(/=(.*)/s, (_, file: string) => `=${map(file)}`))
}

const itemsOf = (value: unknown): string[] => [value ?? []].flat().map(String)

const recipientsOf = (value: unknown): Set<string> =>
  new Set(itemsOf(value).flatMap(splitRecipients))
