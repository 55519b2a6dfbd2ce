/** UTF-8 gives a lone surrogate the bytes of U+FFFD, so no name with one may become bytes. */
import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { afterAll, expect, test } from 'vitest'
import { partialSign, publicShareOf } from '../../sdk/crypto/bls.ts'
import { deriveKey } from '../../sdk/crypto/derive.ts'
import { encryptForApp } from '../../sdk/crypto/ibe.ts'
import { signKeyProof, tlsProofKey, verifyKeyProof } from '../../sdk/crypto/key-proof.ts'
import { openStorage, sqliteKey } from '../../sdk/storage.ts'

const [REPLACED, LONE] = ['user-\ufffd', 'user-\ud800']
const folder = mkdtempSync(join(tmpdir(), 'eigenx-names-'))
afterAll(() => rmSync(folder, { recursive: true }))

const client = {
  getStorageKey: async (name: string) => new Uint8Array(createHash('sha256').update(name).digest()),
}
const storage = await openStorage(client, { name: 'accounts' })
const [map, files] = [storage.map(new Map<string, string>()), storage.folder(folder)]
const stream = await buffer(storage.encrypt(REPLACED, 'value'))
const masterPublicKey = publicShareOf(5n)
const appKey = partialSign(5n, REPLACED)
const label = { scope: 'app', algorithm: 'raw', purpose: 'test', path: 'a' }
const proven = { appId: REPLACED, kind: REPLACED, key: new Uint8Array(32) }

test.each<[string, (name: string) => unknown]>([
  ['a storage', (name) => openStorage(client, { name })],
  ['an SQLite key', (name) => sqliteKey(client, name)],
  ['map.set', (name) => map.set(name, 'value')],
  ['map.get', (name) => map.get(name)],
  ['map.delete', (name) => map.delete(name)],
  ['folder.set', (name) => files.set(name, 'value')],
  ['folder.get', async (name) => (await files.get(name))?.destroy()],
  ['folder.delete', (name) => files.delete(name)],
  ['storage.encrypt', (name) => buffer(storage.encrypt(name, 'value'))],
  ['storage.decrypt', (name) => buffer(storage.decrypt(name, Readable.from([stream])))],
  ['a key’s path', (path) => deriveKey(appKey, { ...label, path }, 32)],
  ['a key’s purpose', (purpose) => deriveKey(appKey, { ...label, purpose }, 32)],
  ['the app id of a partial key', (appId) => partialSign(5n, appId)],
  [
    'the app id of a ciphertext',
    (appId) => encryptForApp({ masterPublicKey, appId, plaintext: appKey }),
  ],
  ['the kind of a key proof', (kind) => signKeyProof({ ...proven, appKey, kind })],
  ['the domain of a TLS proof', (domain) => tlsProofKey(domain, appKey)],
])('%s takes well-formed names only', async (_, use) => {
  await use(REPLACED)
  for (const name of [LONE, 'user-\udc00\ud800'])
    await expect((async () => use(name))()).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
})

test('a key proof does not verify under a name that only shares its bytes', () => {
  const signed = { ...proven, masterPublicKey, signature: signKeyProof({ ...proven, appKey }) }
  const results = [{}, { kind: LONE }, { appId: LONE }].map((other) =>
    verifyKeyProof({ ...signed, ...other }),
  )
  expect(results).toEqual([true, false, false])
})

test('a surrogate pair is well-formed', async () => {
  await map.set('user-😀', 'value')
  expect(await map.get('user-😀')).toBe('value')
})
