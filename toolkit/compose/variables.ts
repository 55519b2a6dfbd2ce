/** A service's `env_file` and `environment`. @module */
import { posix } from 'node:path'
import { powerOf } from '../assessment/variables.ts'
import { isMnemonicName, isVariableName } from '../secrets/entries.ts'
import type { DotenvOptions } from './dotenv.ts'
import type { Project } from './project.ts'
import { type Fields, type Reader, show } from './reader.ts'
import { formatValue } from './sealing.ts'
import { dotenvSecret, isWallet, MARK } from './secrets.ts'
import { DOTENV, variableOrigin } from './sources.ts'
import type { Node } from './yaml.ts'

export type Variables = Map<string, { node: Node; template: string }>

/** Reads the `.env` beside the Compose file, from which `${NAME}` takes its values. */
export function loadDotenv(reader: Reader): void {
  const values = reader.variablesIn(reader.project.entry(reader.resolve(DOTENV)), DOTENV, {
    outer: (name) => void reader.lookUpPrivately(name),
    onUnset: (line) => reader.reportDifference('dollar', `${DOTENV}, line ${line}`),
    onDoubtfulName: (line) => reader.reportDifference('maybe-key', `${DOTENV}, line ${line}`),
  })
  for (const [name, value] of values)
    reader.dotenv.set(name, { value, marker: reader.secrets.mark(dotenvSecret(name, value)) })
}

/** Whether a variable of `.env` is sealed although no container gets it, for code with the SDK. */
export const isImported = (
  { controlsApp }: Pick<Project, 'controlsApp'>,
  name: string,
  value: string,
): boolean =>
  isVariableName(name) &&
  !isMnemonicName(name) &&
  powerOf(name) !== 'loads' &&
  !controlsApp(name, value)

/** Also seals what only steers the conversion, so that a later command can tell whether it has changed. */
export function importDotenv({ project, dotenv, secrets, findings }: Reader): void {
  for (const [name, { value }] of dotenv) {
    const isDecisive = secrets.decisive.has(name) || findings.publicNames.has(name)
    if (isImported(project, name, value) || (isDecisive && !project.controlsApp(name, value)))
      secrets.nameOf(dotenvSecret(name, value))
  }
}

export function readVariables(
  reader: Reader,
  { env_file, environment }: Fields<'env_file' | 'environment'>,
): Variables {
  const variables: Variables = new Map()
  const own = reader.pairs(environment)
  const values = new Map<string, string>()
  const outer = (name: string): string | undefined => {
    const { template } = own.findLast((one) => one.name === name) ?? {}
    return (
      reader.lookUpPrivately(name) ??
      (template === undefined ? undefined : reader.secrets.toPlaintext(template))
    )
  }
  for (const node of reader.list(env_file)) {
    const { id, source, found } = readEnvFile(reader, node, { outer, earlier: values })
    for (const [name, value] of found) {
      values.set(name, value)
      const isOtherValue = id === DOTENV && reader.lookUpPrivately(name) !== value
      const origin = variableOrigin(name, isOtherValue ? `${id} as an env_file` : id)
      variables.set(name, { node, template: reader.secrets.mark({ name, value, origin, source }) })
    }
  }
  for (const { node, name, template = reader.lookUp(name)?.marker } of own)
    if (template !== undefined) variables.set(name, { node, template })
    else {
      variables.delete(name)
      reader.reportDifference('not-passed', reader.place(name))
    }
  return variables
}

function readEnvFile(
  reader: Reader,
  node: Node,
  options: DotenvOptions,
): { id: string; source: string; found: Map<string, string> } {
  const {
    path = node,
    required,
    format,
  } = node.entries ? reader.fields(node, ['path', 'required', 'format']) : {}
  const source = show(path.text?.startsWith('/') ? posix.basename(path.text) : path.text)
  const location = reader.locate(reader.template(path))
  const entry = reader.project.entry(location.path)
  if (entry.kind === 'folder' || (entry.kind === 'missing' && reader.flag(required, true)))
    reader.refuse(node, `The env_file ${source} does not exist. Create it.`)
  if (format !== undefined && reader.forDecision(format) !== 'raw')
    reader.refuse(format, 'The only known format is raw.')
  const found = reader.variablesIn(entry, source, {
    ...options,
    isRaw: format !== undefined,
    onUnset: (line) => reader.reportDifference('dollar', `${source}, line ${line}`),
    // `loadDotenv` has checked the names of `.env`.
    ...(location.id !== DOTENV && {
      onDoubtfulName: (line) => reader.reportDifference('maybe-key', `${source}, line ${line}`),
    }),
  })
  reader.record(location, {
    kind: entry.kind === 'missing' ? 'absent' : 'private',
    // The lock file lists the variables of `.env` apart, and without those that control the app.
    variables: location.id === DOTENV ? undefined : [...found.keys()].sort(),
    isRaw: format !== undefined || undefined,
  })
  return { id: location.id, source, found }
}

export function formatVariables(
  reader: Reader,
  variables: Variables,
): { name: string; value: string }[] {
  const { secrets, project } = reader
  return [...variables].flatMap(([name, { node, template }]) => {
    const used = secrets.listIn(template)
    if (used.some((one) => !isWallet(one) && project.controlsApp(one.name, one.value ?? ''))) {
      reader.reportDifference('controls-app', reader.place(name))
      return []
    }
    if (!(template.includes(MARK) ? /^[\w.-]+$/ : /^[!-<>-~]+$/).test(name))
      reader.refuse(
        node,
        `A pod cannot have the variable ${show(name)}. Use letters, digits and ._- in its name.`,
      )
    const wholeName = `${reader.service.toUpperCase()}_${name}`
    const value = formatValue(reader, template, { kind: 'variable', node, name, wholeName })
    if (used.length > 0 && powerOf(name) === 'loads')
      reader.reportDifference('runtime-setting', reader.place(name))
    return { name, value }
  })
}
