/** Finds the encrypted lines in text, JSON and CSV, each with the time and pod of its record. Pure. @module */
import { LINE_MARKER } from '../../helper/logs/line.ts'
import { MAX_LINE_BYTES, type Segment } from './input.ts'
import { createJsonScanner, type JsonRecord } from './json-records.ts'
import { addField, fieldOf, formatOrigin, mergeOrigin, type Origin } from './origin.ts'

/** The prefix is repeated before each line of the output. */
const MAX_PREFIX = 1024
/** A shipper may put its JSON record into a string of the store's record. */
const MAX_NESTING = 3
const MAX_CSV_HEADER = 16 * 1024
const ENCRYPTED = new RegExp(`${LINE_MARKER}([A-Za-z0-9+/=]*)`, 'g')
const JSON_START = /^\s*(?:\{\s*(?:"|$)|\[\s*(?:["[{]|$))/

export type Entry = { plain: string } | { prefix: string; base64: string }

/** What `--prefix` and `--timestamps` put before an encrypted line is kept. */
export function readText(text: string, outer: Origin = {}, depth = 0): Entry[] {
  const marker = text.indexOf(LINE_MARKER)
  if (marker < 0) return [{ plain: text }]
  const brace = text.indexOf('{')
  if (brace >= 0 && brace < marker && depth < MAX_NESTING) {
    const records: JsonRecord[] = []
    const scanner = createJsonScanner((record) => records.push(record))
    const isJson = scanner.write({ text: text.slice(brace), isCut: false }) === undefined
    const before = text.slice(0, Math.min(brace, MAX_PREFIX))
    if (isJson && !scanner.isOpen())
      return records.flatMap((record) => {
        mergeOrigin(record.origin, outer)
        return readRecord(record, depth + 1).map((entry) =>
          'plain' in entry ? entry : { ...entry, prefix: before + entry.prefix },
        )
      })
  }
  const all = [...text.replaceAll('\\/', '/').matchAll(ENCRYPTED)]
  return all.map(({ 0: whole, 1: base64 = '', index, input }) => {
    const isLast = all.length === 1 && input.slice(index + whole.length).trim() === ''
    const own = isLast ? text.slice(0, Math.min(marker, MAX_PREFIX)) : ''
    return { prefix: formatOrigin(outer) + own, base64 }
  })
}

function readRecord({ origin, texts }: JsonRecord, depth = 0): Entry[] {
  if (texts.length === 0)
    return [{ plain: formatOrigin(origin) + (origin.message?.value.trimEnd() ?? '') }]
  return [...new Set(texts)].flatMap((text) => readText(text, origin, depth))
}

type Parser = { write: (segment: Segment) => Entry[]; end: () => Entry[] }

/** The input is CSV if its first line is a header with a known column. Otherwise text and JSON may alternate. */
export function createEntryParser(): Parser & { isInJson: () => boolean } {
  const mixed = createMixedParser()
  let parser: Parser | undefined
  return {
    write(segment) {
      parser ??= createCsvParser(segment.text) ?? mixed
      return parser.write(segment)
    },
    end: () => parser?.end() ?? [],
    isInJson: mixed.isInJson,
  }
}

/** A container may print JSON too. So JSON passes unchanged until it proves to be an export. */
function createMixedParser(): Parser & { isInJson: () => boolean } {
  const records: JsonRecord[] = []
  const held: string[] = []
  let heldBytes = 0
  let isExport = false
  const scanner = createJsonScanner((record) => {
    records.push(record)
    isExport ||= record.texts.length > 0
  })

  function release(): Entry[] {
    const [found, lines] = [records.splice(0), held.splice(0)]
    const entries = isExport
      ? found.flatMap((one) => readRecord(one))
      : lines.flatMap((line) => readText(line))
    heldBytes = 0
    isExport &&= scanner.isOpen()
    return entries
  }

  function write(segment: Segment): Entry[] {
    const { text, isCut } = segment
    const wasOpen = scanner.isOpen()
    if (!wasOpen && !JSON_START.test(text)) return readText(text)
    const rest = scanner.write(segment)
    // The document before this line was cut off.
    if (rest !== undefined && wasOpen && (!isExport || rest === text.trimStart()))
      return [...release(), ...write(segment)]
    if (rest !== undefined && isExport) return [...release(), ...readText(rest)]
    held.push(text)
    heldBytes += text.length + 1
    isExport ||= scanner.isOpen() && (isCut || heldBytes >= MAX_LINE_BYTES)
    return isExport || !scanner.isOpen() ? release() : []
  }

  return {
    write,
    end() {
      scanner.end()
      return release()
    },
    isInJson: scanner.isOpen,
  }
}

function createCsvParser(header: string): Parser | undefined {
  const [separator] = /[,;\t]/.exec(header) ?? []
  if (separator === undefined || header.length > MAX_CSV_HEADER || JSON_START.test(header))
    return undefined
  const columns = splitRow(header, separator)
  const isHeader = columns.every((name) => /^[\w@./[\]() -]*$/.test(name))
  if (!isHeader || columns.filter(fieldOf).length < 2) return undefined
  const lines: string[] = []
  let [bytes, quotes] = [0, 0]
  const end = (): Entry[] => {
    const row = lines.splice(0)
    bytes = quotes = 0
    const values = splitRow(row.join('\n'), separator)
    const texts = values.filter((value) => value.includes(LINE_MARKER))
    if (texts.length === 0 || values.length !== columns.length)
      return row.flatMap((line) => readText(line))
    const origin: Origin = {}
    for (const [at, name] of columns.entries()) addField(origin, name, values[at] ?? '')
    return readRecord({ origin, texts })
  }
  return {
    write({ text }) {
      lines.push(text)
      bytes += text.length + 1
      quotes += text.split('"').length - 1
      // A quoted value may span lines.
      return quotes % 2 === 1 && bytes < MAX_LINE_BYTES ? [] : end()
    },
    end,
  }
}

/** RFC 4180. Every second part between quotes is quoted, and an empty part between two such is a quote. */
function splitRow(row: string, separator: string): string[] {
  const values = ['']
  const parts = row.split('"')
  for (const [at, part] of parts.entries()) {
    const isQuote = part === '' && at > 0 && at < parts.length - 1
    const [first, ...others] = at % 2 === 1 ? [part] : isQuote ? ['"'] : part.split(separator)
    values.push(`${values.pop()}${first}`)
    for (const value of others) values.push(value)
  }
  return values
}
