/**
 * What a release's agent policy lets the host do. The chain holds only the initdata's hash, so the
 * release records a fingerprint of each permission, which reveals no command or path. Pure.
 * @module
 */

import { MAX_CONTAINERS } from '../../../policy/read/shape.ts'
import type { Finding, PolicyVerdict } from '../../../policy/types.ts'
import type { Change } from '../../chain/changes.ts'
import type { Requirement } from '../../chain/confirmations.ts'
import { fingerprint } from '../../chain/release-info.ts'
import { execIdText, idTextOf, LOGS_ID_TEXT } from './host-access-ids.ts'

/** `id` is the code of a policy finding, a colon and a fingerprint. */
export type HostAccess = {
  id: string
  text: string
  /** That of its finding. */
  path: string
  /** What `id` hashes, without the container's number. */
  idText: string
}

/** Not a finding: the release stops requiring the container guard. */
export const UNGUARDED = 'SEALED_UNGUARDED'

/** Not a finding: a pod with several images stops allowing the image swap that newer Kata needs. */
export const NO_IMAGE_SWAP = 'NO_IMAGE_SWAP'

/** For each code that needs consent: its flag, and how to avoid the change. */
export type Consents = ReadonlyMap<string, Requirement & { remedy: string }>

/** By finding, for a release whose initdata is not at hand. */
const KINDS: ReadonlyMap<string, string> = new Map([
  ['LOGS_READABLE', 'The host may read the output of the containers (logs).'],
  ['LOG_RECIPIENT', 'The holder of an age key can read the output of the containers.'],
  ['EXEC_ALLOWED', 'The host may run a command in a container.'],
  ['ENV_OPEN', 'The host chooses the values of some variables.'],
  ['ENV_PATTERN', 'The control plane may add environment variables.'],
  ['BOOT_VALUES', 'The host chooses parts of arguments or variables.'],
  ['HOST_FILE', 'The host supplies a file.'],
  ['HOST_FILES', 'The host supplies the files of a folder.'],
  ['IMAGE_SWAP', 'The host may run a container on another image of the pod.'],
  ['VOLUME_IN_HOST_FOLDER', 'The host may replace a volume with its own files.'],
  [
    'PERSISTENT_VOLUME',
    'The host may roll back, clone or swap a volume’s disks, and so read and replace its files.',
  ],
  ['BLANK_VOLUME', 'The host may start the app on an empty volume.'],
  ['CONTAINER_PRIVILEGED', 'A container has capabilities that reach into the guest.'],
  [
    NO_IMAGE_SWAP,
    'Without --allow-image-swap, which the last release had, this pod does not start on Kata 4.3 or later.',
  ],
  [UNGUARDED, 'The host may start a container whose variables are still sealed.'],
])
/** Warnings that are about our tools, not about the pod. */
const UNRELATED = ['RULES_SUPERSEDED', 'MORE_FINDINGS']
export const COMMAND_LINE = /^Container (\d+): The host may run (.*) at any time\./s
const CONTAINER = /containers\[(\d+)\]/

export function listHostAccess({
  findings,
  analysis,
}: Pick<PolicyVerdict, 'findings' | 'analysis'>): HostAccess[] {
  const logs = analysis?.logsReadable
    ? [accessOf('LOGS_READABLE', '', LOGS_ID_TEXT, KINDS.get('LOGS_READABLE'))]
    : []
  // The finding only counts the commands.
  const commands = (analysis?.containers ?? []).flatMap(({ path, execCommands }) =>
    execCommands.map((one) =>
      accessOf('EXEC_ALLOWED', path, execIdText(one), `The host may run ${one} at any time.`),
    ),
  )
  const others = findings
    .filter(
      ({ code, severity }) => KINDS.has(code) || (severity === 'warn' && !UNRELATED.includes(code)),
    )
    .filter(({ code, path }) => code !== 'EXEC_ALLOWED' || !CONTAINER.test(path))
    .map((one) => accessOf(one.code, one.path, idTextOf(one), one.message))
  return [...new Map([...logs, ...commands, ...others].map((one) => [one.id, one])).values()]
}

/**
 * @param before - Ids; `undefined` for a release that does not record them, as for `after`.
 * @param known - Texts for the ids of `after`.
 */
export function compareHostAccess(
  before: readonly string[] | undefined,
  after: readonly string[] | undefined,
  known: readonly HostAccess[] = [],
  consents: Consents = new Map(),
): Change[] {
  const line = (action: Change['action'], detail: string): Change => ({
    subject: 'host',
    action,
    detail,
  })
  if (after === undefined)
    return [line('unknown', 'That release does not record what the host may do.')]
  const textOf = (id: string): string => {
    const code = codeOf(id)
    return (
      known.find((one) => one.id === id)?.text ??
      KINDS.get(code) ??
      `What "policy explain" reports as ${code}.`
    )
  }
  if (before === undefined) return after.map((id) => line('unknown', textOf(id)))
  const added = after.filter((id) => !before.includes(id))
  // Findings shorten long lists, so a new permission may have no id of its own.
  const unlisted = [...consents.keys()].filter((code) => !added.some((id) => codeOf(id) === code))
  const addition = (id: string): Change => {
    const consent = consents.get(codeOf(id))
    if (consent === undefined) return line('add', textOf(id))
    const { remedy, ...flag } = consent
    if (id === NO_IMAGE_SWAP)
      return { ...line('change', `${textOf(id)} To keep the option, ${remedy}.`), ...flag }
    return { ...line('add', `${textOf(id)} To withhold it, ${remedy}.`), ...flag }
  }
  return [
    ...before.filter((id) => !after.includes(id)).map((id) => line('remove', textOf(id))),
    ...[...added, ...unlisted].map(addition),
  ]
}

/** Whether the plan's line says what the finding says. Each allowed command has a line in other words. */
export function isLineOf(
  { code, message }: Finding,
  { subject, action, detail = '' }: Change,
): boolean {
  if (action === 'remove' || (subject !== 'host' && subject !== 'inspect')) return false
  return detail.includes(message) || (code === 'EXEC_ALLOWED' && COMMAND_LINE.test(detail))
}

export const codeOf = (id: string): string => id.replace(/:.*/, '')

/** The ids that this access has in the pod as a whole, and in each place of its containers. */
export function idsInAnyContainer({ id, idText }: HostAccess): string[] {
  const paths = Array.from({ length: MAX_CONTAINERS }, (_, index) => `containers[${index}]`)
  return ['', ...paths].map((path) => accessOf(codeOf(id), path, idText).id)
}

function accessOf(code: string, path: string, idText: string, message = idText): HostAccess {
  const container = CONTAINER.exec(path)?.[1]
  const prefix = container === undefined ? '' : `Container ${Number(container) + 1}: `
  const id = `${code}:${fingerprint(prefix + idText).slice(0, 8)}`
  return { id, text: prefix + message, path, idText }
}
