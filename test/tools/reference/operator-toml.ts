/**
 * Writes docs/reference/operator-toml.md. Contributors write each setting's meaning on that page, and
 * the meaning is kept. Everything else comes from the schema and the verifiers' rules.
 * @module
 */
import { readFileSync } from 'node:fs'
import * as z from 'zod'
import { SNP_RULES } from '../../../certs/amd/policy.ts'
import { AWS_RULES } from '../../../certs/aws/policy.ts'
import { AZURE_RULES } from '../../../certs/azure/policy.ts'
import { GCP_RULES } from '../../../certs/gcp/policy.ts'
import { TDX_RULES } from '../../../certs/intel/policy.ts'
import { ConfigSchema } from '../../../kms/config/schema.ts'

const PAGE = '../../../docs/reference/operator-toml.md'
const HEAD = `# operator.toml

<!-- Edit only the meanings and the text above each table. \`npm run generate\` writes the rest. -->

Unknown keys are errors. Secrets are given as file paths, never as values. Relative paths start at this file's folder.
The Check column names the [check](checks.md) under which verdicts and the audit log report an option's result.
A change needs a restart, unless its section says that SIGHUP reloads it.
`

/** Stands in the row of a new setting, until a contributor replaces it. */
export const NO_MEANING = 'WRITE THE MEANING HERE'

export type Node = {
  type?: string
  reload?: boolean
  default?: unknown
  enum?: string[]
  pattern?: string
  format?: string
  minimum?: number
  maximum?: number
  maxItems?: number
  items?: Node
  properties?: Record<string, Node>
  required?: string[]
}
type Row = { name: string; cells: string[]; isLive: boolean }

/** Tables of their own, with what is judged by their rules. */
const SECTIONS = new Map<string, readonly { name: string; options: object }[]>([
  ['attestation', SNP_RULES],
  ['attestation.tdx', TDX_RULES],
  ['attestation.azure', AZURE_RULES],
  ['attestation.aws', AWS_RULES],
  ['attestation.gcp_vtpm', GCP_RULES],
  ['attestation.gcp', []],
  ['attestation.intel', []],
])

export const snakeCase = (name: string): string =>
  name.replace(/(?<=[a-z0-9])[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
const code = (value: unknown) => `\`${String(value)}\``

/** A line below a table, with the options that are explained elsewhere. */
const BORROWED = /^As in (`[^`]+`): (.*)$/gm

/** By section: the text above its table, and what each of its options means. */
const written = new Map(
  readFileSync(new URL(PAGE, import.meta.url), 'utf8')
    .split(/^## \[/m)
    .slice(1)
    .map((section) => {
      const [head = '', table = ''] = section.split(/^(?=\| Key)/m)
      const [, name = '', text = ''] = /^(.*?\]?)\]\s*([\s\S]*)$/.exec(head.trim()) ?? []
      const meanings = (table.match(/^\|.*/gm) ?? []).flatMap((row) => {
        const [names = '', , , meaning = ''] = row.replace(/^\| | \|$/g, '').split(' | ')
        return [...names.matchAll(/`([^`]+)`/g)].map(([, key = '']) => [key, meaning] as const)
      })
      const borrowed = [...table.matchAll(BORROWED)].flatMap(([, source, names = '']) =>
        [...names.matchAll(/`([^`]+)`/g)].map(([, key = '']) => [key, `as in ${source}`] as const),
      )
      return [name, { text, meanings: new Map([...meanings, ...borrowed]) }]
    }),
)

function formOf({ type, enum: words, items, properties, ...node }: Node): string {
  if (words !== undefined) return words.map(code).join(', ')
  if (items !== undefined) return `up to ${node.maxItems}: ${formOf(items)}`
  if (properties !== undefined) return 'table'
  if (type === 'integer')
    return node.maximum === Number.MAX_SAFE_INTEGER
      ? 'number'
      : `${node.minimum} to ${node.maximum}`
  const digits = /\[0-9a-f(?:A-F)?\]\{(\d+)\}\$$/.exec(node.pattern ?? '')?.[1]
  if (digits === '40' && node.pattern?.startsWith('^0x')) return 'address'
  if (digits !== undefined)
    return `${node.pattern?.startsWith('^0x') ? '`0x` and ' : ''}${digits} hex digits`
  return type === 'boolean' ? type : (node.format ?? 'string')
}

function defaultOf(node: Node, isRequired: boolean): string {
  if (isRequired) return 'required'
  if (node.default === undefined || node.properties !== undefined) return ''
  return Array.isArray(node.default)
    ? node.default.map(code).join(', ') || 'none'
    : code(node.default)
}

function rowsOf(node: Node, at: string, section: string, reloads: boolean, inherited = ''): Row[] {
  const rules = SECTIONS.get(section) ?? []
  const meanings = written.get(section)?.meanings
  return Object.entries(node.properties ?? {}).flatMap(([key, child]): Row[] => {
    // The product lines of AMD have the same fields.
    if (key === 'Genoa' || key === 'Turin') return []
    const name = `${at}${key === 'Milan' ? '<product>' : snakeCase(key)}`
    if (SECTIONS.has(`${section}.${name}`)) return []
    const own = at === '' ? rules.filter(({ options }) => key in options) : []
    const check = own.map((rule) => code(rule.name)).join(', ') || inherited
    // A table without a text of its own is told by its fields.
    const isSilent = child.properties !== undefined && !meanings?.has(name)
    const isLive = child.reload ?? reloads
    const cells = [
      formOf(child),
      defaultOf(child, node.required?.includes(key) === true),
      meanings?.get(name) || NO_MEANING,
      ...(rules.length === 0 ? [] : [check]),
    ]
    return [
      ...(isSilent ? [] : [{ name, cells, isLive }]),
      ...rowsOf(child, `${name}.`, section, isLive, isSilent ? check : ''),
      ...rowsOf(child.items ?? {}, `${name}[].`, section, isLive),
    ]
  })
}

/** Names the shorter list: the options that SIGHUP reloads, or those that it does not. */
function reloadNoteOf(options: readonly Row[]): string[] {
  const namesOf = (live: boolean) =>
    options.filter(({ isLive }) => isLive === live).map(({ name }) => code(name))
  const [live, fixed] = [namesOf(true), namesOf(false)]
  if (live.length === 0) return []
  if (fixed.length === 0) return ['\nSIGHUP reloads this section.']
  return live.length <= fixed.length
    ? [`\nSIGHUP reloads only ${live.join(', ')}.`]
    : [`\nSIGHUP reloads this section, except ${fixed.join(', ')}.`]
}

/** The type and default of each option so far, by its full name. */
const formsSeen = new Map<string, string>()
const formAndDefault = ({ cells }: Row) => cells.slice(0, 2).join(' | ')

/** The earlier table that the option's meaning names, if the option has the same type and default there. */
function sourceOf(option: Row): string | undefined {
  const source = /^as in `([^`]+)`$/.exec(option.cells[2] ?? '')?.[1]
  const key = option.name.split('.').at(-1)
  const names = [`${source}.${option.name}`, `${source}[].${key}`]
  return names.some((name) => formsSeen.get(name) === formAndDefault(option)) ? source : undefined
}

function sectionOf(name: string, node: Node, reloads = node.reload === true): string {
  const rules = SECTIONS.get(name) ?? []
  const { text = '' } = written.get(name) ?? {}
  const options = rowsOf(node, '', name, reloads)
  const columns = ['Key', 'Type', 'Default', 'Meaning', ...(rules.length === 0 ? [] : ['Check'])]
  const borrowed = new Map<string, string[]>()
  // Neighbours that say the same share a row.
  const rows: { names: string[]; cells: string }[] = []
  for (const option of options) {
    formsSeen.set(`${name}.${option.name}`, formAndDefault(option))
    const source = sourceOf(option)
    if (source !== undefined) {
      borrowed.set(source, [...(borrowed.get(source) ?? []), code(option.name)])
      continue
    }
    const cells = option.cells.join(' | ')
    if (rows.at(-1)?.cells === cells) rows.at(-1)?.names.push(code(option.name))
    else rows.push({ names: [code(option.name)], cells })
  }
  const fixed = rules.filter(({ options }) => Object.keys(options).length === 0)
  return [
    `\n## [${name}]\n`,
    ...(text === '' ? [] : [`${text}\n`]),
    `| ${columns.join(' | ')} |\n|${'---|'.repeat(columns.length)}`,
    ...rows.map(({ names, cells }) => `| ${names.join(', ')} | ${cells} |`),
    ...[...borrowed].map(([source, names]) => `\nAs in ${code(source)}: ${names.join(', ')}.`),
    ...reloadNoteOf(options),
    ...(fixed.length === 0
      ? []
      : [`\nAlways enforced: ${fixed.map((rule) => code(rule.name)).join(', ')}.`]),
  ].join('\n')
}

export const SCHEMA = z.toJSONSchema(ConfigSchema, { io: 'input' }) as Node

export function describeOperatorToml(): string {
  formsSeen.clear()
  const { properties = {} } = SCHEMA
  const sections = Object.entries(properties).flatMap(([name, node]) => [
    node.items === undefined ? sectionOf(name, node) : sectionOf(`[${name}]`, node.items),
    ...Object.entries(node.properties ?? {})
      .filter(([key]) => SECTIONS.has(`${name}.${snakeCase(key)}`))
      .map(([key, child]) =>
        sectionOf(`${name}.${snakeCase(key)}`, child, child.reload ?? node.reload),
      ),
  ])
  return `${HEAD}${sections.join('\n')}\n`
}
