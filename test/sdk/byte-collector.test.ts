import fc from 'fast-check'
import { expect, test } from 'vitest'
import { createByteCollector } from '../../sdk/byte-collector.ts'
import { collectBounded } from '../../sdk/node/files.ts'

test('the collector returns the concatenation of its chunks, in a buffer of its own', () => {
  fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 40 })), (chunks) => {
      const collector = createByteCollector()
      for (const chunk of chunks) collector.append(chunk)
      collector.bytes().fill(0)
      expect(Buffer.from(collector.bytes().buffer)).toEqual(Buffer.concat(chunks))
    }),
  )
})

test('a stream of 200,000 chunks is read whole', async () => {
  async function* trickle() {
    for (let sent = 0; sent < 200_000; sent++) yield Uint8Array.of(1)
  }
  const limit = { maxBytes: 200_000, field: 'input', message: 'too large' }
  expect((await collectBounded(trickle(), limit)).length).toBe(200_000)
})
