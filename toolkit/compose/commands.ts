/** A service's commands: `entrypoint`, `command`, its health check and its hooks. @module */
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { holdsCredential } from '../secrets/detector.ts'
import { checkResolver } from './contents.ts'
import { checkInterpolated } from './placeholders.ts'
import { type Fields, type Reader, show } from './reader.ts'
import { escapeDollars } from './sealing.ts'
import { MARK } from './secrets.ts'
import { findScript, referToVariables, splitWords } from './shell.ts'
import type { Variables } from './variables.ts'
import type { Node } from './yaml.ts'

/** Each exec probe starts Node.js in the guest. */
const MIN_TIMEOUT_SECONDS = 5
/** Kubernetes restarts a container whose startup probe fails, which would interrupt a database's recovery. */
const MIN_STARTUP_SECONDS = 600

/** A command that has a secret adds a variable to `variables`. */
export type CommandContext = { reader: Reader; variables: Variables }

export function convertCommand(
  context: CommandContext,
  { entrypoint, command }: Fields<'entrypoint' | 'command'>,
  image: ImageConfig | undefined,
): { command?: string[]; args?: string[] } {
  const { reader } = context
  const [first, second] = [readWords(reader, entrypoint), readWords(reader, command)]
  const before = first ?? image?.entrypoint ?? []
  const script = findScript([...before, ...(second ?? [])])
  const program = entrypoint && first && formatWords(context, entrypoint, first, script)
  const args = command && second && formatWords(context, command, second, script - before.length)
  const own = { command: program?.map(escapeDollars) ?? [], args: args?.map(escapeDollars) ?? [] }
  // Kubernetes takes an empty list for the image's, where Compose clears the image's.
  if (entrypoint && program?.length === 0) {
    if (own.args.length > 0) return { command: own.args }
    reader.refuse(entrypoint, 'An empty entrypoint needs a command.')
  }
  if (args?.length === 0 && program === undefined) {
    if (image?.entrypoint?.length) return { command: image.entrypoint.map(escapeDollars) }
    reader.ignore(command)
  }
  return {
    ...(own.command.length > 0 && { command: own.command }),
    ...(own.args.length > 0 && { args: own.args }),
  }
}

function readWords(reader: Reader, node: Node | undefined): string[] | undefined {
  if (node === undefined) return undefined
  if (node.text === undefined) return reader.list(node).map((item) => reader.template(item))
  const split = splitWords(reader.template(node))
  if (split === undefined)
    return reader.refuse(
      node,
      `${node.key} has an open quote or a bracket outside quotes. Write it as a list.`,
    )
  if (split.rest !== '')
    reader.reportDifference(
      'ignored',
      `${reader.place(node.key)} from "${split.rest[0]}" on, as in Compose`,
    )
  return split.words
}

/** @param script - The index of the word that a shell runs. */
function formatWords(
  context: CommandContext,
  node: Node,
  words: readonly string[],
  script: number = findScript(words),
): string[] {
  const { reader } = context
  const formatted = words.map((word, at) => {
    if (!word.includes(MARK)) return word
    const rewritten =
      at === script ? referToVariables(word, (marker) => provide(context, node, marker)) : undefined
    const names = [...new Set(reader.secrets.listIn(word).map(({ name }) => show(name)))]
    const example = at === script ? '' : `, as in [sh, -c, 'exec PROGRAM "\${${names[0]}}"']`
    return (
      rewritten ??
      reader.refuse(
        node,
        `${node.key} is public, and has the secret ${names.join(', ')} where no shell can read it from a variable. Let a shell expand it${example}. If the value is public, write the value itself.`,
      ) ??
      ''
    )
  })
  const [text, place] = [formatted.join(' '), reader.place(node.key)]
  checkResolver(reader, place, text)
  checkInterpolated(reader, node, place, text)
  if (holdsCredential('', text)) reader.reportDifference('command-credential', place)
  return formatted
}

/** A variable that holds the secret. A new one gets a name that neither the app nor the script uses. */
function provide(
  { reader, variables }: CommandContext,
  node: Node,
  marker: string,
): { name: string; isOneWord: boolean } {
  const [{ name: own = '', value = '' } = {}] = reader.secrets.listIn(marker)
  let name = own
  const holdsIt = (): boolean => {
    const template = variables.get(name)?.template ?? ''
    return template.includes(MARK) && reader.secrets.toPlaintext(template) === value
  }
  if (!holdsIt())
    do name = `SEALED_${name}`
    while (variables.has(name) && !holdsIt())
  if (!variables.has(name)) variables.set(name, { node, template: marker })
  reader.reportDifference('shell', `${show(own)} in ${reader.place(node.key)}`)
  return { name, isOneWord: /^\S+$/.test(value) }
}

const HEALTH_KEYS = [
  'test',
  'disable',
  'interval',
  'timeout',
  'retries',
  'start_period',
  'start_interval',
] as const

/** @param isAwaited - A service waits until this one is healthy. @returns The startup probe. */
export function convertHealthCheck(
  context: CommandContext,
  node: Node | undefined,
  isAwaited: boolean,
): object | undefined {
  const { reader } = context
  const { test, disable, ...times } = reader.fields(node, HEALTH_KEYS)
  if (reader.flag(disable) || test?.items?.[0]?.text === 'NONE') return undefined
  // Without a test, the times are those of the image's HEALTHCHECK.
  if (test === undefined) return void reader.ignore(node)
  if (!isAwaited) return void reader.reportDifference('no-health')
  const at = { ...test, key: 'healthcheck' }
  const written = reader.list(at).map((item) => reader.template(item))
  const [kind, ...words] = test.items ? written : ['CMD-SHELL', ...written]
  if ((kind !== 'CMD' && kind !== 'CMD-SHELL') || words.length === 0)
    return reader.refuse(test, 'test must be a text, or a list that begins with CMD or CMD-SHELL.')
  const command = formatWords(context, at, kind === 'CMD' ? words : ['/bin/sh', '-c', ...words])
  const seconds = (one: Node | undefined): number => (one ? reader.seconds(one) : 0)
  const periodSeconds = seconds(times.start_interval) || seconds(times.interval) || 10
  const retries = times.retries ? reader.count(times.retries) : 3
  const patience = seconds(times.start_period) + retries * (seconds(times.interval) || 30)
  reader.reportDifference('exec', reader.place('healthcheck'))
  return {
    exec: { command: command.map(escapeDollars) },
    periodSeconds,
    timeoutSeconds: Math.max(seconds(times.timeout) || 30, MIN_TIMEOUT_SECONDS),
    failureThreshold: Math.ceil(Math.max(patience, MIN_STARTUP_SECONDS) / periodSeconds),
  }
}

/** @returns The container's `lifecycle`. Kubernetes expands nothing in a hook. */
export function convertHooks(
  context: CommandContext,
  { post_start, pre_stop }: Fields<'post_start' | 'pre_stop'>,
): object | undefined {
  const { reader } = context
  const hooks = Object.entries({ postStart: post_start, preStop: pre_stop }).flatMap(
    ([name, node]) =>
      reader.list(node).flatMap((hook, index) => {
        const keys = ['command', 'user', 'privileged', 'working_dir', 'environment'] as const
        const { command, ...others } = reader.fields(hook, keys)
        if (index > 0 || command === undefined || Object.keys(others).length > 0)
          return (
            reader.refuse(
              hook,
              `A container has one ${hook.key} hook, with nothing but a command.`,
            ) ?? []
          )
        const at = { ...command, key: hook.key }
        reader.reportDifference('exec', reader.place(hook.key))
        return [
          [name, { exec: { command: formatWords(context, at, readWords(reader, at) ?? []) } }],
        ]
      }),
  )
  return hooks.length > 0 ? Object.fromEntries(hooks) : undefined
}
