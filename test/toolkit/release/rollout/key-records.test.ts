/** Since when a release with these secrets can have existed. */
import { afterEach, expect, test, vi } from 'vitest'
import * as appReleases from '../../../../sdk/chain/app-releases.ts'
import { PREVIOUS_RELEASE } from '../../../../sdk/chain/previous-release.ts'
import { compareReleases } from '../../../../toolkit/release/deploy/key-records.ts'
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
