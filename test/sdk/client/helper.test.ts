/** The client and the genuine helper: each method gets what its type says. */

import { expect, test } from 'vitest'
import type { Client } from '../../../sdk/client/client.ts'
import { clientOf, identityOf, makeCluster, makeHelper } from '../../helper/kit.ts'
import { createTestRsaKeys } from '../../kit/rsa-keys.ts'

const pair = createTestRsaKeys()
const privateKey = pair.privateKey.export({ type: 'pkcs8', format: 'der' })
const publicKey = pair.publicKey.export({ type: 'spki', format: 'der' })
const identity = identityOf({
  ...makeCluster(3),
  environment: new Map([['DB', { value: 'hunter2', sealed: true }]]),
})
const client = clientOf(
  makeHelper(identity, { rsa: { make: async () => ({ privateKey, publicKey }) } }),
)

const METHODS = {
  getMnemonic: () => client.getMnemonic({ words: 12, scope: 'release:7' }),
  doctor: () => client.doctor(),
  getMnemonicInfo: () => client.getMnemonicInfo(),
  getAddresses: () => client.getAddresses({ count: 2, start: 1 }),
  getKey: () => client.getKey('a', { algorithm: 'rsa-2048', scope: 'instance:7' }),
  proveKey: async () => {
    await client.proveKey("m/44'/501'/0'/0'", { algorithm: 'solana' })
    await client.proveKey('tls/peers')
    return client.proveKey('tls/peers', { algorithm: 'ed25519' })
  },
  attest: () => client.attest('hello'),
  getTlsKey: async () => {
    await client.getTlsKey({ kind: 'acme-account' })
    return client.getTlsKey({ domain: '*.example.com', version: 1 })
  },
  getStorageKey: async () => {
    await client.getStorageKey()
    return client.getStorageKey('db')
  },
  getSecret: () => client.getSecret('DB'),
  listSecrets: () => client.listSecrets(),
  info: () => client.info(),
  refresh: () => client.refresh(),
  version: () => client.version(),
  getGenerations: () => client.getGenerations(),
  generation: () => client.generation(0).getMnemonic(),
} satisfies Record<
  Exclude<keyof Client, 'env' | 'isReachable' | 'onChange'>,
  () => Promise<unknown>
>

test.each(Object.entries(METHODS))('%s', async (_, ask) => {
  expect(await ask()).toBeTruthy()
})

test.each([
  // As of a variable that is not set.
  [() => client.getSecret(undefined as never), 'the release has no value of that name'],
  [
    () => client.getKey('a', { scope: 'x' as never }),
    /expected app, release:NAME or instance:NAME/,
  ],
])('the error explains an invalid argument: %s', async (ask, message) => {
  await expect(ask()).rejects.toThrow(message)
})
