/**
 * Guarded start: puts the marker before each command of a pod, and moves each `sealed.NAME` into the
 * guard's table. The manifest and the policy get an empty variable in its place.
 * @module
 */
import { GUARD_TABLE, MARKER_ROOT, markerOf } from '../container-guard.ts'
import { GuardedContainer, type GuardTable } from '../guard-table.ts'
import { type ImageConfig, ownCommand, type PreparedContainer } from './container.ts'
import { HOOKS, type PodContainer, PROBES } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'

type Variables = GuardedContainer['variables']
type Handler = { exec?: { command?: string[] | undefined } | undefined }

/** `sealed.NAME`: a secret by its name, as opposed to a signed reference for the CDH. */
export const PLACEHOLDER = /^sealed\.(\w+)$/

/** The secret that a value requests from the guard, if any. */
export type SecretNamer = (value: string) => string | undefined

export const nameOfPlaceholder: SecretNamer = (value) => PLACEHOLDER.exec(value)?.[1]

/** The variables to which the manifest gives a secret. An image cannot request a secret. */
export function findSecretVariables(
  { env }: PreparedContainer,
  image: ImageConfig | undefined,
  secretOf: SecretNamer,
): Variables {
  return Object.entries(env).flatMap(([name, value]) => {
    const secret = image?.env?.includes(`${name}=${value}`) ? undefined : secretOf(value)
    return secret === undefined ? [] : { name, secret }
  })
}

/** A prepared manifest no longer says which variables are secrets, so it cannot be prepared again. */
export function refuseMarked({ name, commands }: PreparedContainer, refuse: Refuse): void {
  if (commands.some(([program]) => program?.startsWith(MARKER_ROOT)))
    refuse('marked-twice', `${name}.command`)
}

export function markContainer(
  container: PodContainer,
  image: ImageConfig | undefined,
  variables: Variables,
  refuse: Refuse,
): PodContainer {
  const marker = markerOf(container.name)
  const mark = <T extends Handler>(handler: T): T =>
    handler.exec?.command === undefined
      ? handler
      : { ...handler, exec: { ...handler.exec, command: [marker, ...handler.exec.command] } }
  const marked = { ...container, command: [marker, ...spellCommand(container, image)] }
  for (const key of PROBES) {
    const probe = container[key]
    if (probe !== undefined) marked[key] = mark(probe)
    // kubelet would expand the reference to the empty variable.
    for (const { name } of variables)
      if (probe?.exec?.command?.some((word) => word.replaceAll('$$', '').includes(`$(${name})`)))
        refuse('sealed-in-text', `${container.name}.${key}`, name)
  }
  for (const key of HOOKS) {
    const hook = container.lifecycle?.[key]
    if (hook !== undefined) marked.lifecycle = { ...marked.lifecycle, [key]: mark(hook) }
  }
  return variables.length === 0 ? marked : { ...marked, env: emptyVariables(container, variables) }
}

/** A `command` replaces the image's Entrypoint and Cmd, and kubelet expands `$` in it. */
function spellCommand(
  { command = [], args = [] }: PodContainer,
  image: ImageConfig = {},
): string[] {
  if (command.length > 0) return command
  const own = ownCommand(args.length > 0 ? { ...image, cmd: [] } : image)
  return own.map((word) => word.replaceAll('$', () => '$$'))
}

/** An entry of `env` also overrides a variable of `envFrom`. */
function emptyVariables(
  { env = [] }: PodContainer,
  variables: Variables,
): NonNullable<PodContainer['env']> {
  const emptied = [...env]
  for (const { name } of variables) {
    const at = env.findLastIndex((variable) => variable.name === name)
    emptied[at < 0 ? emptied.length : at] = { name, value: '' }
  }
  return emptied
}

/** @returns The table as TOML, with one line for each variable and file. */
export function formatGuardTable(table: GuardTable, refuse: Refuse): string {
  const sections = [...table].map(([name, entry]) => {
    const [issue] = GuardedContainer.safeParse(entry).error?.issues ?? []
    if (issue !== undefined) refuse('guard-entry', name, issue.path.join('.'), issue.message)
    const header = `${GUARD_TABLE}.containers.${name}`
    const variables = entry.variables.length === 0 ? '' : formatList('variables', entry.variables)
    const filled = entry.filled === undefined ? '' : formatList('filled', entry.filled)
    const mounts = entry.mounts.map(
      ({ files, ...mount }) =>
        `[[${header}.mounts]]\n${formatPairs(mount).join('\n')}\n${formatList('files', files)}`,
    )
    return `[${header}]\n${variables}${filled}${mounts.join('')}`
  })
  return sections.join('')
}

const formatList = (key: string, items: readonly object[]): string =>
  `${key} = [\n${items.map((item) => `  { ${formatPairs(item).join(', ')} },\n`).join('')}]\n`

const formatPairs = (item: object): string[] =>
  Object.entries(item).map(([key, value]) =>
    key === 'mode'
      ? `mode = 0o${value.toString(8)}`
      : `${key} = ${JSON.stringify(value).replaceAll('\x7f', '\\u007f')}`,
  )
