import { expect, test } from 'vitest'
import { createStream, searchRsaKey } from '../../../sdk/crypto/rsa.ts'
import { rsaSeed } from '../../../sdk/crypto/rsa-seed.ts'
import { expectKnown, makeRsa, RSA_CASES, searchWithForge } from './rsa-cases.ts'
import { hex } from './vectors.ts'

test.each(RSA_CASES)('deterministic RSA, with the bytes of node-forge: $name', async (entry) => {
  const pair = await makeRsa(entry)
  expectKnown(entry, pair)
  const stream = createStream(rsaSeed(hex(entry.appKey), entry))
  expect(pair).toEqual(searchWithForge(stream, entry.bits))
})

test('the RSA search finds the same key as node-forge for 20 seeds', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const stream = () => createStream(new Uint8Array(32).fill(seed))
    expect(await searchRsaKey(stream(), 512)).toEqual(searchWithForge(stream(), 512))
  }
})
