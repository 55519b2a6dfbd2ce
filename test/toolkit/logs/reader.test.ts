import { generateIdentity, identityToRecipient } from 'age-encryption'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { readRecipient } from '../../../helper/logs/age.ts'
import { encryptLine, LINE_MARKER } from '../../../helper/logs/line.ts'
import { createLogReader } from '../../../toolkit/logs/reader.ts'

const identity = await generateIdentity()
const recipients = [readRecipient(await identityToRecipient(identity))]
const bytesOf = fc.uint8Array({ minLength: 1, maxLength: 40 }).map((bytes) => Buffer.from(bytes))

test('a damaged line is counted and reported, and never read as other output', async () => {
  const damage = fc.option(fc.tuple(fc.nat(), fc.constantFrom('A', '=', '\\/', ' ', '', 'é')))
  const pieces = fc.array(fc.tuple(bytesOf, damage), { minLength: 1, maxLength: 4 })
  const property = fc.asyncProperty(pieces, async (given) => {
    const lines: string[] = []
    const notices: string[] = []
    const sink = { line: lines.push.bind(lines), notice: notices.push.bind(notices) }
    const reader = createLogReader([identity], sink)
    const written: string[] = []
    let offset = 0
    for (const [content, change] of given) {
      written.push(content.toString('hex'))
      const bytes = Buffer.from(`${written.at(-1)}\n`)
      const line = encryptLine({ stream: 'a'.repeat(16), offset, bytes }, recipients).trimEnd()
      offset += bytes.length
      const at = LINE_MARKER.length + ((change?.[0] ?? 0) % (line.length - LINE_MARKER.length))
      reader.read(change ? line.slice(0, at) + change[1] + line.slice(at + 1) : line)
    }
    const { decrypted, unreadable } = reader.end()
    expect(decrypted + unreadable).toBe(given.length)
    expect(lines).toHaveLength(decrypted)
    expect(written).toEqual(expect.arrayContaining(lines))
    expect(notices.length > 0).toBe(unreadable > 0)
  })
  await fc.assert(property, { numRuns: 40 })
})
