/**
 * A fixture archive: a folder as Brotli-compressed JSON, from relative path to Latin-1 content.
 * @module
 */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib'

/** Replaces the folder's absolute path in TOML and JSON files. */
const FOLDER = '@FOLDER@'
const hasPaths = (name: string): boolean => /\.(toml|json)$/.test(name)

export function pack(folder: string, include: (name: string) => boolean): Uint8Array {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => include(name) && statSync(join(folder, name)).isFile())
    .sort()
    .map((name) => {
      const content = readFileSync(join(folder, name), 'latin1')
      return [name, hasPaths(name) ? content.replaceAll(folder, FOLDER) : content]
    })
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 }
  return brotliCompressSync(JSON.stringify(Object.fromEntries(files)), { params })
}

export function unpack(archive: Uint8Array, folder: string): void {
  const files: Record<string, string> = JSON.parse(brotliDecompressSync(archive).toString())
  for (const [name, content] of Object.entries(files)) {
    const path = join(folder, name)
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    const placed = hasPaths(name) ? content.replaceAll(FOLDER, folder) : content
    writeFileSync(path, placed, { encoding: 'latin1', mode: 0o600 })
  }
}

/** JSON that keeps bytes and big integers. */
export function serialize(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key, part: unknown) {
    const raw = this[key]
    if (raw instanceof Uint8Array) return { $bytes: Buffer.from(raw).toString('hex') }
    return typeof raw === 'bigint' ? { $bigint: String(raw) } : part
  })
}

export function deserialize<T>(text: string): T {
  return JSON.parse(text, (_key, part) => {
    if (part?.$bytes !== undefined) return new Uint8Array(Buffer.from(part.$bytes, 'hex'))
    return part?.$bigint === undefined ? part : BigInt(part.$bigint)
  })
}
