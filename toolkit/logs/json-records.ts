/**
 * Finds the records in JSON of any size, without holding the document. A record is a value at the top,
 * or an item of an array. Its origin is what the log service says about it, such as the pod and the
 * time. Pure.
 * @module
 */
import { LINE_MARKER } from '../../helper/logs/line.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { MAX_LINE_BYTES, type Segment } from './input.ts'
import { addField, isTime, mergeOrigin, type Origin } from './origin.ts'

const MAX_DEPTH = 64
const MAX_COLUMNS = 1024
const LITERAL = /^(?:true|false|null|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?)$/

/** `texts` are the strings that contain an encrypted line. */
export type JsonRecord = { origin: Origin; texts: string[] }

/** An object or array that is still open. */
type Frame = JsonRecord & {
  isArray: boolean
  /** The key under which its parent has it. */
  name: string
  /** The key whose value comes next. */
  key: string | undefined
  /** How many values it has so far, which is the index of the next one. */
  items: number
  /** CloudWatch Logs Insights writes each field as `{ "field": NAME, "value": VALUE }`. */
  field: string | undefined
}

export type JsonScanner = {
  /** @returns The rest of the segment from where it is not JSON, if there is such a place. */
  write: (segment: Segment) => string | undefined
  isOpen: () => boolean
  /** Emits the records of a document that is cut off. */
  end: () => void
}

export function createJsonScanner(emit: (record: JsonRecord) => void): JsonScanner {
  const frames: Frame[] = []
  /** Azure Monitor names the `columns` once, and then lists `rows` of values. */
  let columns: string[] = []
  /** A token that the end of the last segment may have cut. */
  let carried = ''
  /** The size of the encrypted lines in all open frames. */
  let heldBytes = 0

  function emitFrame(frame: Frame): void {
    // Loki names the pod once for all records of a stream.
    const origin: Origin = Object.assign({}, ...frames.map((outer) => outer.origin), frame.origin)
    emit({ origin, texts: frame.texts.splice(0) })
  }

  /** @returns `false` if the document is nested too deeply. */
  function open(bracket: '{' | '[', name: string): boolean {
    if (frames.length === MAX_DEPTH) return false
    if (name === 'columns') columns = []
    frames.push({
      isArray: bracket === '[',
      name,
      key: undefined,
      items: 0,
      field: undefined,
      origin: {},
      texts: [],
    })
    return true
  }

  function close(): void {
    const frame = frames.pop()
    if (frame === undefined) return

    // An item of an array is a record of its own, unless it is one of CloudWatch's fields.
    const parent = frames.at(-1)
    const isPartOfParent = parent !== undefined && (!parent.isArray || frame.field !== undefined)
    if (isPartOfParent) {
      mergeOrigin(parent.origin, frame.origin)
      parent.texts = parent.texts.concat(frame.texts)
    } else if (frame.texts.length > 0 || frame.origin.message) {
      for (const text of frame.texts) heldBytes -= text.length
      emitFrame(frame)
    }
  }

  function fieldNameOf({ isArray, name, key, field, items }: Frame, value: string): string {
    if (!isArray) return key === 'value' && field !== undefined ? field : `${name}.${key}`
    const list = frames.at(-2)?.name
    if (list === 'rows') return columns[items] ?? ''
    // Loki writes `"values": [[TIME, LINE], …]`.
    if (list === 'values' && items === 1) return 'line'
    return name === '' && isTime(value) ? 'time' : name
  }

  /** A value is an encrypted line, the name of later values, or a fact about the record's origin. */
  function addValue(frame: Frame, value: string): void {
    const namesCloudWatchField = frame.key === 'field' && frame.items === 0
    const namesAzureColumn = frame.key === 'name' && frames.at(-2)?.name === 'columns'
    if (value.includes(LINE_MARKER)) {
      frame.texts.push(value)
      heldBytes += value.length
    } else if (namesCloudWatchField) frame.field = value
    else if (namesAzureColumn) {
      if (columns.length < MAX_COLUMNS) columns.push(value.slice(0, 64))
    } else addField(frame.origin, fieldNameOf(frame, value), value)

    // To bound memory, emit the lines early, with as much of their origin as is known.
    if (heldBytes < MAX_LINE_BYTES) return
    for (const outer of frames) if (outer.texts.length > 0) emitFrame(outer)
    heldBytes = 0
  }

  /**
   * Applies a bracket, string or literal to the innermost open frame. Commas and colons are no tokens.
   * @returns Whether JSON can have this token here.
   */
  function take(token: string): boolean {
    const frame = frames.at(-1)
    // Only an object or an array may stand at the top.
    if (frame === undefined) return isOpener(token) && open(token, '')

    const closer = frame.isArray ? ']' : '}'
    if (token === closer) {
      close()
      return true
    }

    const expectsKey = !frame.isArray && frame.key === undefined
    if (expectsKey) {
      frame.key = readString(token)
      return frame.key !== undefined
    }

    if (isOpener(token)) {
      if (!open(token, frame.key ?? '')) return false
    } else {
      const value = readString(token) ?? readLiteral(token)
      if (value === undefined) return false
      addValue(frame, value)
    }

    // The value has used up its key.
    frame.key = undefined
    frame.items++
    return true
  }

  function end(): void {
    while (frames.length > 0) close()
  }

  return {
    write({ text: added, isCut }) {
      const text = carried + added
      carried = ''
      const tokens = /["[\]{}]|[^\s,:"[\]{}]+/g
      for (let found = tokens.exec(text); found !== null; found = tokens.exec(text)) {
        if (found[0] === '"') tokens.lastIndex = findStringEnd(text, found.index)
        const token = text.slice(found.index, tokens.lastIndex)
        if (isCut && tokens.lastIndex === text.length && token.length < MAX_LINE_BYTES)
          carried = token
        else if (!take(token)) {
          end()
          return text.slice(found.index)
        }
      }
      return undefined
    },
    isOpen: () => frames.length > 0 || carried !== '',
    end,
  }
}

const isOpener = (token: string): token is '{' | '[' => token === '{' || token === '['

function readString(token: string): string | undefined {
  const text = token.startsWith('"') ? tryJson(token) : undefined
  return typeof text === 'string' ? text : undefined
}

/** A number, a boolean or a null as text. */
function readLiteral(token: string): string | undefined {
  if (token === 'null') return ''
  return LITERAL.test(token) ? token : undefined
}

/** @returns The index after the closing quote, or the text's length if there is none. */
function findStringEnd(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0
    while (text[at - 1 - backslashes] === '\\') backslashes++
    if (backslashes % 2 === 0) return at + 1
  }
  return text.length
}
