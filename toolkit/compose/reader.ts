/**
 * Typed access to a Compose file. A reader records each obstacle and goes on, so that one run names
 * them all. Maps are read only with the list of their known keys, so no key is dropped unnoticed.
 * @module
 */
import { posix } from 'node:path'
import { isEigenxError } from '../../sdk/errors.ts'
import { printable } from '../../sdk/node/printable.ts'
import { decodeText } from '../../sdk/node/text.ts'
import { type Check, isEnforced } from '../chain/confirmations.ts'
import { holdsCredential } from '../secrets/detector.ts'
import type { Difference } from './differences.ts'
import { type DotenvOptions, parseDotenv } from './dotenv.ts'
import { interpolate, MAX_INTERPOLATED } from './interpolation.ts'
import type { Location, MountedText, NewFile } from './local-file.ts'
import type { Entry, Project } from './project.ts'
import { createSecrets, MARK, type Secrets } from './secrets.ts'
import { DOTENV, type Source, toId } from './sources.ts'
import { type Node, SyntaxFault } from './yaml.ts'

export type Obstacle = { file: string; line: number; service: string | undefined; message: string }
export type Fields<Key extends string> = Partial<Record<Key, Node>>

/** What the readers of one file share. */
type Findings = {
  obstacles: Obstacle[]
  differences: Map<Difference, Set<string>>
  /** Characters that values of `.env` may still add to the file's texts. */
  room: number
  projectName: string
  /** The contents of `.env`, of each `env_file` and of each file of `secrets`. */
  privateTexts: Set<string>
  /** The values in those files that look like credentials. */
  credentials: Set<string>
  /** By path, the files under the top-level `secrets` and `configs`; and the names that they have there. */
  listed: Map<string, 'secrets' | 'configs'>
  listedNames: Set<string>
  /** The paths under `secrets` that no service names, and that have sealed no mounted file so far. */
  straySecrets: { node: Node; path: string | undefined }[]
  mounted: MountedText[]
  newFiles: NewFile[]
  /** By id. */
  sources: Map<string, Source>
  /** The ids of the sources that do not exist. */
  missing: Set<string>
  /** The sources and the mounts that must be sealed, as in the lock file. */
  sealedFiles: Set<string>
  /** The names that were looked for in `.env`. One that a private file spells may be part of a password. */
  wanted: Set<string>
  /** Those of them that the Compose file spells, and those whose values are in the manifest. */
  spelled: Set<string>
  publicNames: Set<string>
  /** Those whose values equal their defaults. */
  defaults: Set<string>
  /** By the id of a local folder, its name in the volume. */
  dataFolders: Map<string, string>
  /** The local paths of the volume's present and former folders. */
  dataPaths: Set<string>
}

const PATH_KEYS = /^(?:volumes|source|device|file|env_file|path)$/
const MAX_QUOTED = 100
const TRUE = /^(?:true|y|yes|on)$/i
const FALSE = /^(?:false|n|no|off)$/i

/** Text of the user's file, for a message. */
export const show = (text: string | undefined = ''): string =>
  printable(text.length > MAX_QUOTED ? `${text.slice(0, MAX_QUOTED)}…` : text).replace(/\s/g, ' ')

export const isNull = ({ text, items, entries }: Node): boolean =>
  (text ?? items ?? entries) === undefined

export class Reader {
  readonly project: Project
  readonly secrets: Secrets
  readonly findings: Findings
  /** The values of `.env`, with their markers. */
  readonly dotenv: Map<string, { value: string; marker: string }>
  /** Empty outside the services. */
  readonly service: string

  /** @param given - The parent, or the names of the secrets, by origin. */
  constructor(
    project: Project,
    given: Reader | ReadonlyMap<string, string> = new Map(),
    service = '',
  ) {
    const parent = given instanceof Reader ? given : undefined
    this.project = project
    this.service = show(service)
    this.secrets = given instanceof Reader ? given.secrets : createSecrets(given)
    this.dotenv = parent?.dotenv ?? new Map()
    this.findings = parent?.findings ?? {
      obstacles: [],
      differences: new Map(),
      privateTexts: new Set(),
      credentials: new Set(),
      listed: new Map(),
      listedNames: new Set(),
      straySecrets: [],
      mounted: [],
      newFiles: [],
      sources: new Map(),
      missing: new Set(),
      sealedFiles: new Set(project.earlier?.sealedFiles),
      wanted: new Set(),
      spelled: new Set(),
      publicNames: new Set(),
      defaults: new Set(),
      dataFolders: new Map(),
      dataPaths: new Set(project.earlier?.dataPaths),
      room: 16 * MAX_INTERPOLATED,
      projectName:
        project.projectName ??
        posix
          .basename(project.folder)
          .toLowerCase()
          .replace(/[^\w-]/g, ''),
    }
  }

  forService(name: string): Reader {
    return new Reader(this.project, this, name)
  }

  /** Whether the app's `strict` turns this rule on. */
  enforces(rule: Check): boolean {
    return isEnforced(rule, { strict: this.project.strict, optIns: [] })
  }

  refuse({ line }: { line: number }, message: string, file = this.project.file): undefined {
    this.findings.obstacles.push({ file, line, service: this.service || undefined, message })
    return undefined
  }

  /** An app with an older `strict` gets the message as a warning. */
  refuseIfStrict(rule: Check, node: Node, message: string): void {
    if (this.enforces(rule)) this.refuse(node, message)
    else this.reportDifference('tolerated', message)
  }

  /** Records how the pod differs from the Compose file. `differences.ts` has the message of each kind. */
  reportDifference(kind: Difference, what: string = this.service): void {
    const { differences } = this.findings
    differences.set(kind, (differences.get(kind) ?? new Set()).add(what))
  }

  /** Such as `web.image`. */
  place(key: string): string {
    return this.service ? `${this.service}.${show(key)}` : show(key)
  }

  /** Says that the keys have no effect in a pod. */
  ignore(...nodes: readonly (Node | undefined)[]): void {
    for (const node of nodes)
      if (node !== undefined) this.reportDifference('ignored', this.place(node.key))
  }

  /** The entries of a map whose keys the user chooses. */
  entries(node: Node | undefined): Node[] {
    if (node !== undefined && node.entries === undefined && !isNull(node))
      this.refuse(node, `${show(node.key) || 'The file'} must be a map.`)
    return [...(node?.entries?.values() ?? [])]
  }

  /** Refuses every other key, except Compose's extensions. A null counts as absent. */
  fields<Key extends string>(node: Node | undefined, known: readonly Key[]): Fields<Key> {
    const fields: Fields<Key> = {}
    for (const entry of this.entries(node)) {
      const key = known.find((one) => one === entry.key)
      if (key === undefined && !entry.key.startsWith('x-'))
        this.refuse(
          entry,
          `The key ${show(entry.key)} is unknown here. Check its spelling and indentation.`,
        )
      if (key !== undefined && !isNull(entry)) fields[key] = entry
    }
    return fields
  }

  /** A single text counts as a list of one. */
  list(node: Node | undefined): Node[] {
    if (node?.entries !== undefined) this.refuse(node, `${show(node.key)} must be a list.`)
    if (node?.text !== undefined) return [node]
    return node?.items?.map((item) => ({ ...item, key: node.key })) ?? []
  }

  /** A variable of `.env`. The lock file records that the conversion depends on it. */
  lookUp(name: string): { value: string; marker: string } | undefined {
    this.findings.wanted.add(name)
    this.findings.spelled.add(name)
    return this.dotenv.get(name)
  }

  /** As `lookUp`, for a name that only a private file spells. */
  lookUpPrivately(name: string): string | undefined {
    this.findings.wanted.add(name)
    return this.dotenv.get(name)?.value
  }

  /** The interpolated text, with a marker for each value of `.env`. */
  template(node: Node): string {
    if (node.text === undefined || node.text.includes(MARK))
      return (
        this.refuse(node, `${show(node.key)} must be text. Put a value with ": " into quotes.`) ??
        ''
      )
    return interpolate(node.text, {
      get: (name) => {
        const found = this.lookUp(name)
        if (found === undefined && name === 'COMPOSE_PROJECT_NAME')
          return { text: this.findings.projectName, isEmpty: false }
        // The shell's variable, with which many files spell a path of the project.
        if (found === undefined && name === 'PWD' && PATH_KEYS.test(node.key))
          return { text: '.', isEmpty: false }
        this.findings.room -= found?.value.length ?? 0
        if (this.findings.room < 0)
          throw new SyntaxFault(node.line, 'The values of .env make the file too large.')
        return found && { text: found.marker, isEmpty: found.value === '' }
      },
      onOperand: (name, operand) => {
        const { value, marker = '' } = this.dotenv.get(name) ?? {}
        if (value === operand) this.findings.defaults.add(name)
        // With a value, the text would be another one.
        if (value === '') this.secrets.forDecision(marker)
      },
      onUnset: (name) => this.reportDifference('unset', show(name)),
      onFault: (message) => this.refuse(node, message),
    })
  }

  /** A value that only steers the conversion. It must reach no message, and not the manifest. */
  forDecision(node: Node | undefined): string {
    return node === undefined ? '' : this.secrets.forDecision(this.template(node))
  }

  /** For a place that cannot hold a secret: each value of `.env` in the text becomes public. */
  forManifest(node: Node, template: string = this.template(node)): string {
    return this.secrets.render(template, ({ name, value = '' }) => {
      if (holdsCredential(name, value) || this.project.controlsApp(name, value))
        return (
          this.refuse(
            node,
            `${show(node.key)} must be public, and ${name} looks like a credential. If it is public, write the value itself.`,
          ) ?? ''
        )
      this.findings.publicNames.add(name)
      if (value !== '') this.reportDifference('public', `${name} in ${this.place(node.key)}`)
      return value
    })
  }

  flag(node: Node | undefined, otherwise = false): boolean {
    if (node === undefined) return otherwise
    const text = this.forDecision(node)
    if (!TRUE.test(text) && !FALSE.test(text))
      this.refuse(node, `${show(node.key)} must be true or false.`)
    return TRUE.test(text)
  }

  count(node: Node): number {
    const text = this.forManifest(node)
    if (/^\d{1,9}$/.test(text)) return Number(text)
    return this.refuse(node, `${show(node.key)} must be a whole number.`) ?? 1
  }

  /** Go's durations, such as `1m30s`, rounded up. */
  seconds(node: Node): number {
    const text = this.forManifest(node)
    const units = { ns: 1e-9, us: 1e-6, µs: 1e-6, ms: 1e-3, s: 1, m: 60, h: 3600, d: 86_400 }
    let sum = 0
    const rest = text.replace(/([\d.]{1,12})([nuµm]?s|[mhd])/g, (_, digits, unit: 's') => {
      sum += Number(digits) * units[unit]
      return ''
    })
    if ((rest === '' || text === '0') && sum < 2 ** 31) return Math.ceil(sum)
    return this.refuse(node, `${show(node.key)} must be a duration, such as 30s.`) ?? 0
  }

  /** Docker's sizes, such as `512m`, as a quantity of Kubernetes. */
  size(node: Node, text: string = this.forManifest(node)): string | undefined {
    const [, digits, unit = ''] = /^(\d{1,15}(?:\.\d{1,9})?) ?([kmgt]?)i?b?$/i.exec(text) ?? []
    if (digits !== undefined)
      return Number(digits) ? digits + (unit && `${unit.toUpperCase()}i`) : undefined
    return this.refuse(node, `${show(node.key)} must be a size, such as 512m.`)
  }

  /** A map, or a list of `NAME=value`. `template` is absent for a name without a value. */
  pairs(node: Node | undefined): { node: Node; name: string; template?: string }[] {
    if (node?.items === undefined)
      return this.entries(node).map((entry) => ({
        node: entry,
        name: entry.key,
        ...(!isNull(entry) && { template: this.template(entry) }),
      }))
    return this.list(node).flatMap((item) => {
      const [name = '', template] = this.template(item).split(/=(.*)/s)
      if (name.includes(MARK))
        return (
          this.refuse(item, `A name in ${node.key} is public, so it cannot come from .env.`) ?? []
        )
      return name === '' ? [] : { node: item, name, ...(template !== undefined && { template }) }
    })
  }

  /** The absolute path that a text of the Compose file names. */
  resolve(path: string): string {
    return posix.resolve(this.project.folder, path)
  }

  locate(template: string): Location {
    const { secrets, project } = this
    const path = this.resolve(secrets.forDecision(template))
    const relative = posix.relative(project.folder, path) || '.'
    if (relative === DOTENV || !template.includes(MARK)) return { path, id: toId(relative) }
    const spelled = secrets.render(template, ({ name }) => `\${${name}}`, toId)
    return { path, id: spelled.replace(/^\.\/(?!\$)/, '').replace(/\/$/, '') }
  }

  /** Notes that the conversion depends on this file or folder. */
  record({ path, id }: Location, source: Omit<Source, 'id'>): void {
    const { sources, missing, sealedFiles } = this.findings
    if (this.project.entry(path).kind === 'missing') missing.add(id)
    if (source.kind === 'private') sealedFiles.add(id)
    sources.set(id, { ...sources.get(id), id, ...source })
  }

  /** @param file - Its name for messages. */
  variablesIn(entry: Entry, file: string, options: DotenvOptions = {}): Map<string, string> {
    try {
      if (entry.kind === 'unreadable')
        this.refuse({ line: 0 }, `It cannot be read: ${entry.reason}.`, file)
      if (entry.kind === 'file') return parseDotenv(decodeText(entry.bytes, file), options)
    } catch (fault) {
      if (fault instanceof SyntaxFault) this.refuse(fault, fault.message, file)
      else if (isEigenxError(fault)) this.refuse({ line: 0 }, fault.message, file)
      else throw fault
    }
    return new Map()
  }
}
