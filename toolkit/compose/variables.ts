/** A service's `env_file` and `environment`. @module */
import { posix } from 'node:path'
import { powerOf } from '../assessment/variables.ts'
import type { DotenvOptions } from './dotenv.ts'
import { type Fields, type Reader, show } from './reader.ts'
import { formatValue } from './sealing.ts'
import { isWallet, MARK } from './secrets.ts'
import type { Node } from './yaml.ts'

export type Variables = Map<string, { node: Node; template: string }>

/** Reads the `.env` beside the Compose file, from which `${NAME}` takes its values. */
export function loadDotenv(reader: Reader): void {
  const entry = reader.project.entry(reader.resolve('.env'))
  for (const [name, value] of reader.variablesIn(entry, '.env'))
    reader.dotenv.set(name, { value, marker: reader.secrets.mark({ name, value, origin: '.env' }) })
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
      reader.dotenv.get(name)?.value ??
      (template === undefined ? undefined : reader.secrets.reveal(template))
    )
  }
  for (const node of reader.list(env_file)) {
    const { origin, found } = readEnvFile(reader, node, { outer, earlier: values })
    for (const [name, value] of found) {
      values.set(name, value)
      variables.set(name, { node, template: reader.secrets.mark({ name, value, origin }) })
    }
  }
  for (const { node, name, template = reader.dotenv.get(name)?.marker } of own)
    if (template !== undefined) variables.set(name, { node, template })
    else {
      variables.delete(name)
      reader.differ('not-passed', reader.place(name))
    }
  return variables
}

function readEnvFile(
  reader: Reader,
  node: Node,
  options: DotenvOptions,
): { origin: string; found: Map<string, string> } {
  const {
    path = node,
    required,
    format,
  } = node.entries ? reader.fields(node, ['path', 'required', 'format']) : {}
  const origin = show(path.text?.startsWith('/') ? posix.basename(path.text) : path.text)
  const entry = reader.project.entry(reader.resolve(reader.peek(path)))
  if (entry.kind === 'folder' || (entry.kind === 'missing' && reader.flag(required, true)))
    reader.refuse(node, `The env_file ${origin} does not exist. Create it.`)
  if (format !== undefined && reader.peek(format) !== 'raw')
    reader.refuse(format, 'The only known format is raw.')
  const found = reader.variablesIn(entry, origin, {
    ...options,
    isRaw: format !== undefined,
    onDoubtfulName: (line) => reader.differ('maybe-key', `${origin}, line ${line}`),
  })
  return { origin, found }
}

export function formatVariables(
  reader: Reader,
  variables: Variables,
): { name: string; value: string }[] {
  const { secrets, project } = reader
  return [...variables].flatMap(([name, { node, template }]) => {
    const used = secrets.listIn(template)
    if (used.some((one) => !isWallet(one) && project.controlsApp(one.name, one.value ?? ''))) {
      reader.differ('controls-app', reader.place(name))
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
      reader.differ('runtime-setting', reader.place(name))
    return { name, value }
  })
}
