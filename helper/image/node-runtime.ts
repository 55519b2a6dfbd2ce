/**
 * Whether a Node.js binary can run in an image, decided without running it. Source: ld.so(8).
 * @module
 */
import { posix } from 'node:path'
import { type Elf, parseElf } from './elf.ts'
import { findSystemd } from './layout.ts'
import type { Rootfs } from './rootfs.ts'

export const NODE_PATH = '/usr/local/bin/node'
const LIBRARY_FOLDERS = ['/lib64', '/usr/lib64', '/lib', '/usr/lib']
/** Start of `process.release.sourceUrl`. */
const RELEASE_URL = '/download/release/v'

export function findNode(root: Rootfs): string | undefined {
  return [NODE_PATH, '/usr/bin/node'].find((path) => root.has(path))
}

/**
 * @param path - Where the binary is, or will be, in the image.
 * @returns Why it cannot run there, or `undefined` if it is not an ELF file, such as a wrapper script.
 */
export function inspectNode(root: Rootfs, path: string, binary: Buffer): string[] | undefined {
  const node = parseElf(binary)
  if (node === undefined) return undefined
  const systemd = findSystemd(root)
  const guest = parseElf((systemd && root.bytes(systemd)) || new Uint8Array())
  if (guest !== undefined && guest.machine !== node.machine)
    return ['Node.js is built for a different CPU architecture than the image']

  const problems = checkVersion(binary)
  if (node.interpreter !== undefined && !root.has(node.interpreter))
    problems.push(`Node.js needs the loader ${node.interpreter}, which the image lacks`)
  const loaded = new Map<string, Elf>([[path, node]])
  for (const [from, elf] of loaded)
    for (const [name, versions] of elf.libraries) {
      // The loader is in memory before any search.
      if (name === posix.basename(node.interpreter ?? '')) continue
      const own = elf.searchPath.map((at) => at.replace(/\$\{?ORIGIN\}?/, posix.dirname(from)))
      const library = findLibrary(root, name, own, node.machine)
      if (library === undefined) {
        problems.push(`Node.js needs ${name}, which the image lacks`)
        continue
      }
      const missing = versions.filter((version) => !library.bytes.includes(`${version}\0`))
      if (missing.length > 0)
        problems.push(`Node.js needs a newer ${name}, with ${missing.join(', ')}`)
      // Distributions ship Node.js as a small launcher and this library.
      if (name.startsWith('libnode.')) problems.push(...checkVersion(library.bytes))
      loaded.set(library.path, library.elf)
    }
  return [...new Set(problems)]
}

function checkVersion(binary: Buffer): string[] {
  const at = binary.indexOf(RELEASE_URL)
  const found = at < 0 ? null : /v(\d+)\.(\d+)\./.exec(binary.toString('latin1', at, at + 32))
  if (found === null) return []
  const [major, minor] = [Number(found[1]), Number(found[2])]
  if (major > 20 || (major === 20 && minor >= 19)) return []
  return [`Node.js ${major}.${minor} is older than 20.19`]
}

type Library = { path: string; bytes: Buffer; elf: Elf }

function findLibrary(
  root: Rootfs,
  name: string,
  searchPath: readonly string[],
  machine: number,
): Library | undefined {
  // The loader reads the cache, not ld.so.conf: other folders count only after ldconfig has run.
  const cached = (root.text('/etc/ld.so.cache') ?? '').split('\0')
  const multiarch = LIBRARY_FOLDERS.flatMap((folder) =>
    root.list(folder).flatMap((entry) => (entry.includes('-linux-') ? `${folder}/${entry}` : [])),
  )
  for (const path of [
    ...searchPath.map((folder) => posix.join(folder, name)),
    ...cached.filter((entry) => entry.endsWith(`/${name}`)),
    ...[...multiarch, ...LIBRARY_FOLDERS].map((folder) => posix.join(folder, name)),
  ]) {
    const bytes = root.bytes(path)
    const elf = bytes && parseElf(bytes)
    if (bytes && elf?.machine === machine) return { path: root.resolve(path), bytes, elf }
  }
  return undefined
}
