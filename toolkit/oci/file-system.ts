/**
 * An image's root file system: its layers merged, with links and whiteouts (OCI image specification
 * 1.1, layer.md). Layers are read from the top, and only as far as needed.
 * @module
 */
import { posix } from 'node:path'
import { type Layer, type LayerEntry, LayerError } from './layer.ts'

/** The same limit as Linux's. */
const MAX_LINKS = 40
/** Kept at the first read of a layer; any other file costs a second one. */
const USUAL_FILES = ['/etc/passwd', '/etc/group']

/** Reads one layer: all its entries, with the content of only the `wanted` files. */
type LayerReader = (wanted: readonly string[]) => Promise<Layer>
type Found = { path: string; entry: LayerEntry; reader: LayerReader }
/** The layers, the top one first. `load` reads a layer when it is first needed. */
type Stack = { topDown: readonly LayerReader[]; load: (reader: LayerReader) => Promise<Layer> }

export type FileSystem = {
  /** Empty if there is no such file. */
  read(path: string): Promise<string>
  /** The directory's user id; 0 if there is no such directory. */
  ownerOf(path: string): Promise<number>
  /** Whether the directory has an entry that no later layer removes. */
  hasFilesIn(path: string): Promise<boolean>
  /** The targets of all symbolic links, by path. Reads every layer. */
  listLinks(): Promise<Record<string, string>>
}

/** @param readers - One for each layer, lowest first. */
export function openFileSystem(readers: readonly LayerReader[]): FileSystem {
  const cache = new Map<LayerReader, Layer>()
  const load = async (reader: LayerReader): Promise<Layer> => {
    const layer = cache.get(reader) ?? (await reader(USUAL_FILES))
    cache.set(reader, layer)
    return layer
  }
  const stack = { topDown: readers.toReversed(), load }

  return {
    read: (path) => readFile(stack, path),
    listLinks: () => listLinks(stack),
    ownerOf: (path) => ownerOf(stack, path),
    hasFilesIn: (path) => hasFilesIn(stack, path),
  }
}

async function readFile(stack: Stack, path: string): Promise<string> {
  const found = await lookUp(stack, await resolveSymlinks(stack, path))
  if (found?.entry.type !== 'file') return ''

  // The first read kept only the content of USUAL_FILES.
  const entry =
    'content' in found.entry ? found.entry : (await found.reader([found.path])).get(found.path)
  return (entry?.type === 'file' && entry.content) || ''
}

async function listLinks(stack: Stack): Promise<Record<string, string>> {
  const links: Record<string, string> = {}
  for (const reader of stack.topDown)
    for (const [path, { type }] of await stack.load(reader)) {
      // A hard link (`link`) may lead to a symbolic link, and a higher layer may replace either.
      if (type !== 'symlink' && type !== 'link') continue
      const entry = (await lookUp(stack, path))?.entry
      if (entry?.type === 'symlink') links[path] = entry.target
    }
  return links
}

async function ownerOf(stack: Stack, path: string): Promise<number> {
  const resolved = await resolveSymlinks(stack, path)
  for (const reader of stack.topDown) {
    const layer = await stack.load(reader)
    const entry = layer.get(resolved)
    if (entry !== undefined && entry.type !== 'directory') break
    // A directory that this layer only implies has no `uid`, and keeps the owner of a lower layer.
    if (entry?.uid !== undefined) return entry.uid
    if (hidesLower(layer, resolved)) break
  }
  return 0
}

async function hasFilesIn(stack: Stack, path: string): Promise<boolean> {
  const prefix = `${await resolveSymlinks(stack, path)}/`
  for (const reader of stack.topDown) {
    const layer = await stack.load(reader)
    for (const name of layer.keys()) {
      if (!name.startsWith(prefix)) continue
      const isWhiteout = posix.basename(name).startsWith('.wh.')
      if (!isWhiteout && (await lookUp(stack, name))) return true
    }
  }
  return false
}

/** Follows hard links, whose target is the file as it was in their own layer. */
async function lookUp(
  stack: Stack,
  path: string,
  firstLayer = 0,
  links = 0,
): Promise<Found | undefined> {
  if (links > MAX_LINKS) throw new LayerError(`${path} is a link that loops`)

  const { topDown, load } = stack
  for (const reader of topDown.slice(firstLayer)) {
    const layer = await load(reader)
    const entry = layer.get(path)
    if (entry?.type === 'link')
      return lookUp(stack, posix.resolve('/', entry.target), topDown.indexOf(reader), links + 1)
    if (entry !== undefined) return { path, entry, reader }
    if (hidesLower(layer, path)) break
  }
  return undefined
}

async function resolveSymlinks(stack: Stack, path: string): Promise<string> {
  const rest = path.split('/')
  let resolved = '/'
  let links = 0

  for (let name = rest.shift(); name !== undefined; name = rest.shift()) {
    const next = posix.resolve(resolved, name)
    const entry = (await lookUp(stack, next))?.entry
    if (entry?.type !== 'symlink') resolved = next
    else {
      if (++links > MAX_LINKS) throw new LayerError(`${path} is a link that loops`)
      if (entry.target.startsWith('/')) resolved = '/'
      rest.unshift(...entry.target.split('/'))
    }
  }
  return resolved
}

/** Whether the layer removes the path or a directory above it, or makes one opaque. */
function hidesLower(layer: Layer, path: string): boolean {
  if (path === '/') return false
  const { dir, base } = posix.parse(path)
  // `.wh.NAME` removes NAME, and `.wh..wh..opq` all that lower layers have in its directory.
  const isWhiteout = [`.wh.${base}`, '.wh..wh..opq'].some((name) =>
    layer.has(posix.join(dir, name)),
  )
  const parent = layer.get(dir)
  const isParentReplaced = parent !== undefined && parent.type !== 'directory'
  return isWhiteout || isParentReplaced || hidesLower(layer, dir)
}
