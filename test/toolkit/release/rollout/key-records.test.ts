/** Which releases have this pod's secrets, and since when they can have existed. */
import { afterEach, expect, test, vi } from 'vitest'
import { PIN_KEYS } from '../../../../policy/judge/release.ts'
import * as appReleases from '../../../../sdk/chain/app-releases.ts'
import { PREVIOUS_RELEASE } from '../../../../sdk/chain/previous-release.ts'
import { eventMissing } from '../../../../sdk/chain/release.ts'
import * as predecessors from '../../../../toolkit/release/publish/predecessors.ts'
import { compareReleases } from '../../../../toolkit/release/rollout/key-records.ts'
import { fakeChain } from '../chain-kit.ts'
import { deployFiles } from '../deploy-kit.ts'
import { draft } from '../teammates-kit.ts'

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

test('if the providers have pruned the earlier releases, the newest secret dates the release', async () => {
  const chain = fakeChain()
  const setAt = new Date('2027-06-01')
  await deployFiles(
    { ...draft(), '.env': 'TOKEN=new\n' },
    { envFile: '.env' },
    { now: () => setAt },
  )
  const sent = chain.current ?? expect.unreachable()
  const block = { number: 7n, timestamp: setAt.getTime() / 1000 + 600 }
  const current = { ...sent, block, publicEnv: { ...sent.publicEnv, [PREVIOUS_RELEASE]: '6' } }
  vi.mocked(appReleases.readAppReleases).mockResolvedValue(Object({ current, latest: block }))
  const { releasedAt } = await compareReleases(Object({}), Object(sent), new Date('2028-01-01'))
  expect(releasedAt).toBe(setAt.getTime() - 2000)
})

test('an unreadable current release does not make every receipt another release’s', async () => {
  const unavailable = eventMissing('0x')
  vi.spyOn(appReleases, 'readAppReleases').mockResolvedValue(Object({ unavailable }))
  await expect(compareReleases(Object({}), Object({}), new Date())).rejects.toBe(unavailable)
})

test('a receipt for the same initdata with other secrets does not count', async () => {
  const chain = fakeChain()
  const files = draft()
  const publish = async (value: string, number: bigint) => {
    files['.env'] = `TOKEN=${value}\n`
    await deployFiles(files, { envFile: '.env' })
    return { ...(chain.current ?? expect.unreachable()), block: { number, timestamp: 0 } }
  }
  const [old, current] = [await publish('old', 6n), await publish('new', 7n)]
  expect(old.publicEnv[PIN_KEYS.initdata]).toBe(current.publicEnv[PIN_KEYS.initdata])
  const latest = current.block
  vi.mocked(appReleases.readAppReleases).mockResolvedValue(Object({ current, latest }))
  vi.mocked(predecessors.readPredecessors).mockResolvedValue([Object(old)])
  const { isSameRelease } = await compareReleases(Object({}), Object(current), new Date())
  expect(Object.fromEntries(isSameRelease)).toEqual({ 6: false, 7: true })
})
