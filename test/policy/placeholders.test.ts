// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the texts under test have placeholders
import { describe, expect, it } from 'vitest'
import {
  fillPlaces,
  findPlaces,
  fitsPlace,
  MAX_FILLED_LENGTH,
  placeholderOf,
  type TextKind,
} from '../../policy/placeholders.ts'

/** `§` stands for the placeholder of the secret X. */
const spell = (text: string): string => text.replaceAll('§', () => placeholderOf('X'))
const allowsOf = (text: string, kind: TextKind) =>
  findPlaces(spell(text), kind).map(({ allows }) => allows)
const fill = (text: string, value: string, kind: TextKind = 'variable') =>
  fillPlaces(spell(text), kind, () => value)

describe.each(['variable', 'file'] as const)('a placeholder in a %s', (kind) => {
  it.each([
    '§',
    '§\n',
    'Bearer §',
    '  @allowed header Authorization "Bearer §"',
    'requirepass §\r\nport 6379\r\n',
    'password = "§"',
    '{"token":"§"}',
    "define('PASSWORD', '§');",
    'Host=db;Password=§;Database=app',
    '<password>§</password>',
    'tokens:\n  - §\n',
  ])('is outside a URL in %j', (text) => {
    const expected = kind === 'variable' && text === '§\n' ? 'word' : 'base64'
    expect(allowsOf(text, kind)).toEqual([expected])
  })

  it.each([
    'postgres://app:§@localhost/app',
    'https://api.example.com§',
    'https://§.example.com',
    'https://example.com/v2/§',
    'https://example.com/?key=§',
    'https://example.com/?a=%40§',
    'https://example.com/a b §',
    'https:app: § @example.com',
    String.raw`"https:\u002f\u002fapp: § \u0040db"`,
    '<a>https:&#47;&#47;app: § &#64;db</a>',
    'url = "https://app:" + "§" + "@db"',
    'url = ("https://app:"\n  "§"\n  "@db")',
    'url: "https://app:\\\n  x=§"',
    'url: "https://app:\\\r\n  x=§"',
    'app:§@tcp(db:3306)/app',
    'example.com?key=§',
    'host = api.§',
    'host = §.example.com',
    'host = §:443',
    'db:§',
    'url = base + "§"',
    'host = "§"  . ".example.com"',
    'a = 1\r  §',
    String.raw`"a\n§"`,
    'root /data/§',
    'a = 1\n§\nb = 2',
    '§ value',
    'comment = §*',
  ])('may be inside a URL, or change its neighbours, in %j', (text) => {
    expect(allowsOf(text, kind)).toEqual(['word'])
  })

  it('allows no value in UTF-16', () => {
    expect(allowsOf('a\0=\0 §\n\0', kind)).toEqual(['nothing'])
  })

  it('that touches another placeholder allows only a word', () => {
    expect(allowsOf('key = §§', kind)).toEqual(['word', 'word'])
  })

  it.each([
    '\\§',
    '\\u00§',
    '\\x§',
    '\\0§',
    '%§',
    '%2§',
    '&§;',
    '&#x§;',
    `&#${'0'.repeat(1000)}§;`,
    '\\uuu00§',
    '\\N{§}',
    '%u00§',
    '$§',
    '$HO§',
    '${§}',
    '$(§)',
  ])('allows no value where it would finish the escape %j', (text) => {
    expect(allowsOf(`key = "a${text}"`, kind)).toEqual(['nothing'])
    expect(fill(`key = "a${text}"`, '22', kind)).toHaveProperty('misfit')
  })
})

it('a URL on another line restricts a variable, whose line ends a URL parser drops, but not a file', () => {
  const text = 'url = https://example.com\ntoken = §'
  expect([allowsOf(text, 'variable'), allowsOf(text, 'file')]).toEqual([['word'], ['base64']])
})

it('each place allows exactly its characters', () => {
  const characters = Array.from({ length: 0x3000 }, (_, code) => String.fromCharCode(code))
  const allowed = (text: string, spellValue: (character: string) => string): string =>
    findPlaces(spell(text), 'variable')
      .flatMap((place) => characters.filter((one) => fitsPlace(place, spellValue(one))))
      .join('')
      .replace(/[A-Za-z\d]/g, '')
  expect(allowed('a:§@b', (one) => `a${one}`)).toBe('-_')
  expect(allowed('a:§@b', (one) => `${one}a`)).toBe('_')
  expect(allowed('Bearer §', (one) => `a${one}`)).toBe('+-./=_')
  expect(allowed('Bearer §', (one) => `${one}a`)).toBe('+./=_')
})

it.each(['', '443/', 'x@other.example.com/', 'a\n', placeholderOf('Y')])(
  'the password %j does not get into a URL',
  (value) => {
    expect(fill('https://app:§@db', value)).toMatchObject({ misfit: { secret: 'X' } })
  },
)

it('filling changes only the placeholders, and searches no result', () => {
  const text = 'é $$ ${X} ${sealed.} ${sealed.a-b} {sealed.§} sealed.X\r\nb = §'
  expect(fill(text, 'Y', 'file')).toEqual({ text: text.replaceAll('§', 'Y') })
})

it('a secret without a value fits nowhere', () => {
  expect(fillPlaces(spell('a §'), 'file', () => undefined)).toHaveProperty('misfit')
})

it.each(['variable', 'file'] as const)('a filled %s has a size limit', (kind) => {
  const value = 'a'.repeat(MAX_FILLED_LENGTH[kind])
  expect(fill('§', value, kind)).toEqual({ text: value })
  expect(fill('a§', value, kind)).toEqual({ isTooLong: true })
  expect(fill('§'.repeat(10_000), value, kind)).toEqual({ isTooLong: true })
})
