/** A running helper over time: retries, refreshes and restarts, as an app sees them. */
import { createHash } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import {
  CDH_WAIT_MS,
  createIdentityCache,
  type IdentityCache,
} from '../../../helper/identity/cache.ts'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { verifyKeyProof } from '../../../sdk/browser.ts'
import type { Client } from '../../../sdk/client/client.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { APP_ID, clientOf, identityOf, makeCluster, makeHelper } from '../kit.ts'

const { appKey, masterPublicKey } = makeCluster(1)
const WORDS = `${'test '.repeat(11)}junk`
const OTHER_WORDS = `${'abandon '.repeat(11)}about`

function identityWith(secrets: Record<string, string> = {}): AppIdentity {
  return identityOf({
    appKey: appKey.slice(),
    masterPublicKey,
    environment: new Map(
      Object.entries(secrets).map(([name, value]) => [name, { value, sealed: true }]),
    ),
    environmentSha256: createHash('sha256').update(JSON.stringify(secrets)).digest('hex'),
  })
}

function refusedWith(...codes: string[]): EigenxError {
  const refusals = codes.map((code) => ({ operator: '0x1', code, message: '' }))
  return new EigenxError('QUORUM_NOT_REACHED', 'refused', { needed: 2, got: 0, refusals })
}

const clientFor = (identity: IdentityCache): Client =>
  clientOf(makeHelper(identityWith(), { identity }))

describe('a request before the helper has the key', () => {
  beforeEach(() => void vi.useFakeTimers())
  afterEach(() => void vi.useRealTimers())
  const outage = refusedWith('OPERATOR_UNREACHABLE', 'TIMEOUT', 'RELEASE_MISMATCH')

  test('waits through retries, and cuts a long backoff short', async () => {
    const obtain = vi.fn<() => Promise<AppIdentity>>().mockRejectedValue(outage)
    const cache = createIdentityCache({ obtain })
    await vi.advanceTimersByTimeAsync(120_000)
    obtain.mockClear()
    const waiting = Promise.all(Array.from({ length: 50 }, () => cache.get(CDH_WAIT_MS)))
    await vi.advanceTimersByTimeAsync(15_000)
    expect(obtain.mock.calls.length).toBeLessThanOrEqual(11)
    obtain.mockResolvedValue(identityWith())
    await vi.advanceTimersByTimeAsync(3000)
    expect(cache.state().status).toBe('ready')
    expect(await waiting).toHaveLength(50)
  })

  test.each([
    [5000, 5000, 5000],
    [600_000, 55_000, 58_000],
  ])(
    'a request with a limit of %i ms gets the last error after %i to %i ms',
    async (waitMs, least, most) => {
      const failed = vi.fn()
      createIdentityCache({ obtain: () => Promise.reject(outage) })
        .get(waitMs)
        .catch(failed)
      await vi.advanceTimersByTimeAsync(least - 1)
      expect(failed).not.toHaveBeenCalled()
      await vi.advanceTimersByTimeAsync(most - least + 1)
      expect(failed).toHaveBeenCalledWith(outage)
    },
  )

  test('gets a permanent refusal at once', async () => {
    const refusal = refusedWith('TIMEOUT', 'RELEASE_MISMATCH', 'RELEASE_MISMATCH')
    const cache = createIdentityCache({ obtain: () => Promise.reject(refusal) })
    await expect(cache.get()).rejects.toBe(refusal)
    await expect(cache.get()).rejects.toBe(refusal)
  })
})

describe.each<[string, Record<string, string>, Record<string, string>]>([
  ['adds', {}, { MNEMONIC: WORDS }],
  ['replaces', { MNEMONIC: WORDS }, { MNEMONIC: OTHER_WORDS }],
  ['removes', { MNEMONIC: WORDS }, {}],
])('a release that %s MNEMONIC', (_, before, after) => {
  test('a refresh updates a running pod’s secrets, but not its mnemonic', async () => {
    let secrets = before
    const client = clientFor(
      createIdentityCache({ obtain: async () => identityWith(secrets), freshMs: 0 }),
    )
    const mnemonic = await client.getMnemonic()
    secrets = { ...after, DB: 'new' }
    await client.refresh()
    expect([await client.getMnemonic(), await client.getSecret('DB')]).toEqual([mnemonic, 'new'])
  })

  test('a running client detects that its helper restarted with another mnemonic', async () => {
    const cache = createIdentityCache({ obtain: async () => identityWith(before) })
    const client = clientFor(cache)
    await client.getMnemonic()
    cache.get = async () => identityWith(after)
    await expect(client.getStorageKey()).rejects.toMatchObject({ code: 'KEY_MISMATCH' })
    expect(await client.getStorageKey('named')).toHaveLength(32)
  })
})

test.each([{ appId: `0x${'b'.repeat(40)}` }, { masterPublicKey: new Uint8Array(96) }])(
  'a client refuses a helper that restarts with another origin (%#)',
  async (change) => {
    const cache = createIdentityCache({ obtain: async () => identityWith() })
    const client = clientFor(cache)
    await client.info()
    cache.get = async () => ({ ...identityWith(), ...change })
    await expect(client.getMnemonic()).rejects.toMatchObject({ code: 'KEY_MISMATCH' })
  },
)

test.each([
  ['derived', {}, { MNEMONIC: WORDS }],
  ['imported', { MNEMONIC: WORDS }, {}],
] as const)(
  'mnemonic = "%s" refuses a wallet of the other source',
  async (requiredMnemonic, good, bad) => {
    const ask = (secrets: Record<string, string>): Promise<unknown> =>
      clientOf(makeHelper({ ...identityWith(secrets), requiredMnemonic })).getMnemonicInfo()
    expect(await ask(good)).toMatchObject({ source: requiredMnemonic })
    await expect(ask(bad)).rejects.toMatchObject({ code: 'RELEASE_INVALID' })
  },
)

test('the proof of an imported address does not pass as that of a derived one', async () => {
  const client = clientOf(makeHelper(identityWith({ MNEMONIC: WORDS })))
  const proof = await client.proveKey("m/44'/60'/0'/0/0", { algorithm: 'evm' })
  const holdsAs = (kind: string): boolean =>
    verifyKeyProof({ appId: APP_ID, masterPublicKey, proof: { ...proof, kind } })
  expect([proof.kind, holdsAs(proof.kind), holdsAs('evm')]).toEqual(['evm-imported', true, false])
})

test('onChange reports a listener that throws or rejects, and keeps watching', async () => {
  const logged = vi.spyOn(console, 'error').mockImplementation(() => {})
  let release = 0
  const obtain = async (): Promise<AppIdentity> => identityWith({ A: `${release++}` })
  const listener = vi
    .fn()
    .mockImplementationOnce(() => {
      throw new Error('thrown')
    })
    .mockRejectedValueOnce(new Error('rejected'))
  const third = new Promise((resolve) => listener.mockImplementation(resolve))
  const stop = clientFor(createIdentityCache({ obtain, freshMs: 0 })).onChange(listener, 1)
  await third
  stop()
  expect(logged.mock.calls.map(([, error]) => error.message)).toEqual(['thrown', 'rejected'])
  logged.mockRestore()
})
