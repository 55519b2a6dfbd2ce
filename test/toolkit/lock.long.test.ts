import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import lockfile from 'proper-lockfile'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { withLock } from '../../toolkit/lock.ts'

let folder: string
let path: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lock-'))
  path = join(folder, 'a')
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(folder, { recursive: true })
})

/** Another command's lock. Each attempt to take it costs ten seconds. */
function holdElsewhere(mtimeAt: (seconds: number) => number) {
  const clock = { seconds: 0 }
  const touch = () => utimesSync(`${path}.lock`, 0, mtimeAt(clock.seconds))
  mkdirSync(`${path}.lock`)
  touch()
  const { lock } = lockfile
  vi.spyOn(performance, 'now').mockImplementation(() => 1000 * clock.seconds)
  vi.spyOn(lockfile, 'lock').mockImplementation((...args) => {
    clock.seconds += 10
    if (readdirSync(folder).length > 0) touch()
    return lock(...args)
  })
  return clock
}

const SKEWS = [
  ['an hour behind', Math.floor(Date.now() / 1000) - 3600],
  ['an hour ahead', Math.floor(Date.now() / 1000) + 3600],
] as const

it('runs concurrent writers one after the other, and leaves no lock behind', async () => {
  let count = 0
  const increment = async (): Promise<void> => {
    count = await sleep(5, count + 1)
  }
  await Promise.all([1, 2, 3].map(() => withLock(path, increment)))
  expect([count, readdirSync(folder)]).toEqual([3, []])
})

it.each(SKEWS)('respects a live lock on a file system whose clock is %s', async (_, start) => {
  holdElsewhere((seconds) => start + seconds)
  const work = vi.fn(async () => undefined)
  await expect(withLock(path, work)).rejects.toThrow('another command holds it')
  expect(work).not.toHaveBeenCalled()
  expect(readdirSync(folder)).toEqual(['a.lock'])
})

it.each(SKEWS)('breaks the lock of a killed command where the clock is %s', async (_, start) => {
  const clock = holdElsewhere(() => start)
  expect(await withLock(path, async () => clock.seconds)).toBeGreaterThan(30)
  expect(readdirSync(folder)).toEqual([])
})

it('names the cause when the lock cannot be created', async () => {
  await expect(withLock(join(path, 'b'), async () => undefined)).rejects.toThrow(
    /cannot take .*b\.lock: no such file/,
  )
})
