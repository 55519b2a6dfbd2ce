/**
 * A host that has an account in the app mixes the blocks of a volume and of its clone. ext4 is the
 * kernel's, on a loop device; `disk-image.ts` stands in for dm-crypt and dm-integrity. Needs root.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readEnvironment } from '../../../sdk/environment.ts'
import { storageWith } from '../../sdk/storage/kit.ts'
import { decryptBlocks, FIXTURE, locateBlock, readFixtureDisk, writeBlock } from './disk-image.ts'

const [BLOCK, TAG] = [4096, 48]
const KEY = Buffer.from(FIXTURE.volumeKey, 'hex')
const canMount = process.getuid?.() === 0 && existsSync('/dev/loop-control')
let folder = ''

const tagOf = (disk: Buffer, block: number) => {
  const { tag } = locateBlock(disk, block)
  return disk.subarray(tag, tag + TAG)
}

/** Runs a command of the app in its volume. Only this function uses the volume's key. */
function inPod(disk: Buffer, command: string, input: Buffer | string = '') {
  const before = decryptBlocks(disk, KEY).map((plain, block) => {
    if (!plain && tagOf(disk, block).some(Boolean)) throw new Error(`block ${block} is refused`)
    return plain ?? Buffer.alloc(BLOCK)
  })
  writeFileSync(join(folder, 'device'), Buffer.concat(before))
  writeFileSync(join(folder, 'input'), input)
  const script = `mount -o loop,noinit_itable device mount; (cd mount/data; ${command}) <input; umount mount`
  const options = { cwd: folder, maxBuffer: disk.length }
  const output = execFileSync('unshare', ['-m', 'sh', '-ec', script], options)
  const [after, next] = [readFileSync(join(folder, 'device')), Buffer.from(disk)]
  const written = [...before.keys()].filter((block) => {
    const plain = after.subarray(block * BLOCK, (block + 1) * BLOCK)
    if (before[block]?.equals(plain)) return false
    writeBlock(next, KEY, block, plain)
    return true
  })
  return { disk: next, written, output }
}

/** The app stores `content`. The host fills a clone with uploads of `forgery`, and swaps blocks. */
function mix(content: Buffer | string, forgery: Buffer | string) {
  const early = inPod(readFixtureDisk(), 'touch file upload')
  const real = inPod(early.disk, 'cat > file', content)
  const upload = Buffer.alloc(early.disk.length, Buffer.concat([Buffer.from(forgery)], BLOCK))
  const clone = inPod(early.disk, 'cat > upload 2>/dev/null || true', upload)
  // The host sees which blocks are written. Only a file's content fills long runs.
  const filled = new Set(clone.written.filter((block) => !early.written.includes(block)))
  const isInRun = (block: number) =>
    [1, -1].some((way) => [...Array(32).keys()].every((step) => filled.has(block + way * step)))
  const copy = (from: Buffer, to: Buffer) => {
    const mixed = Buffer.from(to)
    for (const block of real.written.filter(isInRun)) {
      const { data, tag } = locateBlock(from, block)
      from.copy(mixed, data, data, data + BLOCK)
      from.copy(mixed, tag, tag, tag + TAG)
    }
    return mixed
  }
  return {
    disk: real.disk,
    hostDownloads: inPod(copy(real.disk, clone.disk), 'cat upload').output,
    appReads: inPod(copy(clone.disk, real.disk), 'cat file').output,
  }
}

describe.skipIf(!canMount && !readEnvironment('CI'))('a host that mixes blocks', () => {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'mixing-'))
    mkdirSync(join(folder, 'mount'))
  })
  afterAll(() => rmSync(folder, { recursive: true }))

  test('reads and replaces a plain file, which the disk alone does not reveal', () => {
    const { disk, hostDownloads, appReads } = mix('admin = owner', 'admin = thief')
    expect(disk.includes('admin = owner')).toBe(false)
    expect(hostDownloads.includes('admin = owner')).toBe(true)
    expect(`${appReads}`).toBe('admin = thief')
  })

  test('neither reads a value of the SDK’s storage, nor replaces it with another name’s', async () => {
    const storage = await storageWith(0)
    const value = await buffer(storage.encrypt('users/1', 'admin = owner'))
    const own = await buffer(storage.encrypt('users/2', 'admin = thief'))
    const { hostDownloads, appReads } = mix(value, own)
    expect(hostDownloads.includes(value)).toBe(true)
    expect(hostDownloads.includes('admin = owner')).toBe(false)
    expect(appReads).toEqual(own)
    const refusal = { code: 'CIPHERTEXT_INVALID' }
    await expect(text(storage.decrypt('users/1', Readable.from([appReads])))).rejects.toMatchObject(
      refusal,
    )
    await expect(text(storage.decrypt('users/2', Readable.from([value])))).rejects.toMatchObject(
      refusal,
    )
  })

  test('replaces a value of the SDK’s storage with an older or a clone’s value of the same name', async () => {
    const storage = await storageWith(0)
    const seal = (value: string) => buffer(storage.encrypt('balance', value))
    const { appReads } = mix(await seal('000'), await seal('100'))
    expect(await text(storage.decrypt('balance', Readable.from([appReads])))).toBe('100')
  })
})
