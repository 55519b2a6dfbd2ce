/** What `release publish` refuses, over a real node. */
import { describe, expect, it, vi } from 'vitest'
import { devAddress } from '../../../toolkit/sim/contracts/deploy.ts'
import { callNode } from '../../kit/anvil.ts'
import { anvil, type Files, prepare, run, useChain } from './publish-kit.ts'

useChain()

describe('refused before anything is sent:', () => {
  const stranger = `app_id = "0x${'77'.repeat(20)}"`
  const change = (path: string, by: (text: string) => string) => async (files: Files) => ({
    ...files,
    [path]: by(String(files[path])),
  })
  it.each<[string, (files: Files) => Promise<Files>, string[], RegExp]>([
    ['an app that the account cannot register', async (f) => f, [], /app-id/],
    ['release.json of another shape', change('release/release.json', () => '{}'), [], /as it was/],
    ['secrets that are no hex', change('release/encryptedEnv.hex', () => 'xyz'), [], /not hex/],
    [
      'a pin that is a typing error',
      change('release/release.json', (text) => text.replace('EIGENX_TEE_', 'eigenx_tee_')),
      [],
      /unknown key/,
    ],
    [
      'the document of another release',
      async (files) => {
        const other = await prepare('other', stranger)
        return { ...files, 'release/initdata.toml': other['release/initdata.toml'] ?? '' }
      },
      [],
      /no pod of it would get a key/,
    ],
    [
      'more than a transaction takes',
      change('release/encryptedEnv.hex', () => 'ab'.repeat(130_000)),
      [],
      /fit into a transaction/,
    ],
    ['a week and an hour', async (f) => f, ['--keep-previous', '169'], /0 to 168/],
    [
      'another contract',
      async (f) => f,
      ['--app-controller', `0x${'12'.repeat(20)}`],
      /AppController/,
    ],
    ['no contract', async (f) => f, ['--app-controller', 'x'], /0x and 40 hex digits/],
    ['half a Web3Signer', async (f) => f, ['--web3signer', 'http://127.0.0.1:1'], /128 hex/],
    ['no folder', async () => ({}), [], /cannot read release/],
  ])('%s', async (_name, changed, options, expected) => {
    const before = await callNode(anvil.url, 'eth_getTransactionCount', [devAddress(1), 'latest'])
    const files = await changed(await prepare('a', stranger))
    const { code, err } = await run(['release', 'publish', ...options], files)
    expect(code).toBeGreaterThan(0)
    expect(code).toBeLessThan(3)
    expect(err.join('\n')).toMatch(expected)
    const after = await callNode(anvil.url, 'eth_getTransactionCount', [devAddress(1), 'latest'])
    expect(after).toBe(before)
  })

  it('publish without a valid signing key is a usage error', async () => {
    vi.stubEnv('ECLOUD_PRIVATE_KEY', '0x12')
    const { code, err } = await run(['release', 'publish'], await prepare('a', stranger))
    expect([code, err.join()]).toEqual([2, expect.stringContaining('name the account')])
  })
})
