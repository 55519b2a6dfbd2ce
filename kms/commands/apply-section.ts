/** Puts a network file's `[attestation]` and member list into the text of an operator.toml. Pure. @module */
import { isDeepStrictEqual } from 'node:util'
import { stringify as stringifyToml } from 'smol-toml'
import { configInvalid, unlessRefused } from '../../sdk/errors.ts'
import { memberTables } from '../config/member-list.ts'
import { OWN_SETTING } from '../config/published-policy.ts'
import type { MemberList } from '../epoch/rules/member-list.ts'
import { isTable, mergeTables, parseTable, type Table } from '../network/file.ts'

/** A file that ends with it is complete, so a running operator may apply it. */
export const END_LINE =
  '# End of the file. While this line is last, a running operator applies every change.'

/**
 * Keeps the operator's own settings of that section, and every line outside it.
 * @param stricter - Dotted names of further settings to keep, unless the network file has them.
 * @throws EigenxError CONFIG_INVALID
 */
export function replaceAttestation(
  text: string,
  shared: Table,
  path: string,
  stricter: readonly string[] = [],
): string {
  const before = parseTable(text, path)
  const isOwn = (name: string): boolean =>
    OWN_SETTING.test(name) || (stricter.includes(name) && !hasSetting(shared, name))
  const own = select(isTable(before.attestation) ? before.attestation : {}, isOwn, false)
  // Without the network's section of a token issuer, its source of keys has no meaning.
  const kept = Object.entries(own).filter(([key]) => key in shared || !/^(gcp|intel)$/.test(key))
  const attestation = mergeTables(
    select(shared, (name) => !OWN_SETTING.test(name), true),
    Object.fromEntries(kept),
  )
  const section = `${stringifyToml({ attestation }).trimEnd()}\n`
  return replaceTables(text, path, {
    name: 'attestation',
    section,
    expected: { ...before, attestation },
  })
}

/** Keeps every line outside the list. @throws EigenxError CONFIG_INVALID */
export function replaceMemberList(text: string, list: MemberList, path: string): string {
  const name = 'epoch.exact_members'
  const tables = memberTables(list)
  const section = tables.map((one) => `[[${name}]]\n${stringifyToml(one).trimEnd()}\n`).join('\n')
  const expected = mergeTables(parseTable(text, path), { epoch: { exact_members: tables } })
  return replaceTables(text, path, { name, section, expected })
}

const hasSetting = (table: Table | undefined, name: string): boolean =>
  name.split('.').reduce<unknown>((part, key) => Object(part)[key], table) !== undefined

/** Replaces the tables at or below a dotted name by `section`, if the file then parses to `expected`. */
function replaceTables(
  original: string,
  path: string,
  { name, section, expected }: { name: string; section: string; expected: Table },
): string {
  const text = original.replace(`${END_LINE}\n`, '')
  const tables = splitTables(text, name)
  const first = tables.findIndex(({ isReplaced }) => isReplaced)
  const parts = tables.map(({ lines, isReplaced }, index) => {
    if (!isReplaced) return lines.join('')
    // Comments after a table's last value introduce the next table.
    const end = lines.findLastIndex((line) => !/^\s*(#|$)/.test(line)) + 1
    const comments = tables[index + 1]?.isReplaced ? [] : lines.slice(end)
    return [index === first ? section : '', ...comments].join('')
  })
  const body = first < 0 ? `${text}\n${section}` : parts.join('')
  const result = `${body}${body.endsWith('\n') ? '' : '\n'}${END_LINE}\n`
  const wanted = parseTable(stringifyToml(expected), path)
  const written = unlessRefused(() => parseTable(result, path))
  if (isDeepStrictEqual(written, wanted)) return result
  throw configInvalid(name, `${path}: [${name}] cannot be rewritten`, {
    hint: 'Write its settings below table headers, not as dotted keys or inline tables.',
  })
}

/** The settings whose dotted names are wanted. */
function select(
  table: Table,
  isWanted: (name: string) => boolean,
  keepsEmpty: boolean,
  prefix = '',
): Table {
  const entries = Object.entries(table).flatMap(([key, value]): [string, unknown][] => {
    if (!isTable(value)) return isWanted(prefix + key) ? [[key, value]] : []
    const part = select(value, isWanted, keepsEmpty, `${prefix}${key}.`)
    return keepsEmpty || Object.keys(part).length > 0 ? [[key, part]] : []
  })
  return Object.fromEntries(entries)
}

type TableText = { lines: string[]; isReplaced: boolean }

/** A line inside a multi-line string or array may look like a header, but ends no valid table. */
function splitTables(text: string, name: string): TableText[] {
  const read = (part: string): Table | undefined => unlessRefused(() => parseTable(part, ''))
  let current: TableText = { lines: [], isReplaced: false }
  const tables = [current]
  for (const line of text.split(/(?<=\n)/)) {
    if (line.trimStart().startsWith('[') && read(current.lines.join('')) !== undefined) {
      current = { lines: [], isReplaced: hasSetting(read(line), name) }
      tables.push(current)
    }
    current.lines.push(line)
  }
  return tables
}
