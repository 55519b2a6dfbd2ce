import { expect, test } from 'vitest'
import { createStream } from '../../../sdk/crypto/rsa.ts'
import { rsaSeed } from '../../../sdk/crypto/rsa-seed.ts'
import { expectKnown, makeRsa, RSA_CASES, searchWithForge } from './rsa-cases.ts'
import { hex } from './vectors.ts'

test.each(RSA_CASES)('deterministic RSA, with the bytes of node-forge: $name', async (entry) => {
  const pair = await makeRsa(entry)
  expectKnown(entry, pair)
  const stream = createStream(rsaSeed(hex(entry.appKey), entry))
  expect(pair).toEqual(searchWithForge(stream, entry.bits))
})
