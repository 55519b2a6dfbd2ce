/**
 * The fields of policy_data that the assessment takes into account. The schemas are strict: a release
 * with any other field is `unknown`. Pure.
 * @module
 */
import * as z from 'zod'
import { EIGENX_POLICY_FORMAT, ENV_PATTERNS, STAGES } from '../../policy/read/eigenx-data.ts'
import type { Line } from './labels.ts'

/** These limits bound the work that one release can cause. */
export const MAX_POLICY_DATA = 256 * 1024
const MAX_MOUNTS = 256
const MAX_PATH = 512

const path = z
  .string()
  .max(MAX_PATH)
  .refine((text) => text.startsWith('/') && !text.split('/').includes('..'))
const texts = z.array(z.string())
const shapes = z.record(z.string(), z.string()).default({})

const Mount = z.strictObject({
  destination: path,
  kind: z.enum(['scratch', 'persistent', 'files', 'file', 'image_volume']),
  read_only: z.boolean(),
  volume: z.string().optional(),
  medium: z.literal('Memory').optional(),
})

export const Container = z.strictObject({
  name: z.string(),
  stage: z.enum(STAGES).default('main'),
  image: z.string(),
  // The policy's reader refuses these two unless they agree with `image`.
  qualified_image: z.string().optional(),
  image_digest: z.string(),
  args: texts,
  env: texts,
  open_env: texts.default([]),
  env_shapes: shapes,
  boot_values: shapes,
  // No process sees these values.
  overridden_env: texts.optional(),
  exec: z.array(texts).default([]),
  cwd: path,
  user: z.strictObject({ uid: z.int(), gid: z.int(), additional_gids: z.array(z.int()) }),
  capabilities: texts,
  no_new_privileges: z.boolean(),
  readonly_root: z.boolean(),
  mounts: z.array(Mount).max(MAX_MOUNTS),
})
export type Container = z.infer<typeof Container> & {
  /** What the container guard adds: see `guarded.ts`. */
  guarded?: {
    /** The pinned files with their contents, and where the wallet goes. All need a review. */
    lines: readonly Line[]
    /** Sealed and undisclosed files, whose contents only the owner knows. */
    hiddenFiles: readonly string[]
    /** A file is pinned in the way of the HTTPS sidecar's program, whatever its hash is. */
    mayHaveSidecar?: boolean
    /** The variables and the files into which the guard fills secrets. */
    filledVariables?: readonly string[]
    filledFiles?: readonly string[]
    /** The placeholders in or beside a host. */
    hostPlaceholders?: readonly string[]
  }
}

export const PolicyData = z.strictObject({
  format: z.literal(EIGENX_POLICY_FORMAT),
  containers: z.array(Container),
  env_patterns: z.array(z.enum(ENV_PATTERNS)),
  sysctls: z.record(z.string(), z.string()).default({}),
  request_defaults: z.strictObject({ ReadStreamRequest: z.boolean() }),
  // The policy's reader reports when these two give the host a way in.
  shared_scratch: z.boolean(),
  image_swap: z.literal(true).optional(),
})
export type PolicyData = z.infer<typeof PolicyData>

export const BoundedPolicyData = z
  .unknown()
  .refine((json) => JSON.stringify(json).length <= MAX_POLICY_DATA)
  .pipe(PolicyData)
