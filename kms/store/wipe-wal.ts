/**
 * Overwrites the frames of SQLite's write-ahead log (WAL). Frames are old copies of pages, so they
 * hold records that the database has erased. Truncating or deleting the WAL would leave those
 * records in the file system's free blocks.
 *
 * Only SQLite writes to the files, with a checkpoint and a transaction that is rolled back. So a
 * crash at any step loses no commit. The format: https://sqlite.org/fileformat.html#walformat
 * @module
 */
import { type FileHandle, open } from 'node:fs/promises'
import type { Connection } from './libsql-connection.ts'
import { column } from './sql.ts'

const WAL_HEADER_BYTES = 32
const FRAME_HEADER_BYTES = 24
/** A page of a long value begins with the number of the next page. */
const NEXT_PAGE_BYTES = 4
/** More than the pages of the filler that stay in the cache, and never reach the WAL. */
const SPARE_PAGES = 16
const FRAMES_PER_READ = 128
/** SQLite's default: 2,000 KiB. */
const CACHE_SIZE = -2000

/** @returns The wipe. Nothing else may use the connection while it runs. */
export async function prepareWalWipe(connection: Connection): Promise<() => Promise<void>> {
  // Not the configured path, because SQLite follows symlinks.
  const walPath = `${column(await readPragma(connection, 'database_list'), 'file')}-wal`
  const pageBytes = Number(column(await readPragma(connection, 'page_size'), 'page_size'))

  return async () => {
    const wal = await open(walPath, 'r+')
    try {
      await restartWal(connection)
      const usedFrames = await countUsedFrames(wal, pageBytes)
      if (usedFrames > 0) await spillFiller(connection, (usedFrames + SPARE_PAGES) * pageBytes)
    } finally {
      // SQLite does not sync a rolled-back transaction. Also after a failure: a filler that met a
      // full disk has overwritten the whole file.
      await wal.datasync().finally(() => wal.close())
    }
  }
}

/** Moves all commits into the database file. The next transaction then begins at the first frame. */
async function restartWal(connection: Connection): Promise<void> {
  const result = await readPragma(connection, 'wal_checkpoint(RESTART)')
  if (column(result, 'busy') !== 0) throw new Error('the checkpoint is incomplete')
}

/**
 * Counts up to the last frame that is not an earlier filler's. SQLite's own count omits the frames
 * from before its last checkpoint, and a filler of the file's length would make the file grow.
 */
async function countUsedFrames(wal: FileHandle, pageBytes: number): Promise<number> {
  const frameBytes = FRAME_HEADER_BYTES + pageBytes
  const frames = Math.ceil(((await wal.stat()).size - WAL_HEADER_BYTES) / frameBytes)
  const blank = Buffer.alloc(pageBytes - NEXT_PAGE_BYTES)
  const chunk = Buffer.alloc(FRAMES_PER_READ * frameBytes)

  for (let end = frames; end > 0; end -= FRAMES_PER_READ) {
    const first = Math.max(0, end - FRAMES_PER_READ)
    const position = WAL_HEADER_BYTES + first * frameBytes
    const { bytesRead } = await wal.read(chunk, 0, chunk.length, position)

    for (let count = end; count > first; count--) {
      const frameEnd = (count - first) * frameBytes
      const isBlank =
        frameEnd <= bytesRead && blank.compare(chunk, frameEnd - blank.length, frameEnd) === 0
      if (!isBlank) return count
    }
  }
  return 0
}

/** With a tiny cache, SQLite writes a transaction's pages to the WAL before any commit. */
async function spillFiller(connection: Connection, bytes: number): Promise<void> {
  try {
    await connection.exec(`PRAGMA cache_size = 1; BEGIN IMMEDIATE;
      INSERT INTO lists (list, bytes) VALUES ('', zeroblob(${bytes}))`)
  } finally {
    // The rollback fails if SQLite has already rolled back, as after an I/O error.
    await connection.exec('ROLLBACK').catch(() => undefined)
    await connection.exec(`PRAGMA cache_size = ${CACHE_SIZE}`)
  }
}

async function readPragma(connection: Connection, pragma: string): Promise<unknown> {
  const [row] = await (await connection.prepare(`PRAGMA ${pragma}`)).all([])
  return row
}
