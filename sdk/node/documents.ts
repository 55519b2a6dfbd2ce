/** Reads JSON files that users supply, and says what is wrong with one that is refused. @module */
import type * as z from 'zod'
import { tryJson } from '../bytes.ts'
import { findJsonSyntaxError } from '../json-syntax.ts'
import { printable } from './printable.ts'

const MAX_NAME = 64

/** `problem` is a clause, such as "verity.salt is missing". It quotes names, and a wrong version number, but no other value. */
type Document<T> = { data: T; problem?: undefined } | { data?: undefined; problem: string }

export function readJsonDocument<T>(schema: z.ZodType<T>, text: string): Document<T> {
  const value = tryJson(text)
  if (value === undefined) return { problem: describeInvalidJson(text) }
  const parsed = schema.safeParse(value)
  return parsed.success ? { data: parsed.data } : { problem: describeMismatch(parsed.error, value) }
}

export const describeInvalidJson = (text: string): string =>
  `invalid JSON (${findJsonSyntaxError(text) ?? 'a syntax error'})`

/** @param document - The value that the schema refused. */
export function describeMismatch({ issues }: z.ZodError, document: unknown): string {
  // A misspelt member also makes the intended one missing.
  const issue = issues.find(({ code }) => code === 'unrecognized_keys') ?? issues[0]
  const path = issue?.path ?? []
  const nameOf = (steps: readonly PropertyKey[]): string =>
    printable(steps.map((step) => String(step).slice(0, MAX_NAME)).join('.')) || 'the document'
  if (issue?.code === 'unrecognized_keys')
    return `${nameOf([...path, ...issue.keys.slice(0, 1)])} is an unknown member`
  const found = path.reduce<unknown>((parent, step) => Object(parent)[step], document)
  const name = nameOf(path)
  if (found === undefined) return `${name} is missing`
  if (issue?.code === 'invalid_type')
    return `${name} is ${describeType(found)}, expected ${issue.expected.replace('record', 'object')}`
  if (issue?.code === 'invalid_value') {
    const expected = issue.values.map((one) => JSON.stringify(one)).join(' or ')
    if (typeof found !== typeof issue.values[0])
      return `${name} is ${describeType(found)}, expected ${expected}`
    return typeof found === 'number'
      ? `${name} is ${found}, expected ${expected}`
      : `${name} must be ${expected}`
  }
  return `${name} is not valid (${issue?.message})`
}

function describeType(value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'an array'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}
