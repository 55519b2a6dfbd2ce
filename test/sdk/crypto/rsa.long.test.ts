import { createSecureContext } from 'node:tls'
import { expect, test } from 'vitest'
import { createStream, searchRsaKey } from '../../../sdk/crypto/rsa.ts'
import { rsaSeed } from '../../../sdk/crypto/rsa-seed.ts'
import { toPkcs12 } from '../../../sdk/pkcs12.ts'
import { selectVariants } from '../../kit/variants.ts'
import { selfSigned } from '../pkcs12-kit.ts'
import { expectKnown, makeRsa, RSA_CASES, searchWithForge } from './rsa-cases.ts'
import { hex } from './vectors.ts'

test.each(RSA_CASES)('deterministic RSA gives the recorded key: $name', async (entry) => {
  expectKnown(entry, await makeRsa(entry))
})

test.each(selectVariants(RSA_CASES, (_, index) => index === 0))(
  'node-forge finds the same key: $name',
  async (entry) => {
    const stream = createStream(rsaSeed(hex(entry.appKey), entry))
    expect(await makeRsa(entry)).toEqual(searchWithForge(stream, entry.bits))
  },
)

test('the RSA search finds the same key as node-forge for 20 seeds', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const stream = () => createStream(new Uint8Array(32).fill(seed))
    expect(await searchRsaKey(stream(), 512)).toEqual(searchWithForge(stream(), 512))
  }
})

test('OpenSSL opens a PKCS#12 file with the password and only with it', async () => {
  const pair = await makeRsa(RSA_CASES[0] ?? expect.unreachable())
  const input = {
    privateKey: pair.privateKey,
    certificates: [await selfSigned(pair)],
    password: 'correct horse',
    friendlyName: 'app',
  }
  const pfx = Buffer.from(toPkcs12(input))
  expect(() => createSecureContext({ pfx, passphrase: 'correct horse' })).not.toThrow()
  expect(() => createSecureContext({ pfx, passphrase: 'wrong' })).toThrow()
  expect(Buffer.from(toPkcs12(input)).equals(pfx)).toBe(false)
})
