/**
 * Writes an initrd archive. It is not compressed, because zlib's output differs between builds of Node.js.
 * Source: Linux, `Documentation/driver-api/early-userspace/buffer-format.rst`.
 * @module
 */
import { padded } from './disk.ts'

const MODE = { folder: 0o040755, program: 0o100755, data: 0o100644 }

/** @param files - By absolute path, in the order of unpacking. ELF files and scripts become executable. */
export function encodeCpio(files: ReadonlyMap<string, Buffer>): Buffer[] {
  const entries = new Map<string, { mode: number; content?: Buffer }>()
  for (const [path, content] of files) {
    for (const { index } of path.matchAll(/(?!^)\//g))
      entries.set(path.slice(1, index), { mode: MODE.folder })
    const isProgram = /^(?:#!|.ELF)/.test(content.toString('latin1', 0, 4))
    entries.set(path.slice(1), { mode: isProgram ? MODE.program : MODE.data, content })
  }
  entries.set('TRAILER!!!', { mode: 0 })
  return [...entries].flatMap(([name, { mode, content = Buffer.alloc(0) }], inode) => {
    const fields = [inode, mode, 0, 0, 1, 0, content.length, 0, 0, 0, 0, name.length + 1, 0]
    const header = `070701${fields.map((field) => field.toString(16).padStart(8, '0')).join('')}`
    return [...padded([Buffer.from(`${header}${name}\0`)], 4), ...padded([content], 4)]
  })
}
