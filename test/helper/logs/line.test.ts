import { bech32 } from '@scure/base'
import { Decrypter, generateIdentity, identityToRecipient } from 'age-encryption'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { encryptAge, isRecipient, readRecipient } from '../../../helper/logs/age.ts'
import { createBacklog } from '../../../helper/logs/backlog.ts'
import { encryptLine, MAX_PIECE_BYTES } from '../../../helper/logs/line.ts'
import { MAX_LOG_RECIPIENTS } from '../../../policy/container-guard.ts'

const identities = [await generateIdentity(), await generateIdentity(), await generateIdentity()]
const texts = await Promise.all(identities.map(identityToRecipient))
const recipients = texts.map(readRecipient)

it.each([0, 1, 65_536])('the age library opens %i bytes for each recipient alone', async (size) => {
  const message = Buffer.alloc(size, 7)
  const file = encryptAge(message, recipients.slice(0, 2))
  const opened = identities.map((identity) => {
    const decrypter = new Decrypter()
    decrypter.addIdentity(identity)
    return decrypter.decrypt(file).then(
      (bytes) => message.equals(bytes),
      () => 'refused',
    )
  })
  expect(await Promise.all(opened)).toEqual([true, true, 'refused'])
})

it('every file has its own keys, so that the host cannot read one or compare two', async () => {
  const decrypter = new Decrypter()
  decrypter.addIdentity(identities[0] ?? '')
  const secretsOf = async (file: Buffer) => [
    Buffer.from(await decrypter.decryptHeader(file.subarray(0, -32))).toString('hex'),
    /X25519 (\S+)/.exec(file.toString('latin1'))?.[1],
    file.subarray(-32, -16).toString('hex'),
  ]
  const files = [0, 1].map(() => encryptAge(Buffer.alloc(0), recipients.slice(0, 1)))
  expect(new Set((await Promise.all(files.map(secretsOf))).flat()).size).toBe(6)
  expect(() => encryptAge(Buffer.alloc(65_537), recipients)).toThrow('one chunk')
})

it.each([
  ['an identity', identities[0] ?? ''],
  ['a wrong checksum', `${texts[0]?.slice(0, -6)}qqqqqq`],
  ['another prefix', bech32.encodeFromBytes('age1x', new Uint8Array(32).fill(9))],
  ['upper case', texts[0]?.toUpperCase() ?? ''],
  ['a short key', bech32.encodeFromBytes('age', new Uint8Array(31).fill(9))],
  ['a point of low order', bech32.encodeFromBytes('age', new Uint8Array(32))],
])('%s is not a valid age recipient', (_, text) => expect(isRecipient(text)).toBe(false))

it('the longest line is one that containerd does not split', () => {
  const piece = { stream: 'f'.repeat(16), offset: 1e14, bytes: Buffer.alloc(MAX_PIECE_BYTES) }
  const most = Array.from({ length: MAX_LOG_RECIPIENTS }, () => readRecipient(texts[0] ?? ''))
  expect(encryptLine(piece, most).length).toBeLessThan(16 * 1024)
})

it('a backlog splits output at a line end, and does not hold back an unterminated line', () => {
  const backlog = createBacklog(40)
  backlog.push(Buffer.from('a\nb'))
  expect([0, 1].map(() => String(backlog.take().bytes))).toEqual(['a\n', 'b'])
})

it('a backlog returns each piece at its true offset, and drops only the oldest bytes', () => {
  const step = fc.option(fc.uint8Array({ max: 15, maxLength: 60, size: 'max' }))
  fc.assert(
    fc.property(fc.array(step, { size: 'medium' }), (steps) => {
      const backlog = createBacklog(40)
      let [written, next] = [Buffer.alloc(0), 0]
      for (const bytes of steps) {
        if (bytes === null) {
          const { offset, bytes: taken } = backlog.take()
          expect(offset).toBe(next)
          expect(taken).toEqual(written.subarray(offset, offset + taken.length))
          next += taken.length
        } else {
          backlog.push(Buffer.from(bytes))
          written = Buffer.concat([written, bytes])
          next = Math.max(next, written.length - 40)
        }
        expect(backlog.size()).toBe(written.length - next)
      }
    }),
  )
})
