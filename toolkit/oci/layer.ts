/** Lists an image layer: a tar archive, plain or compressed with gzip or zstd. @module */
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { posix } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { Decompress } from 'fzstd'
import tar from 'tar-stream'

const MAX_ENTRIES = 2_000_000
const MAX_UID = 2 ** 32 - 2
const MAX_FILE_BYTES = 4 * 1024 * 1024
/** Four bytes of zstd can expand to 128 KiB, so this bounds the output of one step to 32 MiB. */
const ZSTD_STEP_BYTES = 1024
/** What the zstd program decodes by default. The decoder moves the whole window for each block. */
const MAX_ZSTD_WINDOW_BYTES = 128 * 1024 * 1024
/** A data frame, or a skippable one as in zstd:chunked. */
const ZSTD_MAGIC = /^(?:28b52ffd|5.2a4d18)/
const ZSTD_FAULT = 'a zstd layer is damaged or has too large a window; compress it without --long'

export type LayerEntry =
  /** A directory that is only implied has no `uid`, and keeps the owner of a lower layer. */
  | { type: 'directory'; uid?: number }
  | { type: 'symlink' | 'link'; target: string }
  | { type: 'file'; content?: string }

/** By absolute path, with the directories that are only implied. */
export type Layer = ReadonlyMap<string, LayerEntry>

export type LayerScan = {
  entries: Layer
  /** The first path that has a PAX record without a value, which newer guests refuse (guest-components, issue 1737). */
  emptyPaxPath: string | undefined
}

export class LayerError extends Error {
  override readonly name = 'LayerError'
}

/**
 * @param wanted - Paths of the files whose content is kept.
 * @param diffId - Digest of the tar archive, from the image's configuration.
 * @throws LayerError
 */
export async function scanLayer(
  file: string,
  wanted: readonly string[],
  diffId?: string,
): Promise<LayerScan> {
  // Media types can be wrong, so the content decides.
  const magic = (await buffer(createReadStream(file, { end: 3 }))).toString('hex')
  const [source, archive] = [createReadStream(file), tar.extract({ allowUnknownFormat: true })]
  const feeding = magic.startsWith('1f8b')
    ? pipeline(source, createGunzip(), archive)
    : ZSTD_MAGIC.test(magic)
      ? pipeline(source, (chunks) => decompressZstd(chunks, diffId), archive)
      : pipeline(source, archive)
  const [listed, fed] = await Promise.allSettled([list(archive, wanted), feeding])
  if (listed.status === 'fulfilled' && fed.status === 'fulfilled') return listed.value
  for (const result of [listed, fed])
    if (result.status === 'rejected' && result.reason instanceof LayerError) throw result.reason
  throw new LayerError('a layer is not a tar archive, plain or compressed with gzip or zstd')
}

async function list(archive: tar.Extract, wanted: readonly string[]): Promise<LayerScan> {
  const entries = new Map<string, LayerEntry>([['/', { type: 'directory' }]])
  let emptyPaxPath: string | undefined
  for await (const entry of archive) {
    const { name, type, linkname, size = 0 } = entry.header
    const path = posix.resolve('/', name)
    if (Object.values(paxOf(entry.header)).includes('')) emptyPaxPath ??= path
    if (type === 'directory') entries.set(path, { type, uid: readOwner(entry.header) })
    else if (type === 'symlink' || type === 'link')
      entries.set(path, { type, target: linkname ?? '' })
    else if (!wanted.includes(path)) entries.set(path, { type: 'file' })
    else if (size <= MAX_FILE_BYTES) entries.set(path, { type: 'file', content: await text(entry) })
    else throw new LayerError(`${path} has more than ${MAX_FILE_BYTES} bytes`)
    entry.resume()
    for (let up = posix.dirname(path); !entries.has(up); up = posix.dirname(up))
      entries.set(up, { type: 'directory' })
    if (entries.size > MAX_ENTRIES)
      throw new LayerError(`a layer has more than ${MAX_ENTRIES} files`)
  }
  return { entries, emptyPaxPath }
}

const paxOf = (header: tar.Headers): Record<string, string> => Object(header).pax ?? {}

/** An id above 2,097,151 is in a PAX record. One that Linux cannot have counts as root. */
function readOwner(header: tar.Headers): number {
  const uid = Number(paxOf(header).uid ?? header.uid)
  return Number.isInteger(uid) && uid >= 0 && uid <= MAX_UID ? uid : 0
}

/**
 * Node 20 has no zstd. The library skips checksums and may misread distances above 32 MiB, so the
 * result is compared with the digest.
 */
async function* decompressZstd(
  source: AsyncIterable<Uint8Array>,
  diffId: string | undefined,
): AsyncGenerator<Buffer> {
  const blocks: Buffer[] = []
  const hash = createHash('sha256')
  const decoder = new Decompress((block) => {
    if (Object(decoder).s?.e > MAX_ZSTD_WINDOW_BYTES) throw new LayerError(ZSTD_FAULT)
    hash.update(block)
    if (block.length > 0) blocks.push(Buffer.from(block))
  })
  for await (const chunk of source)
    for (let at = 0; at < chunk.length; at += ZSTD_STEP_BYTES) {
      decoder.push(chunk.subarray(at, at + ZSTD_STEP_BYTES))
      yield* blocks.splice(0)
    }
  decoder.push(new Uint8Array(), true)
  if (diffId?.startsWith('sha256:') && diffId !== `sha256:${hash.digest('hex')}`)
    throw new LayerError(ZSTD_FAULT)
  yield* blocks
}
