/** The key of the recorded ciphertext, as one machine has it, goes to four operators. */
import { describe, expect, test } from 'vitest'
import { importShare } from '../../../../kms/epoch/import/go-export.ts'
import { readImportedShare } from '../../../../kms/epoch/import/share.ts'
import { openSplitKey, parseSplitKey, splitKey } from '../../../../kms/epoch/import/split-key.ts'
import type { Store } from '../../../../kms/store/store.ts'
import { type Hex, parseHex, toHex } from '../../../../sdk/bytes.ts'
import { combineDelegated, delegate } from '../../../../sdk/crypto/delegation.ts'
import { secp256k1Group } from '../../../../sdk/crypto/secp256k1.ts'
import { ristrettoPublicKey, serializeRistrettoScalar } from '../../../../sdk/protocol/ristretto.ts'
import { createMemoryMedium, openMemoryStore } from '../../../kit/memory-store.ts'
import nox from '../../../vectors/nox/delegate.json' with { type: 'json' }
import { createIdentities, seededRng } from '../kit.ts'

const bytes = (hex: string) => parseHex(hex) ?? new Uint8Array()
const platform = { chainId: nox.chainId, contract: `0x${'c0'.repeat(20)}` } as const

async function operatorOf(index: number, secret = BigInt(index + 7)) {
  const [{ info } = { info: undefined }] = createIdentities(4).slice(index)
  if (info === undefined) throw new Error('no such operator')
  const store = openMemoryStore(createMemoryMedium())
  const name = { kind: 'encryption-key', epoch: 0, id: '5' } as const
  await store.commit([{ type: 'putSecret', name, value: serializeRistrettoScalar(secret) }])
  return { address: info.address, store, encryptionKey: ristrettoPublicKey(secret) }
}

const operators = await Promise.all([0, 1, 2, 3].map((index) => operatorOf(index)))
const threshold = 3
const text = splitKey(
  platform,
  bytes(nox.eccPrivateKey),
  { threshold, members: operators },
  seededRng(1, 'split'),
)
const split = parseSplitKey(text)
if (split === undefined) throw new Error('what was written cannot be read')

test('a split key keeps its public key, and any three shares decrypt its ciphertexts', async () => {
  expect(text).not.toContain(nox.eccPrivateKey.replace(/^0x/, ''))
  const held = await Promise.all(
    operators.map(async ({ address, store }) => {
      await importShare(secp256k1Group, store, await openSplitKey(store, address, split))
      const imported = await readImportedShare(secp256k1Group, store)
      if (imported === undefined) throw new Error('nothing was imported')
      const point = bytes(nox.ephemeralPubKey)
      const [partial = point] = delegate(imported.share, [point]).partials
      return { operator: address, partial, mpk: imported.mpk }
    }),
  )
  for (const some of [held.slice(0, threshold), held.slice(1)]) {
    expect(toHex(some[0]?.mpk.subarray(0, 33) ?? new Uint8Array())).toBe(nox.kmsPublicKeyCompressed)
    expect(toHex(combineDelegated(some).subarray(1))).toBe(nox.sharedSecretX)
  }
})

describe('invalid shares of a split key', () => {
  const [first, second] = operators
  if (first === undefined || second === undefined) throw new Error('too few operators')
  const other = split.commitment.toReversed()
  test.each<[string, object, { address: Hex; store: Store }]>([
    ['of another operator', {}, { address: second.address, store: first.store }],
    [
      'of an operator that is not named',
      {},
      { address: `0x${'01'.repeat(20)}`, store: first.store },
    ],
    ['that is for another tenant', { contract: `0x${'c1'.repeat(20)}` }, first],
    ['of another key than the file names', { commitment: other }, first],
    ['that does not fit', { commitment: [split.commitment[0], ...other.slice(0, 2)] }, first],
    ['beside what is no point', { commitment: [new Uint8Array(96)] }, first],
    ['beside no ephemeral key', { ephemeral: new Uint8Array(32) }, first],
  ])('refuses a share %s', async (_, change, { address, store }) => {
    await expect(openSplitKey(store, address, { ...split, ...change })).rejects.toMatchObject({
      code: 'REQUEST_INVALID',
    })
  })

  test.each([
    '',
    '{}',
    'null',
    text.slice(0, -2),
    text.replace('"commitment":["0x', '"commitment":["0x0'),
  ])('refuses a malformed split-key file', (file) => {
    expect(parseSplitKey(file)).toBeUndefined()
  })
})
