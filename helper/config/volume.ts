/** The `[volume]` table of eigenx.toml, which `release prepare` writes for a claim. @module */
import * as z from 'zod'

export const MAX_VOLUME_MOUNTS = 64
const MAX_MOUNT_PATH = 1024
/** 2^32 - 1 tells chown(2) to leave the owner unchanged. */
const MAX_OWNER_ID = 0xfffffffe

const MAX_NAME_BYTES = 255

const ownerId = z.int().min(0).max(MAX_OWNER_ID)

const mount = z.strictObject({
  container: z.int().min(0).max(0xffff),
  path: z
    .string()
    .max(MAX_MOUNT_PATH)
    .refine(isMountPath, 'expected an absolute path below /, without . or .. or a final /'),
  read_only: z.boolean().default(false),
  sub_path: z
    .string()
    .max(MAX_MOUNT_PATH)
    .refine(isSubPath, 'expected a relative path without . or .. or a final /')
    .optional(),
  uid: ownerId.optional(),
})

export const VolumeSchema = z.strictObject({
  name: z
    .string()
    .regex(/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/, 'expected the name of a Kubernetes volume'),
  uid: ownerId.default(0),
  gid: ownerId.default(0),
  create: z.boolean().default(true),
  server: z
    .string()
    .regex(/^[a-z0-9]([-a-z0-9]{0,50}[a-z0-9])?$/, 'expected the name of a StatefulSet')
    .optional(),
  per_replica: z.boolean().optional(),
  mounts: z
    .array(mount)
    .min(1)
    .max(MAX_VOLUME_MOUNTS)
    .refine(
      (mounts) => new Set(mounts.map((m) => `${m.container} ${m.path}`)).size === mounts.length,
      'lists one path of a container twice',
    ),
})

export type VolumeConfig = {
  /** Part of the key's derivation: under another name the disk does not open. */
  name: string
  /** The owner of the volume's top folder, set when the disk is formatted. */
  uid: number
  gid: number
  /** Whether a blank disk may be formatted. */
  create: boolean
  /** A peer pod's disk server. With `perReplica`, each replica has the server of its own number. */
  server?: { name: string; perReplica: boolean }
  mounts: readonly VolumeMount[]
}

export type VolumeMount = {
  /** The number in that container's VISIBLE_CDI_DEVICES. */
  container: number
  path: string
  readOnly: boolean
  /** A folder inside the top folder, which the container gets in its place. */
  subPath?: string
  /** The owner of that folder, if it has to be created. */
  uid?: number
}

export function readVolume(volume: z.output<typeof VolumeSchema>): VolumeConfig {
  const { mounts, server, per_replica = false, ...table } = volume
  return {
    ...table,
    ...(server !== undefined && { server: { name: server, perReplica: per_replica } }),
    mounts: mounts.map(({ container, path, read_only, sub_path, uid }) => ({
      container,
      path,
      readOnly: read_only,
      ...(sub_path !== undefined && { subPath: sub_path }),
      ...(uid !== undefined && { uid }),
    })),
  }
}

function isSubPath(path: string): boolean {
  const fits = (step: string): boolean => Buffer.byteLength(step) <= MAX_NAME_BYTES
  return isMountPath(`/${path}`) && path.split('/').every(fits)
}

function isMountPath(path: string): boolean {
  const [root, ...steps] = path.split('/')
  const isName = (step: string): boolean => !['', '.', '..'].includes(step)
  return root === '' && steps.length > 0 && steps.every(isName) && !/\p{Cc}/u.test(path)
}
