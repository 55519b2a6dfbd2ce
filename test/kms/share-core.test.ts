/** Key shares, and the store that decrypts them, stay in the share core. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { restrictStore } from '../../kms/store/restrict.ts'
import type { SecretName } from '../../kms/store/store.ts'
import { createMemoryMedium, openMemoryStore } from '../kit/memory-store.ts'

const KMS = new URL('../../kms/', import.meta.url)
const sources = readdirSync(KMS, { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts'))
  .map((path) => ({ path, text: readFileSync(new URL(path, KMS), 'utf8') }))
const filesWith = (pattern: RegExp, outside: RegExp) =>
  sources
    .filter(({ path, text }) => !outside.test(path) && pattern.test(text))
    .map(({ path }) => path)
    .sort()

it('outside the core, only the wiring of a key and the offline commands can reach a share', () => {
  const reaching =
    /\b(KeyRing|KeyVersion|keyRing|selectVersions|ImportedShare|SavedKey|EpochCache|openStore|openEpochNode|openReplica)\b/
  expect(filesWith(reaching, /^(epoch|custody|commands)\//)).toEqual(['start/key.ts'])
})

it('only the permit’s own file makes a dealing permit', () => {
  expect(filesWith(/as DealingPermit/, /^$/)).toEqual(['epoch/act/permit.ts'])
})

it('a service’s store gives access to its own records and to lists, and to nothing else', async () => {
  const medium = createMemoryMedium()
  const full = openMemoryStore(medium)
  const share: SecretName = { kind: 'share', epoch: 1, id: '' }
  const own: SecretName = { kind: 'release', epoch: 0, id: '' }
  const value = Uint8Array.of(7)
  await full.commit([{ type: 'putSecret', name: share, value }])
  const store = restrictStore(full, 'release')
  await store.commit([
    { type: 'putSecret', name: own, value },
    { type: 'append', list: 'grants', bytes: value },
  ])
  expect(await store.secret(own)).toEqual(value)
  expect(await store.secretNames('release')).toEqual([own])
  expect(await store.listed('grants')).toEqual([value])
  const before = structuredClone(medium)
  for (const access of [
    () => store.secret(share),
    () => store.secretNames('share'),
    () => store.head(),
    () => store.commit([{ type: 'setHead', head: value }]),
    () =>
      store.commit([
        { type: 'eraseSecret', name: own },
        { type: 'eraseSecret', name: share },
      ]),
  ])
    await expect(access()).rejects.toThrow(RangeError)
  expect(medium).toEqual(before)
})
