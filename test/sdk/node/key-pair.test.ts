import { sign, verify } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

test.each([
  ['rsa', createKeyPair('rsa', { modulusLength: 1024 }), { modulusLength: 1024 }],
  ['ec', createKeyPair('ec', { namedCurve: 'P-384' }), { namedCurve: 'secp384r1' }],
  ['ed25519', createKeyPair('ed25519'), {}],
])('%s: the keys belong together and have the requested size', (type, pair, details) => {
  const data = Uint8Array.of(1)
  expect(verify(null, data, pair.publicKey, sign(null, data, pair.privateKey))).toBe(true)
  expect(pair.publicKey.type).toBe('public')
  expect(pair.publicKey.asymmetricKeyType).toBe(type)
  expect(pair.publicKey.asymmetricKeyDetails).toMatchObject(details)
})

test('no other file uses the synchronous generator of Node', () => {
  const users = ['bench', 'certs', 'helper', 'kms', 'policy', 'scripts', 'sdk', 'test', 'toolkit']
    .flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true }).map((name) => join(folder, `${name}`)),
    )
    .filter((file) => /\.m?[jt]s$/.test(file))
    .filter((file) => /generateKeyPair[S]ync/.test(readFileSync(join(ROOT, file), 'utf8')))
  expect(users).toEqual(['sdk/node/key-pair.ts'])
})
