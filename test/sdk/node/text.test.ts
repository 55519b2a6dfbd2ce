import { expect, test } from 'vitest'
import { decodeText } from '../../../sdk/node/text.ts'
import { runCli } from '../../kit/cli.ts'

const CLEAN = 'a = "é€😀"\nb = 2\n'
const windows = CLEAN.replaceAll('\n', '\r\n')

test.each([
  ['UTF-8', Buffer.from(CLEAN)],
  ['a BOM and CRLF', Buffer.from(`\ufeff${windows}`)],
  ['two BOMs', Buffer.from(`\ufeff\ufeff${CLEAN}`)],
  ['CR', Buffer.from(CLEAN.replaceAll('\n', '\r'))],
  ['UTF-16LE', Buffer.from(`\ufeff${windows}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\ufeff${CLEAN}`, 'utf16le').swap16()],
  ['UTF-16LE without a BOM', Buffer.from(CLEAN, 'utf16le')],
  ['UTF-16BE without a BOM', Buffer.from(CLEAN, 'utf16le').swap16()],
])('a file with %s gives the clean text', (_, bytes) => {
  expect(decodeText(bytes, 'f')).toBe(CLEAN)
})

test.each([
  [Buffer.from('a\r\ncafé\n', 'latin1'), 'f, line 2: the encoding is not valid UTF-8'],
  [Buffer.from('a\nb', 'utf16le').subarray(0, 5), 'f, line 2: the encoding is not valid UTF-16LE'],
  [Buffer.from('fffe000061000000', 'hex'), 'f, line 1: a NUL byte; the file is binary or UTF-32'],
])('another encoding is refused with file, line and cause (%#)', (bytes, message) => {
  expect(() => decodeText(bytes, 'f')).toThrow(message)
})

test('control characters in an error do not reach the terminal', async () => {
  const { err } = await runCli(['policy', 'explain', 'a\x1b[2J\u202e.toml'])
  expect(err).toEqual(['cannot read a\ufffd[2J\ufffd.toml: no such file or directory'])
})

test('Latin-1 is tolerated in a TOML comment, but not in a value', () => {
  const decode = (text: string) => decodeText(Buffer.from(text, 'latin1'), 'f.toml')
  expect(decode('a = "x" # café\n')).toBe('a = "x" # caf\ufffd\n')
  expect(() => decode('# é\na = "x # café"\n')).toThrow('f.toml, line 2')
  expect(() => decode('a = """\n# café\n"""')).toThrow('f.toml, line 2')
})

test.each([
  ['a.json', '```json\r\n{}\r\n```\r\n', 'a.json, line 1: a Markdown code fence'],
  ['a.json', '{\n<<<<<<< HEAD\n=======\n>>>>>>> main\n}', 'line 2: an unresolved merge conflict'],
  ['a.toml', 'a = 1\nb\u00a0= 2', 'line 2: a no-break space'],
  ['a.toml', '# “fine”\n\na = “b”', 'line 3: a no-break space or a curly quote'],
])('names what pasting or merging left in %s (%#)', (name, text, cause) => {
  expect(() => decodeText(Buffer.from(text), name)).toThrow(cause)
})

test('leaves such characters alone in the strings and comments of TOML', () => {
  const text = `a = "“x”" # ’\nb = '\u00a0'\nc = """\\"""\n“""""\nd = '''\n’''''\ne = "’"\n`
  expect(decodeText(Buffer.from(text), 'a.toml')).toBe(text)
})
