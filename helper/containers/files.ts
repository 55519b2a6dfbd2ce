/**
 * Pinned and sealed files. The guard reads each file of the host once, verifies those bytes, and
 * mounts its own copy, so the host's later writes and extra files never reach the container.
 *
 * The copies are not in the container's bundle, which kata-agent empties after a failed request for
 * the same id. A restart replaces each copy, so they do not accumulate.
 * @module
 */
import { createHash } from 'node:crypto'
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import {
  MAX_PINNED_FILE_BYTES,
  type PinnedMount,
  pathInContainer,
} from '../../policy/guard-table.ts'
import { requireSecret, type Secrets } from './marked.ts'
import type { OciSpec } from './messages.ts'
import { Refusal } from './refusal.ts'
import { HOST_FILES } from './sealed.ts'

type Mounts = OciSpec['mounts']

export type PinOptions = {
  /** For the copies of this container alone. */
  folder: string
  secrets: Secrets
  hostFiles?: string | undefined
}

/** @returns The mounts, with the guard's copy as the source of each pinned mount. @throws Refusal */
export function pinMounts(
  mounts: Mounts,
  pins: readonly PinnedMount[],
  { folder, secrets, hostFiles = HOST_FILES }: PinOptions,
): Mounts {
  const copies = new Map<string, string>()
  for (const [index, pin] of pins.entries()) {
    const mount = mounts.find(({ destination }) => destination === pin.destination)
    if (!mount?.source.startsWith(hostFiles) || !mount.options.includes('ro'))
      throw new Refusal('it has no read-only volume at', [pin.destination])
    const copy = join(folder, String(index))
    writeCopy(copy, mount.source, pin, secrets)
    copies.set(pin.destination, copy)
  }
  const pinned = mounts.map((one) => ({
    ...one,
    source: copies.get(one.destination) ?? one.source,
  }))
  for (const [destination, copy] of copies) addMountPoints(copy, destination, pinned)
  return pinned
}

function writeCopy(copy: string, source: string, pin: PinnedMount, secrets: Secrets): void {
  if (pin.files.length === 0) makeFolder(copy)
  for (const file of pin.files) {
    const content =
      'secret' in file
        ? requireSecret(secrets, file.secret)
        : readVerified(join(source, file.path), file.sha256)
    if (content === undefined)
      throw new Refusal('the host did not supply the released file', [pathInContainer(pin, file)])
    const [draft, path] = [`${copy}.${process.pid}`, join(copy, file.path)]
    makeFolder(dirname(path))
    writeFileSync(draft, content, { mode: 0o600 })
    if (pin.group !== 0) chownSync(draft, -1, pin.group)
    chmodSync(draft, file.mode)
    renameSync(draft, path)
  }
}

/** @returns `undefined` unless the path leads to a regular file with this hash. */
function readVerified(path: string, sha256: string): Buffer | undefined {
  if (!existsSync(path)) return undefined
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  try {
    const stats = fstatSync(fd)
    if (!stats.isFile() || stats.size > MAX_PINNED_FILE_BYTES) return undefined
    const bytes = Buffer.alloc(stats.size)
    readSync(fd, bytes)
    return createHash('sha256').update(bytes).digest('hex') === sha256 ? bytes : undefined
  } finally {
    closeSync(fd)
  }
}

/** kata-agent cannot create the mount point of another volume inside a read-only copy. */
function addMountPoints(copy: string, folder: string, mounts: Mounts): void {
  for (const { destination, source } of mounts) {
    if (!destination.startsWith(`${folder}/`)) continue
    const point = join(copy, join('/', destination.slice(folder.length)))
    if (existsSync(point)) continue
    const isFile = statSync(source, { throwIfNoEntry: false })?.isFile() === true
    makeFolder(isFile ? dirname(point) : point)
    if (isFile) writeFileSync(point, '')
  }
}

/** Every user of the container may enter the folder, whatever the agent's umask is. */
function makeFolder(path: string): void {
  const umask = process.umask(0o022)
  mkdirSync(path, { recursive: true })
  process.umask(umask)
}
