import { expect, onTestFinished, test, vi } from 'vitest'
import { bufferFailedWrites } from '../../../helper/https/folder.ts'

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
