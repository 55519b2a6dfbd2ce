/** Replaces the chain and the operators for `publishFolder`. The caller restores mocks and variables. @module */
import { vi } from 'vitest'
import * as appReleases from '../../../sdk/chain/app-releases.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import * as forecast from '../../../toolkit/assessment/forecast.ts'
import * as masterKey from '../../../toolkit/chain/master-key.ts'
import * as send from '../../../toolkit/chain/send.ts'
import * as features from '../../../toolkit/network/operator-features.ts'
import * as predecessors from '../../../toolkit/release/publish/predecessors.ts'
import * as transactions from '../../../toolkit/release/publish/transactions.ts'
import * as wait from '../../../toolkit/release/publish/wait.ts'
import { makeRelease } from '../../kms/kit.ts'

/** A sent release becomes `current` at once, and the wait for it ends with `ending`. */
export type FakeChain = { current?: Release; ending: wait.WaitResult['status'] }

export function fakeChain(): FakeChain {
  const chain: FakeChain = { ending: 'final' }
  vi.stubEnv('ECLOUD_PRIVATE_KEY', '07'.repeat(32))
  vi.stubEnv('EIGENX_RPC_URLS', 'http://127.0.0.1:1')
  vi.spyOn(appReleases, 'readAppReleases').mockImplementation(async () =>
    Object({
      status: chain.current ? 'STARTED' : 'NONE',
      current: chain.current,
      creator: `0x${'07'.repeat(20)}`,
    }),
  )
  vi.spyOn(transactions, 'releaseSteps').mockImplementation(async (_, __, wanted) => {
    if (wanted.mustSend) chain.current = makeRelease(wanted.content)
    return []
  })
  vi.spyOn(send, 'sendSteps').mockImplementation(async (_, __, { account }) =>
    account ? undefined : { status: 'unsigned', batch: {} },
  )
  vi.spyOn(wait, 'waitFor').mockImplementation(async () => ({ status: chain.ending }))
  vi.spyOn(predecessors, 'readPredecessors').mockResolvedValue([])
  vi.spyOn(masterKey, 'checkMasterKey').mockResolvedValue(true)
  vi.spyOn(features, 'checkPinsKnown').mockResolvedValue()
  vi.spyOn(forecast, 'forecastChanges').mockResolvedValue([])
  return chain
}
