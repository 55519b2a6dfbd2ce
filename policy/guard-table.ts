/**
 * `[container_guard.containers.NAME]` in eigenx.toml: the variables and files that the container
 * guard gives a marked container. In unpinned initdata the host writes this table, so the table
 * names no image and no path of the guest.
 * @module
 */
import * as z from 'zod'
import { GUARD_TABLE } from './container-guard.ts'
import { readHelperConfig } from './judge/helper-config.ts'
import type { Initdata } from './types.ts'

/** Kubernetes allows a whole ConfigMap this size. */
export const MAX_PINNED_FILE_BYTES = 1024 * 1024
const MAX_FILES = 256
const MAX_MOUNTS = 256
const MAX_VARIABLES = 1024
const MAX_PATH = 512

const isInsideFolder = (path: string): boolean =>
  !path.includes('\0') && path.split('/').every((step) => !['', '.', '..'].includes(step))

const secret = z.string().regex(/^\w{1,128}$/)
const file = {
  /** Relative to the mount. Empty if the mount is this one file. */
  path: z
    .string()
    .max(MAX_PATH)
    .refine((path) => path === '' || isInsideFolder(path), 'expected a path inside the volume'),
  mode: z.int().min(0).max(0o777),
}

const PinnedFile = z.union([
  z.strictObject({ ...file, sha256: z.string().regex(/^[0-9a-f]{64}$/) }),
  z.strictObject({ ...file, secret }),
])
export type PinnedFile = z.infer<typeof PinnedFile>

function areDistinct(files: readonly PinnedFile[]): boolean {
  const paths = new Set(files.map(({ path }) => path))
  return paths.size === files.length && (!paths.has('') || paths.size === 1)
}

const PinnedMount = z.strictObject({
  /** The mount's path in the container. */
  destination: z.string().startsWith('/').max(MAX_PATH),
  /** The files' group: the pod's fsGroup, or 0. Their owner is root. */
  group: z.int().min(0).max(0x7fff_ffff),
  files: z.array(PinnedFile).max(MAX_FILES).refine(areDistinct, 'expected distinct paths'),
})
export type PinnedMount = z.infer<typeof PinnedMount>

/** The helper never serves these to the CDH, and the guard fills them into no text. */
export const isMnemonicName = (name: string): boolean => /^MNEMONIC(?:_\d+)?$/.test(name)

const variable = z.string().regex(/^[\w.-]{1,256}$/)
const secrets = z
  .array(secret.refine((name) => !isMnemonicName(name), 'expected no mnemonic'))
  .min(1)
  .max(MAX_VARIABLES)

/** A variable, or a pinned file by its path in the container, with the secrets that it names. */
const FilledText = z.union([
  z.strictObject({ variable, secrets }),
  z.strictObject({ file: z.string().max(2 * MAX_PATH + 1), secrets }),
])
export type FilledText = z.infer<typeof FilledText>

export const GuardedContainer = z.strictObject({
  variables: z
    .array(z.strictObject({ name: variable, secret }))
    .max(MAX_VARIABLES)
    .default([]),
  mounts: z
    .array(PinnedMount)
    .max(MAX_MOUNTS)
    .refine(
      (mounts) => new Set(mounts.map(({ destination }) => destination)).size === mounts.length,
      'expected distinct destinations',
    )
    .default([]),
  /** Absent unless used, because guests before 0.8.0 refuse a table with this field. */
  filled: z.array(FilledText).max(MAX_VARIABLES).optional(),
})
export type GuardedContainer = z.infer<typeof GuardedContainer>

export const GuardedContainers = z.record(
  z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/),
  GuardedContainer,
)

/** The table's entries by container name. */
export type GuardTable = ReadonlyMap<string, GuardedContainer>

/** @returns `undefined` for a pod without guarded start, and no entry if the table is malformed. */
export function readGuardTable(data: Initdata['data']): GuardTable | undefined {
  const { containers } = Object(readHelperConfig(data)[GUARD_TABLE])
  if (containers === undefined) return undefined
  // `validate` stops at the first error. `safeParse` would describe each of 100,000.
  if (!z.validate(GuardedContainers, containers)) return new Map()
  return new Map(Object.entries(GuardedContainers.parse(containers)))
}

/** The names of the secrets that a container gets, as variables, as files, or inside them. */
export function listSecretsOf({ variables, mounts, filled = [] }: GuardedContainer): string[] {
  const uses = [...variables, ...mounts.flatMap(({ files }) => files)]
  const whole = uses.flatMap((use) => ('secret' in use ? use.secret : []))
  return [...new Set([...whole, ...filled.flatMap(({ secrets }) => secrets)])]
}

export const listFilledVariables = ({
  filled = [],
}: GuardedContainer): Extract<FilledText, { variable: string }>[] =>
  filled.filter((entry) => 'variable' in entry)

export const listFilledFiles = ({
  filled = [],
}: GuardedContainer): Extract<FilledText, { file: string }>[] =>
  filled.filter((entry) => 'file' in entry)

/** The file's path in the container. */
export const pathInContainer = (
  { destination }: Pick<PinnedMount, 'destination'>,
  { path }: Pick<PinnedFile, 'path'>,
): string => (path === '' ? destination : `${destination}/${path}`)
