import { hash } from 'node:crypto'
import {
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { bufferFailedWrites, openFolder } from '../../../helper/https/folder.ts'

test('the newest entry is served while the volume is full, and stored once it has room', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const volume = new Map([['a', 'old']])
  const full = vi.spyOn(volume, 'set').mockImplementation(() => {
    throw new Error('ENOSPC')
  })
  const lines: string[] = []
  const store = bufferFailedWrites(volume, (line) => lines.push(line))
  for (const value of ['newer', 'newest']) await store.set('a', value)
  await vi.advanceTimersByTimeAsync(600_000)
  expect([await store.get('a'), volume.get('a')]).toEqual(['newest', 'old'])
  full.mockRestore()
  await vi.advanceTimersByTimeAsync(60_000)
  expect(volume.get('a')).toBe('newest')
  expect(lines).toEqual([expect.stringContaining('ENOSPC'), 'The volume can be written again.'])
})

test('the store follows no forged link, and reads at most 1 MiB', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'certificates-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [other, entry] = [join(folder, 'other'), join(folder, hash('sha256', 'a'))]
  writeFileSync(other, 'kept')
  for (const link of [entry, `${entry}.new`]) symlinkSync(other, link)
  const store = openFolder(folder)
  expect(await store.get('a')).toBeUndefined()
  await store.set('a', 'entry')
  expect([await store.get('a'), readFileSync(other, 'utf8')]).toEqual(['entry', 'kept'])
  truncateSync(entry, 2 ** 22)
  expect((await store.get('a'))?.length).toBe(2 ** 20)
})
