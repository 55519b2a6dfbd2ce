import { expect, test, vi } from 'vitest'
import { createClient } from '../../../sdk/index.ts'

test('a listener that throws or rejects is logged, and does not end the watcher', async () => {
  const logged = vi.spyOn(console, 'error').mockImplementation(() => {})
  const info = {
    version: '1',
    origin: { appId: '0x1', masterPublicKey: 'ab'.repeat(96), threshold: 2, operators: 3 },
    initdataSha384: '00'.repeat(48),
    ...{ reportDataVersion: 2, quorum: [], refusals: [], marks: [] },
  }
  let release = 0
  const client = createClient({
    transport: async () => ({
      status: 200,
      body: JSON.stringify({ ...info, environmentSha256: `${++release}` }),
    }),
  })
  const listener = vi
    .fn()
    .mockImplementationOnce(() => {
      throw new Error('thrown')
    })
    .mockRejectedValueOnce(new Error('rejected'))
  const stop = client.onChange(listener, 1)
  await expect.poll(() => listener.mock.calls.length).toBeGreaterThan(2)
  stop()
  expect(logged.mock.calls.map(([, error]) => error.message)).toEqual(['thrown', 'rejected'])
  logged.mockRestore()
})
