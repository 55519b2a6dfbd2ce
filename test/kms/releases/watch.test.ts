import { expect, test, vi } from 'vitest'
import type { ReleaseKeeper } from '../../../kms/releases/keeper.ts'
import { watchReleases } from '../../../kms/releases/watch.ts'
import { EigenxError } from '../../../sdk/errors.ts'

test('the watcher reads new blocks again after providers have disagreed about them', async () => {
  const logs = vi.fn().mockResolvedValue([])
  const keeper = { reader: { logs }, appController: `0x${'ab'.repeat(20)}` }
  const step = watchReleases(keeper as unknown as ReleaseKeeper)
  await step(5000n)

  logs.mockRejectedValue(new EigenxError('CHAIN_DISAGREES', 'a provider lags', {} as never))
  await expect(step(5032n)).rejects.toThrow('a provider lags')

  logs.mockResolvedValue([])
  await step(5032n)
  expect(logs.mock.lastCall?.[0].in).toEqual({ fromBlock: 5001n, toBlock: 5032n })
})
