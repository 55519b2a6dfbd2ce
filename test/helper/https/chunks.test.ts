import { once } from 'node:events'
import { Readable, Writable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { joinChunks, oneWriteAtATime } from '../../../helper/https/chunks.ts'

test('bytes that trickle towards a stalled target wait in few pieces, and stop the source', async () => {
  const source = joinChunks(new Readable({ highWaterMark: 8192, read() {} }))
  const written: Buffer[] = []
  const target = new Writable({
    write(chunk, _, done) {
      written.push(chunk)
      done()
    },
  })
  target.cork()
  source.pipe(oneWriteAtATime(target))
  const sent: number[] = []
  for (let hasRoom = true; hasRoom && sent.length < 20_000; await nextTurn()) {
    sent.push(sent.length % 251)
    hasRoom = source.push(Buffer.from(sent.slice(-1)))
  }
  expect(sent.length).toBeLessThan(8200)
  source.push(null)
  target.uncork()
  await once(target, 'finish')
  expect(Buffer.concat(written).equals(Buffer.from(sent))).toBe(true)
  expect(written.length).toBeLessThan(5)
})
