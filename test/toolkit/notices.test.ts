import { expect, test } from 'vitest'
import {
  formatNotice,
  note,
  result,
  tellUser,
  warning,
  warnUser,
  withNoticesLast,
} from '../../toolkit/notices.ts'

test('a user’s text can neither steer the terminal nor begin a line', () => {
  expect(formatNotice(warning('a\u001b[2J\r\u202e\nWallet: 0x1'))).toBe(
    'warning: a\ufffd[2J\ufffd\ufffd\n  Wallet: 0x1',
  )
})

test('a notice wraps at a terminal without losing a word, and stays whole in a pipe', () => {
  const text = `${'some words '.repeat(20)}and one " quote`
  const rows = formatNotice(note(text), 50).split('\n')
  expect(Math.max(...rows.map((row) => row.length))).toBeLessThanOrEqual(50)
  expect(rows.map((row) => row.trim()).join(' ')).toBe(`note: ${text}`)
  expect(formatNotice(note(text))).toBe(`note: ${text}`)
})

test.each([
  '"eigenx-tee deploy --env-file .env"',
  `docs/${'long-'.repeat(12)}.md`,
  '\n  docker build --platform linux/amd64 --tag registry.example.com/app .',
])('wrapping leaves %j whole, so that it can be copied', (part) => {
  expect(formatNotice(note(`to go on from here, use ${part}`), 40)).toContain(part)
})

test('a command says each thing once, and brief output omits only details', () => {
  const said: string[] = []
  const io = { err: (line: string) => void said.push(line), told: new Set<string>(), isBrief: true }
  for (const text of ['one', 'two', 'one']) warnUser(io, text)
  tellUser(io, { level: 'detail', text: 'omitted' })
  tellUser({ ...io, isBrief: false }, { level: 'detail', text: 'shown' })
  expect(said).toEqual(['warning: one', 'warning: two', 'shown'])
})

test('warnings come last, but before a question and despite an error', async () => {
  const said: string[] = []
  const print = async (line: string) => void said.push(line)
  const work = withNoticesLast(Object({ err: print, ask: print }), async (io) => {
    for (const notice of [warning('a'), note('b'), result('c')]) tellUser(io, notice)
    await io.ask?.('d?')
    warnUser(io, 'e')
    throw new Error('failed')
  })
  await expect(work).rejects.toThrow('failed')
  expect(said).toEqual(['c', 'note: b', 'warning: a', 'd?', 'warning: e'])
})
