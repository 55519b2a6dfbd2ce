/**
 * Pinned and sealed files. The guard reads each file of the host once, verifies those bytes, and
 * mounts its own copy, so the host's later writes and extra files never reach the container.
 *
 * The copies are not in the container's bundle, which kata-agent empties after a failed request for
 * the same id. A restart reuses the verified copy, because the host may have the next release's file by then.
 * For a file with placeholders, that copy is the template, which lies outside the mounted folder.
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
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import {
  type FilledText,
  MAX_PINNED_FILE_BYTES,
  type PinnedMount,
  pathInContainer,
} from '../../policy/guard-table.ts'
import { formatHosts, HOSTS_FILE } from '../../policy/hosts.ts'
import { fillText } from './fill.ts'
import { requireSecret, type Secrets } from './marked.ts'
import type { OciSpec } from './messages.ts'
import { Refusal } from './refusal.ts'
import { HOST_FILES } from './sealed.ts'

type Mounts = OciSpec['mounts']

/** The agent applies options in order, so the host could undo `ro` with a later `rw`. */
export const bind = (source: string, access: 'ro' | 'rw') => ({
  type: 'bind',
  source,
  options: ['rbind', 'rprivate', access],
})

export type PinOptions = {
  /** For the copies of this container alone. */
  folder: string
  secrets: Secrets
  /** The pinned files that have placeholders. */
  filled?: readonly Extract<FilledText, { file: string }>[]
  hostFiles?: string | undefined
}

/** @returns The mounts, with the guard's copy as the source of each pinned mount. @throws Refusal */
export function pinMounts(
  mounts: Mounts,
  pins: readonly PinnedMount[],
  options: PinOptions,
): Mounts {
  const { folder, hostFiles = HOST_FILES } = options
  const copies = new Map<string, string>()
  for (const [index, pin] of pins.entries()) {
    const mount = mounts.find(({ destination }) => destination === pin.destination)
    if (!mount?.source.startsWith(hostFiles))
      throw new Refusal('it has no volume of the host at', [pin.destination])
    const copy = join(folder, String(index))
    writeCopy(copy, mount.source, pin, options)
    copies.set(pin.destination, copy)
  }
  for (const [destination, copy] of copies) addMountPoints(copy, destination, mounts)
  return mounts.map((mount) => {
    const copy = copies.get(mount.destination)
    return copy === undefined ? mount : { ...mount, ...bind(copy, 'ro') }
  })
}

/**
 * Replaces the host's /etc/hosts, which the host may also omit. The new mount is the last, so that
 * none covers it. As in Kubernetes, the container may edit the file unless its root is read-only.
 */
export function pinHosts(
  { mounts, root }: Pick<OciSpec, 'mounts' | 'root'>,
  aliases: readonly string[],
  { folder, hostFiles = HOST_FILES }: Omit<PinOptions, 'secrets'>,
): Mounts {
  const source = mounts.find(({ destination }) => destination === HOSTS_FILE)?.source
  const ofHost = source?.startsWith(hostFiles) ? readRegular(source) : undefined
  const copy = join(folder, 'hosts')
  writeFile(copy, '', formatHosts(aliases, String(ofHost ?? '')), 0o644, 0)
  return [
    ...mounts.filter(({ destination }) => destination !== HOSTS_FILE),
    { destination: HOSTS_FILE, ...bind(copy, root.readonly === true ? 'ro' : 'rw') },
  ]
}

function writeCopy(copy: string, source: string, pin: PinnedMount, options: PinOptions): void {
  const { secrets, filled = [] } = options
  if (pin.files.length === 0) makeFolder(copy)
  for (const file of pin.files) {
    const write = (content: string | Buffer): void =>
      writeFile(copy, file.path, content, file.mode, pin.group)
    if ('secret' in file) {
      write(requireSecret(secrets, file.secret))
      continue
    }
    const path = pathInContainer(pin, file)
    const entry = filled.find((one) => one.file === path)
    const kept = entry === undefined ? copy : `${copy}-templates`
    const content =
      readVerified(join(kept, file.path), file.sha256) ??
      readVerified(join(source, file.path), file.sha256)
    if (content === undefined)
      throw new Refusal('the host did not supply the released file', [path])
    if (entry === undefined) {
      write(content)
      continue
    }
    writeFile(kept, file.path, content, 0o600, 0)
    // Latin-1 keeps every byte, and a value that fits is ASCII.
    write(Buffer.from(fillText(content.toString('latin1'), entry, secrets), 'latin1'))
  }
}

function writeFile(
  copy: string,
  name: string,
  content: string | Buffer,
  mode: number,
  group: number,
): void {
  const [draft, path] = [`${copy}.${process.pid}`, join(copy, name)]
  makeFolder(dirname(path))
  writeFileSync(draft, content, { mode: 0o600 })
  if (group !== 0) chownSync(draft, -1, group)
  chmodSync(draft, mode)
  renameSync(draft, path)
}

function readVerified(path: string, sha256: string): Buffer | undefined {
  const bytes = readRegular(path)
  return bytes && createHash('sha256').update(bytes).digest('hex') === sha256 ? bytes : undefined
}

/** @returns `undefined` unless the path leads to a regular file within the size limit. */
function readRegular(path: string): Buffer | undefined {
  if (!existsSync(path)) return undefined
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  try {
    const stats = fstatSync(fd)
    if (!stats.isFile() || stats.size > MAX_PINNED_FILE_BYTES) return undefined
    const bytes = Buffer.alloc(stats.size)
    readSync(fd, bytes)
    return bytes
  } finally {
    closeSync(fd)
  }
}

/** kata-agent cannot create the mount point of another volume inside a read-only copy. */
function addMountPoints(copy: string, folder: string, mounts: Mounts): void {
  for (const { destination } of mounts) {
    if (!destination.startsWith(`${folder}/`)) continue
    const point = join(copy, join('/', destination.slice(folder.length)))
    if (!existsSync(point)) makeFolder(point)
  }
}

/** Every user of the container may enter the folder, whatever the agent's umask is. */
function makeFolder(path: string): void {
  const umask = process.umask(0o022)
  mkdirSync(path, { recursive: true })
  process.umask(umask)
}
