/**
 * Whether a Node.js binary can run in an image, decided without running it.
 * @module
 */
import { inspectProgram } from './libraries.ts'
import type { Rootfs } from './rootfs.ts'

export const NODE_PATH = '/usr/local/bin/node'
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
  // Distributions ship Node.js as a small launcher and this library.
  const checkLibrary = (name: string, bytes: Buffer): string[] =>
    name.startsWith('libnode.') ? checkVersion(bytes) : []
  const problems = inspectProgram(root, { name: 'Node.js', path, binary, checkLibrary })
  return problems && [...checkVersion(binary), ...problems]
}

function checkVersion(binary: Buffer): string[] {
  const at = binary.indexOf(RELEASE_URL)
  const found = at < 0 ? null : /v(\d+)\.(\d+)\./.exec(binary.toString('latin1', at, at + 32))
  if (found === null) return []
  const [major, minor] = [Number(found[1]), Number(found[2])]
  if (major > 20 || (major === 20 && minor >= 19)) return []
  return [`Node.js ${major}.${minor} is older than 20.19`]
}
