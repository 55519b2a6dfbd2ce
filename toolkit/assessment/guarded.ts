/** The containers of a pod with guarded start, as they run once the guard has changed them. Pure. @module */
import { isUtf8 } from 'node:buffer'
import {
  type GuardedContainer,
  type GuardTable,
  listFilledFiles,
  listFilledVariables,
  type PinnedFile,
  type PinnedMount,
  pathInContainer,
} from '../../policy/guard-table.ts'
import type { FileContents } from '../chain/disclosed-files.ts'
import { isMnemonicName, MNEMONIC } from '../secrets/entries.ts'
import { isNamedLikeAddress, listHostPlaceholders } from './addresses.ts'
import type { Line } from './labels.ts'
import type { Container } from './policy-data.ts'
import { describeSidecar, findSidecar } from './sidecar.ts'
import { parseVariable, type Variable } from './variables.ts'

/** Of one pod, which can mount one file many times. Further files count as not disclosed. */
export const MAX_SHOWN_LINES = 10_000
const MAX_SHOWN_BYTES = 512 * 1024

/** A container's variables. Only the guard's table makes one filled, whatever its text is. */
export function variablesOf({ env, guarded }: Container): Variable[] {
  const filled = new Set(guarded?.filledVariables)
  return env
    .map(parseVariable)
    .map((one) => (filled.has(one.name) ? { ...one, isFilled: true } : one))
}

/** The sealed variables that are named like addresses, and the placeholders in or beside a host. */
export const listSecretAddresses = (container: Container): string[] => [
  ...variablesOf(container).flatMap(({ name, value, isSealed, isFilled }) => {
    if (isSealed) return isNamedLikeAddress(name) ? name : []
    return isFilled ? listHostPlaceholders(value, 'variable', name) : []
  }),
  ...(container.guarded?.hostPlaceholders ?? []),
]

export const listWalletVariables = ({ guarded }: Container): string[] =>
  (guarded?.lines ?? []).flatMap(([label, name]) => (label === 'wallet in variable' ? name : []))

/** The variables in which the guard puts the app's wallet. */
export function findWallets(container: Container): Variable[] {
  const entries = new Set(
    listWalletVariables(container).map((name) => `${name}=sealed.${MNEMONIC}`),
  )
  return container.env.filter((entry) => entries.has(entry)).map(parseVariable)
}

/** @returns The file's lines, or `undefined` if the reader does not get to see them. */
type Show = (sha256: string) => string[] | undefined

/** @param table - Only if the policy enforces it: see `applyGuardedStart`. */
export function applyGuard(
  containers: readonly Container[],
  table: GuardTable | undefined,
  contents: FileContents,
): Container[] {
  const room = { lines: MAX_SHOWN_LINES, bytes: MAX_SHOWN_BYTES }
  const show: Show = (sha256) => {
    const bytes = contents.get(sha256)
    if (bytes === undefined || bytes.length > room.bytes) return undefined
    room.bytes -= bytes.length
    const lines = bytes
      .toString(isUtf8(bytes) ? 'utf8' : 'latin1')
      .replace(/\n$/, '')
      .split('\n')
    room.lines -= lines.length
    return room.lines < 0 ? undefined : lines
  }
  return containers.map((container) => {
    const entry = table?.get(container.name)
    return entry === undefined ? container : unmark(container, entry, show)
  })
}

/** A container's commands without the guard's marker, and its sealed variables with their secrets' names. */
export function withoutGuard(
  { args, exec, env }: Pick<Container, 'args' | 'exec' | 'env'>,
  { variables }: GuardedContainer,
): Pick<Container, 'args' | 'exec' | 'env'> {
  const secrets = new Map(variables.map(({ name, secret }) => [`${name}=`, secret]))
  return {
    args: args.slice(1),
    exec: exec.map((command) => command.slice(1)),
    env: env.map((one) => (secrets.has(one) ? `${one}sealed.${secrets.get(one)}` : one)),
  }
}

function unmark(container: Container, entry: GuardedContainer, show: Show): Container {
  const { variables, mounts } = entry
  const filledFiles = new Set(listFilledFiles(entry).map(({ file }) => file))
  const pinned = new Set(mounts.map(({ destination }) => destination))
  const sidecar = findSidecar(container, entry)
  const known = sidecar?.version ? sidecar.file : undefined
  const described = mounts.map((mount) => describePinned(mount, filledFiles, show, known))
  // The owner does not know a derived wallet, but could put it into a variable that the app reveals.
  const wallets = variables.filter(({ secret }) => isMnemonicName(secret))
  return {
    ...container,
    ...withoutGuard(container, entry),
    mounts: container.mounts.filter(
      ({ destination, kind }) => !(pinned.has(destination) && kind.startsWith('file')),
    ),
    guarded: {
      lines: [
        // Only MNEMONIC is the app's wallet. The guard reads MNEMONIC_1 from the owner's secrets.
        ...wallets.map(
          ({ name, secret }): Line =>
            secret === MNEMONIC
              ? ['wallet in variable', name]
              : ['sealed', `${name} (the secret ${secret})`],
        ),
        ...described.flatMap(({ lines }) => lines),
        ...(sidecar?.version ? [describeSidecar(sidecar.version)] : []),
      ],
      hiddenFiles: described.flatMap(({ hiddenFiles }) => hiddenFiles),
      mayHaveSidecar: sidecar !== undefined,
      filledVariables: listFilledVariables(entry).map(({ variable }) => variable),
      filledFiles: [...filledFiles],
      hostPlaceholders: described.flatMap(({ hostPlaceholders }) => hostPlaceholders),
    },
  }
}

type Described = { lines: Line[]; hiddenFiles: string[]; hostPlaceholders: string[] }

/** @param known - A file that needs no disclosure. */
function describePinned(
  mount: PinnedMount,
  filled: ReadonlySet<string>,
  show: Show,
  known: PinnedFile | undefined,
): Described {
  const lines: Line[] = [['pinned mount', `${mount.destination} (group ${mount.group})`]]
  const hiddenFiles: string[] = []
  const hostPlaceholders: string[] = []
  for (const file of mount.files) {
    const path = pathInContainer(mount, file)
    const mode = `mode ${file.mode.toString(8)}`
    if ('secret' in file) {
      hiddenFiles.push(path)
      lines.push(
        file.secret === MNEMONIC
          ? ['wallet in file', `${path} (${mode})`]
          : ['sealed file', `${path} (${mode}, the secret ${file.secret})`],
      )
      continue
    }
    const content = file === known ? [] : show(file.sha256)
    if (content === undefined) hiddenFiles.push(path)
    const label = content === undefined ? 'undisclosed file' : 'pinned file'
    lines.push([label, `${path} (${mode}, SHA-256 ${file.sha256})`])
    if (filled.has(path)) {
      lines.push(['file with secrets', `${path} (the owner chooses the value of each placeholder)`])
      hostPlaceholders.push(...listHostPlaceholders(content?.join('\n') ?? '', 'file', path))
    }
    // The path and number keep equal lines apart, since a review lists each line once.
    for (const [index, line] of (content ?? []).entries())
      lines.push(['content', `${path}:${index + 1}: ${line}`])
  }
  return { lines, hiddenFiles, hostPlaceholders }
}
