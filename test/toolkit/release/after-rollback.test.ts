/** What the next `deploy` needs after `release rollback`. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { Release } from '../../../sdk/chain/types.ts'
import { Base } from '../../../toolkit/release/folder/base.ts'
import { rollBack } from '../../../toolkit/release/publish/publish.ts'
import * as rollback from '../../../toolkit/release/publish/rollback.ts'
import { type FakeChain, fakeChain } from './chain-kit.ts'
import { deployFiles } from './deploy-kit.ts'
import type { Files } from './kit.ts'
import {
  at,
  draft,
  edited,
  image,
  ioOf,
  OFFLINE,
  released,
  STALE,
  STRICT,
} from './teammates-kit.ts'

let chain: FakeChain
beforeEach(() => {
  chain = fakeChain()
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

async function publish(...args: Parameters<typeof deployFiles>): Promise<Release> {
  const { flags, starts } = await deployFiles(...args)
  expect([flags, starts]).toEqual([[], 1])
  return chain.current as Release
}

async function back(files: Files, to: Release): Promise<void> {
  vi.spyOn(rollback, 'chooseRollback').mockResolvedValue(to)
  expect((await rollBack(ioOf(files), 'release', OFFLINE)).status).toBe('final')
}

test('a job’s bad setting needs the flag, also after a repeated and a second rollback', async () => {
  const main = await released()
  const first = chain.current as Release
  const second = await publish({ ...main }, image(1), at(1))
  await publish(edited(main, 'info', 'bad'), image(2), at(2))
  const own = edited(main, 'info', 'bad')
  for (const release of [second, second, first]) {
    await back(own, release)
    expect((await deployFiles({ ...own }, image(3), at(2))).flags).toEqual(STALE)
  }
  await publish(edited(own, 'bad', 'fixed'), image(3), at(3))
})

test('a rollback across the folder’s own release withdraws that release too', async () => {
  const own = await released()
  const first = chain.current as Release
  Object.assign(own, edited(own, 'info', 'bad'))
  await publish(own)
  await publish(edited(own, 'bad', 'worse'))
  await back(own, first)
  expect((await deployFiles({ ...own }, image(1))).flags).toEqual(STALE)
  await publish(edited(own, 'bad', 'fixed'))
})

test.each(['', STRICT])('the job’s good image stays protected: %j', async (settings) => {
  const main = await released(draft(settings))
  const good = await publish({ ...main }, image(1), at(1))
  await publish({ ...main }, image(2), at(2))
  await back(main, good)
  expect((await deployFiles(edited(main, 'info', 'debug'), {}, at(2))).flags).toEqual(STALE)
})

test('a teammate’s setting that the rollback kept stays protected', async () => {
  const own = await released()
  const other = edited(own, 'info', 'warn')
  const good = await publish(other)
  await publish(other, image(2))
  await back(own, good)
  expect((await deployFiles(edited(own, 'info', 'debug'))).flags).toEqual(STALE)
})

test('a job with every commit is not stale, although its base was withdrawn', async () => {
  const main = await released()
  const good = chain.current as Release
  const committed = edited(main, 'info', 'debug')
  await publish(committed)
  await back(committed, good)
  for (const [commit, level] of ['info', 'warn', 'debug'].entries())
    await publish(edited(committed, 'debug', level), image(commit + 1), at(commit + 1))
})

test('a base with the settings of one withdrawn release opens', () => {
  const withdrawn = { 'app.image': '01234567' }
  const stored = { app: '', recordKey: '0'.repeat(64), withdrawn }
  expect(Base.parse(stored).withdrawn).toEqual([withdrawn])
})
