/** An app id that only a server has named gets no CAA record: see live.test.ts. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { inspectApp, stateOf } from '../../../toolkit/inspect/inspect.ts'
import { parseEarlier } from '../../../toolkit/inspect/since.ts'
import * as open from '../../../toolkit/network/open.ts'
import { APP_ID } from '../../helper/kit.ts'
import { appOf, setOf } from './kit.ts'

beforeAll(() => {
  vi.spyOn(open, 'withNetworkChain').mockResolvedValue('no chain')
})
afterAll(() => void vi.restoreAllMocks())

test.each([
  [true, undefined, true],
  [true, APP_ID, false],
  [false, undefined, false],
])(
  '--since a report with isAppClaimed %s, and --app %s, gives isAppClaimed %s',
  async (isAppClaimed, app, expected) => {
    const state = stateOf(appOf([]), setOf())
    const saved = JSON.stringify({ version: 1, app: APP_ID, isAppClaimed, chainId: 1, state })
    const network = { config: { chain: { chainId: 1 } } }
    const input = { network, app, earlier: parseEarlier(saved, ''), now: () => new Date(0) }
    const report = await inspectApp(Object({ ...input, replacedRoots: [] }))
    expect(report.isAppClaimed).toBe(expected)
  },
)
