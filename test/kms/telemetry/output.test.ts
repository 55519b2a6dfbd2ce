import { expect, it } from 'vitest'
import { assessAuditLog } from '../../../kms/telemetry/dependencies.ts'
import { createOutput } from '../../../kms/telemetry/output.ts'

it('a blocked log drops records beyond its buffer, and reports their number once it can', () => {
  let room = 0
  let text = ''
  const output = createOutput((bytes) => {
    if (room === 0) throw new Error('ENOSPC')
    // A pipe takes a part of a line, too.
    const part = bytes.subarray(0, room)
    text += Buffer.from(part).toString()
    return part.length
  })
  const line = (i: number) => `${JSON.stringify({ i, text: 'x'.repeat(1000) })}\n`
  for (let i = 0; i < 2000; i++) output.write(line(i))
  expect(text).toBe('')
  room = 700
  output.flush()
  output.write(line(2000))
  const records = text
    .trim()
    .split('\n')
    .map((written) => JSON.parse(written))
  const kept = records.length - 2
  expect(kept).toBeGreaterThan(1000)
  expect(records.slice(0, kept).map(({ i }) => i)).toEqual(
    Array.from({ length: kept }, (_, i) => i),
  )
  expect(records.slice(kept)).toMatchObject([
    { event: 'log-gap', level: 'error', lost: 2000 - kept },
    { i: 2000 },
  ])
})

it.each([
  ['EPIPE', 'critical'],
  ['ENOSPC', 'critical'],
  ['EAGAIN', 'ok'],
])('the audit log’s state follows an output that fails with %s', (code, atOnce) => {
  let isBroken = true
  let nowMs = 0
  const write = ({ length }: Uint8Array): number => {
    if (isBroken) throw Object.assign(new Error(), { code })
    return length
  }
  const output = createOutput(write, () => nowMs)
  const assess = () => assessAuditLog(output.health(), undefined)
  output.write('x'.repeat(2 ** 21))
  expect(assess().state).toBe(atOnce)
  nowMs += 5000
  output.flush()
  expect(assess()).toMatchObject({ state: 'critical', summary: expect.stringContaining(code) })
  for (const line of ['a', 'b']) output.write(line)
  isBroken = false
  output.flush()
  expect(assess()).toMatchObject({ state: 'warning', summary: expect.stringMatching(/^2 .*LOST/) })
  nowMs += 900_000
  expect(assess().state).toBe('ok')
  expect(assessAuditLog(output.health(), 'signed').state).toBe('warning')
})
