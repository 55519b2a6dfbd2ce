/**
 * Compares a folder, the release on which it is based, and the release on chain, as a three-way merge
 * does: which changes of others would this folder undo? Secrets have their own history. Pure.
 * @module
 */
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { type Change, differences, stale } from '../../chain/changes.ts'
import { type Confirmation, needs } from '../../chain/confirmations.ts'
import { parseReleaseInfo, workloadId } from '../../chain/release-info.ts'
import {
  type Base,
  DISCLOSE,
  hasRecord,
  listWithdrawn,
  type Settings,
  type SettingsRecord,
} from '../folder/base.ts'

const MAX_NAMED = 12
const PULL = 'Pull the commit that was deployed'

export type BaseComparison = {
  /** The chain has changes that the folder lacks. */
  isBehind: boolean
  /** The folder differs from the chain only by the variables of secrets that it has removed. */
  removesOnlySecrets?: boolean
  changes: readonly Change[]
}

export type Sides = {
  head: ReleaseContent
  /** The head's record, if the folder's key opens it. */
  record: SettingsRecord | undefined
  /** The checkout contains the commit from which the head was published. */
  hasCommit: boolean
  /** The checkout is of an earlier commit than that. */
  isOlder: boolean
  base: Base
  settings: Settings
  /** The names that `secrets rm` has removed in the folder. */
  removedSecrets: readonly string[]
  /** The containers that `deploy --image` names. Absent for `release publish`, whose folder chooses them all. */
  requested: readonly string[] | undefined
}

/** What it means that the command would change a setting, which the chain has with another value. */
type Conflict = 'reverts' | 'overwrites' | 'chooses-image' | 'predates' | 'restores-withdrawn'

/** An image that the user has chosen needs no flag. */
const LINES: readonly [Conflict, Confirmation, (names: string) => string][] = [
  ['reverts', 'stale-folder', (names) => `undo the chain’s later change of ${names}`],
  ['overwrites', 'unseen-release', (names) => `overwrite the chain’s later change of ${names}`],
  [
    'predates',
    'unseen-release',
    (names) => `change ${names} from an older commit than the chain’s`,
  ],
  ['restores-withdrawn', 'undone-rollback', (names) => `undo your rollback of ${names}`],
]

/** @returns `undefined` if the folder or the release has no record to compare. */
export function compareWithBase(sides: Sides): BaseComparison | undefined {
  const { head, record, base, settings } = sides
  const own = differences(record?.settings ?? base.settings ?? {}, settings)
  const removesOnlySecrets = own.length > 0 && own.every(({ name }) => isRemovedSecret(name, sides))
  const isSeen = [base.release, base.proposed].includes(workloadId(head))
  if (!isSeen && (base.settings === undefined || !hasRecord(head))) return undefined
  if (record === undefined) {
    if (isSeen) return { isBehind: false, removesOnlySecrets, changes: [] }
    const cause = `another folder has published since this one did, and its settings cannot be compared. ${PULL}`
    return { isBehind: true, changes: [line('unseen-release', cause)] }
  }
  const theirs = isSeen
    ? listChangedDisclosure(record, sides)
    : differences(base.settings ?? record.settings, record.settings).map(({ name }) => name)
  const conflicts = own.flatMap(({ name }) => {
    const kind = findConflict(name, theirs.includes(name), record, sides)
    return kind === undefined ? [] : [{ name, kind }]
  })
  // The chain has changed something that is no setting, such as a Kubernetes Secret.
  if (!isSeen && theirs.length + conflicts.length === 0 && !sides.hasCommit) return undefined
  const changes = LINES.flatMap(([kind, confirmation, describe]) => {
    const names = conflicts.flatMap((one) => (one.kind === kind ? one.name : []))
    if (names.length === 0) return []
    const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
    const effect = describe(names.slice(0, MAX_NAMED).join(', ') + more)
    return [line(confirmation, `this would ${effect}. ${advise(kind, names, sides)}`)]
  })
  const isBehind = conflicts.some(({ kind }) => kind !== 'restores-withdrawn')
  return { isBehind, removesOnlySecrets, changes }
}

/** The id of a release leaves its disclosure out, so others can change that in a release that the folder has seen. */
function listChangedDisclosure(record: SettingsRecord, { head, base }: Sides): string[] {
  const wasDisclosed =
    workloadId(head) === base.proposed
      ? base.isProposalDisclosed
      : base.settings && DISCLOSE in base.settings
  const isDisclosed = DISCLOSE in record.settings
  return wasDisclosed === undefined || wasDisclosed === isDisclosed ? [] : [DISCLOSE]
}

/** @param isChanged - The chain's value is not the base's. */
function findConflict(
  name: string,
  isChanged: boolean,
  record: SettingsRecord,
  sides: Sides,
): Conflict | undefined {
  const { head, base, settings, requested } = sides
  const withdrawn = listWithdrawn(base, workloadId(head))
  const wasWithdrawn = (value?: string): boolean => withdrawn.some((one) => one[name] === value)
  if (wasWithdrawn(settings[name])) return 'restores-withdrawn'
  const container = containerOf(name)
  const isChosen = container !== undefined && (requested?.includes(container) ?? true)
  const ofBase = base.settings?.[name]
  if (isChanged && !wasWithdrawn(ofBase) && !isAccountedFor(name, record, sides))
    return settings[name] === ofBase ? 'reverts' : isChosen ? 'chooses-image' : 'overwrites'
  // The base cannot show a later commit that has restored one of its values.
  return sides.isOlder && !isChosen ? 'predates' : undefined
}

const line = (confirmation: Confirmation, cause: string): Change => ({
  ...stale(cause),
  ...needs(confirmation),
})

const containerOf = (name: string): string | undefined => /^([^. ]+)\.image$/.exec(name)?.[1]

function isRemovedSecret(name: string, { settings, removedSecrets }: Sides): boolean {
  const variable = /^[^. ]+\.env\.(.*)/.exec(name)?.[1] ?? ''
  return settings[name] === undefined && removedSecrets.includes(variable)
}

/** Whether the folder's developer knew of the chain's value, although the base lacks it. */
function isAccountedFor(name: string, record: SettingsRecord, sides: Sides): boolean {
  if (isRemovedSecret(name, sides)) return true
  // Flags supply options and images, so a commit need not hold them.
  const isFromFlag =
    name.startsWith('option ') || record.requested.includes(containerOf(name) ?? '')
  return sides.hasCommit && !isFromFlag
}

function advise(kind: Conflict, names: readonly string[], { head, requested }: Sides): string {
  if (kind === 'restores-withdrawn') return 'Restore the sources of the release on chain'
  const containers = names.flatMap((name) => containerOf(name) ?? [])
  if (containers.length < names.length) return PULL
  const images = parseReleaseInfo(head)?.images ?? []
  const [container] = containers
  if (images.length > 1 || head.registry === '')
    return `The chain runs ${images.join(', ')}: write each container’s digest into the manifest`
  const image = `${head.registry}@${head.imageDigest}`
  return `To keep that image, ${requested ? `pass --image ${container}=${image}` : `write ${image} into the manifest`}`
}
