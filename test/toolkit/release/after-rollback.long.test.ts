/** What the next `deploy` needs after `release rollback`. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { sendSteps } from '../../../toolkit/chain/send.ts'
import { MergeBase } from '../../../toolkit/release/folder/base.ts'
import type { CancelChoice } from '../../../toolkit/release/publish/ownership.ts'
import { cancelPending, rollBack } from '../../../toolkit/release/publish/publish.ts'
import * as rollback from '../../../toolkit/release/publish/rollback.ts'
import { releaseSteps } from '../../../toolkit/release/publish/transactions.ts'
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

async function back(files: Files, to: Release, flags = {}): Promise<void> {
  vi.spyOn(rollback, 'chooseRollback').mockResolvedValue(to)
  expect((await rollBack(ioOf(files), 'release', { ...OFFLINE, ...flags })).status).toBe('final')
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

/** A job has deployed a bad setting, and `own` has rolled that back. */
async function rollBackJob() {
  const main = await released()
  const first = chain.current as Release
  const good = await publish({ ...main }, image(1), at(1))
  const own = edited(main, 'info', 'bad')
  const bad = await publish({ ...own }, image(2), at(2))
  await back(own, good)
  const redeploy = async () => (await deployFiles({ ...own }, image(3), at(2))).flags
  return { main, own, first, good, bad, redeploy }
}

async function cancel(files: Files, state: object, choice: CancelChoice): Promise<void> {
  const timelock = { version: 2, pending: { state: 'waiting' } }
  const releases = Object({ status: 'STARTED', timelock, ...state })
  vi.mocked(readAppReleases).mockResolvedValueOnce(releases)
  expect((await cancelPending(ioOf(files), 'release', choice)).status).toBe('cancelled')
}

test('a bad setting still needs the flag after a later upgrade was cancelled', async () => {
  const { main, own, good, redeploy } = await rollBackJob()
  const pending = await publish({ ...main }, image(4), at(3))
  chain.current = good
  await cancel(own, { current: good, pending }, {})
  expect(await redeploy()).toEqual(STALE)
})

test('cancelling a transfer does not withdraw a pending rollback', async () => {
  const { own, good, bad } = await rollBackJob()
  const before = own['release/sources.json']
  await cancel(own, { current: bad, pending: good }, { transfer: true })
  expect(own['release/sources.json']).toEqual(before)
})

test('a bad setting still needs the flag after a second rollback was not sent', async () => {
  const { own, first, redeploy } = await rollBackJob()
  for (const attempt of ['first', 'second']) {
    vi.mocked(releaseSteps).mockRejectedValueOnce(new Error(attempt))
    await expect(back(own, first)).rejects.toThrow(attempt)
    expect(await redeploy()).toEqual(STALE)
  }
})

test('a rollback of a secret does not expose a teammate’s setting to an old withdrawal', async () => {
  const main: Files = { ...draft(), '.env': 'TOKEN=a\n' }
  const first = await publish(main, { envFile: '.env' })
  const own = { ...main }
  await publish(own, image(1))
  await back(own, first)
  const other = edited(main, 'info', 'warn')
  const good = await publish(other)
  await publish({ ...other, '.env': 'TOKEN=b\n' }, { envFile: '.env' })
  await back(own, good, { allowStale: true, replaceSecrets: true })
  own['pod.yaml'] = main['pod.yaml'] ?? ''
  expect((await deployFiles(edited(own, 'info', 'debug'))).flags).toEqual(STALE)
})

test('a bad setting still needs the flag after a rollback past a pending release was not sent', async () => {
  const { main, own, first, good, redeploy } = await rollBackJob()
  const pending = await publish({ ...main }, image(4), at(3))
  chain.current = good
  const releases = Object({
    status: 'STARTED',
    current: good,
    pending,
    creator: `0x${'07'.repeat(20)}`,
  })
  vi.mocked(readAppReleases).mockResolvedValueOnce(releases)
  vi.mocked(releaseSteps).mockRejectedValueOnce(new Error('no gas'))
  await expect(back(own, first)).rejects.toThrow('no gas')
  expect(await redeploy()).toEqual(STALE)
})

const DISCLOSED = `disclose = true\n${STRICT}`

/** Publishes with `before`, and then hands a release with `after` to a Safe, which executes it. */
async function propose(before: string, after: string): Promise<Files> {
  const main: Files = { ...draft(before), '.env': 'TOKEN=a\n' }
  await publish(main, { envFile: '.env' })
  const own = { ...edited(main, 'info', 'debug'), 'eigenx.release.toml': after }
  vi.mocked(sendSteps).mockResolvedValueOnce({ status: 'unsigned', batch: {} })
  expect((await deployFiles(own, { allowUnverifiable: true })).flags).toEqual([])
  return own
}

test.each([DISCLOSED, STRICT])(
  'a proposal does not undo a teammate’s end of disclosure: %j',
  async (before) => {
    const own = await propose(before, DISCLOSED)
    const other: Files = { ...own, 'eigenx.release.toml': STRICT, '.env': 'TOKEN=b\n' }
    await publish(other, { envFile: '.env', allowUnverifiable: true })
    const secrets = Object.entries(other).filter(([name]) => /secrets.jwe|encryptedEnv/.test(name))
    const pulled = { ...own, ...Object.fromEntries(secrets) }
    expect((await deployFiles(pulled, image(2))).flags).toEqual(STALE)
  },
)

test('a folder is not stale because its own disclosure was not sent', async () => {
  const own = { ...(await propose(STRICT, STRICT)), 'eigenx.release.toml': DISCLOSED }
  vi.mocked(releaseSteps).mockResolvedValueOnce([])
  vi.mocked(sendSteps).mockResolvedValueOnce({ status: 'unsigned', batch: {} })
  expect((await deployFiles(own)).status).toBe('unsigned')
  expect((await deployFiles(own)).flags).toEqual([])
})

test('a folder is not stale because its own proposal ended disclosure', async () => {
  const own = await propose(DISCLOSED, STRICT)
  await publish({ ...own, 'eigenx.release.toml': DISCLOSED }, image(2))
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
  expect(MergeBase.parse(stored).withdrawn).toEqual([withdrawn])
})
