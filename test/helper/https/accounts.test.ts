import { expect, onTestFinished, test, vi } from 'vitest'
import { findAccounts } from '../../../helper/https/accounts.ts'
import * as tls from '../../../sdk/tls.ts'

test('the sidecar offers no ACME account of a key generation before the active one', async () => {
  const lookup = vi.spyOn(tls, 'getAcmeAccountUrl').mockImplementation(async (key) => `${key}`)
  onTestFinished(() => lookup.mockRestore())
  const client = { getGenerations: async () => [1, 0, 2], generation: (n: number) => `key ${n}` }
  const accounts = await findAccounts(client as never, {} as never)
  await expect.poll(() => accounts.length).toBe(lookup.mock.calls.length)
  expect(accounts).toEqual([
    { generation: 1, url: 'key 1' },
    { generation: 2, url: 'key 2' },
  ])
})
