/** Edits `key_generations` in the text of an eigenx.toml, and keeps the rest as it is. @module */
import { isDeepStrictEqual } from 'node:util'
import { parse as parseToml, TomlError } from 'smol-toml'
import { configInvalid } from '../../sdk/errors.ts'

const EXISTING = /^([ \t]*(["']?)key_generations\2[ \t]*=[ \t]*)\[(?:[^[\]#]|#.*\n)*\]/m
const APP_ID = /^[ \t]*(["']?)app_id\1[ \t]*=.*\n/m

/** @throws EigenxError CONFIG_INVALID if the edit would change anything else */
export function setKeyGenerations(text: string, generations: readonly number[]): string {
  const list = `[${generations.join(', ')}]`
  const line = `key_generations = ${list}\n`
  const edited = EXISTING.test(text)
    ? text.replace(EXISTING, `$1${list}`)
    : APP_ID.test(text)
      ? text.replace(APP_ID, `$&${line}`)
      : line + text
  if (isDeepStrictEqual(read(edited), { ...read(text), key_generations: generations }))
    return edited
  throw configInvalid('key_generations', 'eigenx.toml: key_generations cannot be edited in place', {
    hint: `Write ${line.trim()} yourself, then run "secrets reseal".`,
  })
}

function read(text: string): Record<string, unknown> {
  try {
    return { ...parseToml(text) }
  } catch (error) {
    if (error instanceof TomlError) return {}
    throw error
  }
}
