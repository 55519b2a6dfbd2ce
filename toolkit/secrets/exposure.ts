/** Finds a secret's value in a text, also where YAML, JSON, a URL or base64 has respelled it. Pure. @module */
import { listReadings } from './account-keys.ts'

/** A shorter value, such as `postgres`, may be in a text by chance. */
const MIN_SEARCHED_LENGTH = 16

export const isSearched = (value: string): boolean => value.trim().length >= MIN_SEARCHED_LENGTH

/** Neither case nor the kind of white space hides a value. */
const normalise = (text: string): string => text.toLowerCase().replace(/\s+/g, ' ')

/** @returns A test that prepares the text once, for any number of values. */
export function searchText(text: string): (value: string) => boolean {
  const readings = listReadings(text).map(normalise)
  return (value) =>
    listSpellings(value.trim())
      .map(normalise)
      .some((spelling) => readings.some((reading) => reading.includes(spelling)))
}

function listSpellings(value: string): string[] {
  const bytes = Buffer.from(value)
  // Inside longer base64, only the value's whole groups of three bytes have a fixed spelling.
  const groups = [0, 1, 2].map((start) =>
    bytes.subarray(start, bytes.length - ((bytes.length - start) % 3)),
  )
  return [
    value,
    // Pinned files and the escapes of a URL are read byte by byte.
    bytes.toString('latin1'),
    value.replace(/^0x(?=[\da-f]{16,}$)/i, ''),
    value.replaceAll('$', () => '$$'),
    value.replaceAll("'", "''"),
    JSON.stringify(value).slice(1, -1),
    ...groups.flatMap((group) => [group.toString('base64'), group.toString('base64url')]),
  ]
}
