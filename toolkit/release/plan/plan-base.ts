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
  containerOf,
  DISCLOSE,
  hasRecord,
  isFromFlag,
  listWithdrawn,
  type MergeBase,
  type Settings,
  type SettingsRecord,
  withDisclosureSetting,
} from '../folder/base.ts'
import { isDisclosed } from '../folder/disclosure.ts'

const MAX_NAMED = 12
const PULL = 'Pull the commit that was deployed'
const REPLACED =
  'A rollback or an outdated Safe proposal has replaced the release that this folder knows, or that release was cancelled. Pull, or restore the sources of the release on chain'
const UNCOMMITTED =
  'No commit of this checkout shows that change: pull the sources and the sources.json of the folder that made it'

export type BaseComparison = {
  /** The chain has values that the folder lacks. Absent if the records cannot tell. */
  isBehind?: boolean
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
  /** The commits of the record's changes that the checkout contains. */
  commits: readonly string[]
  /** The checkout is of an earlier commit than the head's. */
  isOlder: boolean
  base: MergeBase
  settings: Settings
  /** The names that `secrets rm` has removed in the folder. */
  removedSecrets: readonly string[]
  /** The containers that `deploy --image` names. Absent for `release publish`, whose folder chooses them all. */
  requested: readonly string[] | undefined
}

/** What it can mean that the command changes a setting. An image that the user has chosen needs no flag. */
const CONFLICTS = {
  reverts: ['stale-folder', 'undo the chain’s later change of NAMES'],
  overwrites: ['unseen-release', 'overwrite the chain’s later change of NAMES'],
  container: ['unseen-change', 'overwrite the chain’s later change of NAMES'],
  predates: ['unseen-release', 'change NAMES from an older commit than the chain’s'],
  'undoes-own-rollback': ['undone-rollback', 'undo your rollback of NAMES'],
  'undoes-rollback': ['unseen-change', 'undo a rollback of NAMES'],
  unseen: ['unseen-change', 'overwrite a change of NAMES that this folder has not seen'],
} as const satisfies Record<string, [Confirmation, string]>
type Conflict = keyof typeof CONFLICTS | 'chooses-image'
const BEHIND: Conflict[] = ['reverts', 'overwrites', 'container', 'predates', 'chooses-image']

export function compareWithBase(sides: Sides): BaseComparison {
  const { head, record, base, settings } = sides
  const own = differences(record?.settings ?? base.settings ?? {}, settings).map(({ name }) => name)
  const removesOnlySecrets = own.length > 0 && own.every((name) => isRemovedSecret(name, sides))
  const isSeen = knowsHead(sides)
  if (record === undefined || (!isSeen && base.settings === undefined)) {
    if (isSeen) return { isBehind: false, removesOnlySecrets, changes: findUnseenDisclosure(sides) }
    const cause = `another folder has published since this one did, and its settings cannot be compared. ${PULL}`
    if (base.settings && hasRecord(head))
      return { isBehind: true, changes: [line('unseen-release', cause)] }
    // With neither, a folder takes over an app that another tool has published.
    return { changes: base.settings || hasRecord(head) ? [line('unseen-change', cause)] : [] }
  }
  const known = isSeen ? settingsWhenSeen(record.settings, sides) : (base.settings ?? {})
  const theirs = differences(known, record.settings).map(({ name }) => name)
  const kinds = own.map((name) => findConflict(name, theirs.includes(name), record, sides))
  const changes = Object.entries(CONFLICTS).flatMap(([kind, [confirmation, effect]]) => {
    const names = own.filter((_, index) => kinds[index] === kind)
    if (names.length === 0) return []
    const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
    const text = effect.split('NAMES').join(names.slice(0, MAX_NAMED).join(', ') + more)
    return [line(confirmation, `this would ${text}. ${advise(kind as Conflict, names, sides)}`)]
  })
  const isBehind = kinds.some((kind) => kind && BEHIND.includes(kind))
  // Otherwise the chain has changed something that is no setting, such as a Kubernetes Secret.
  const isExplained = isSeen || theirs.length > 0 || isBehind || sides.hasCommit
  return isExplained ? { isBehind, removesOnlySecrets, changes } : { changes }
}

const knowsHead = ({ base, head }: Sides): boolean =>
  [base.release, base.proposed].includes(workloadId(head))

/** The id of a release leaves its disclosure out, so others can change that in a release that the folder has seen. */
function settingsWhenSeen(settings: Settings, { head, base }: Sides): Settings {
  const wasDisclosed =
    workloadId(head) === base.proposed
      ? base.isProposalDisclosed
      : base.settings && DISCLOSE in base.settings
  return withDisclosureSetting(settings, wasDisclosed ?? DISCLOSE in settings)
}

/** A release shows its disclosure also to a folder that cannot open its record. */
function findUnseenDisclosure(sides: Sides): Change[] {
  const onChain = withDisclosureSetting({}, isDisclosed(sides.head))
  const ofFolder = [settingsWhenSeen(onChain, sides), sides.settings]
  if (ofFolder.some((one) => one[DISCLOSE] === onChain[DISCLOSE])) return []
  return [line('unseen-change', `this would undo the chain’s later change of ${DISCLOSE}. ${PULL}`)]
}

/** @param differs - The chain's value is not the base's. */
function findConflict(
  name: string,
  differs: boolean,
  record: SettingsRecord,
  sides: Sides,
): Conflict | undefined {
  const { head, base, settings, requested, hasCommit, commits } = sides
  const { by, commit = '', withdrawn } = record.changes?.[name] ?? {}
  const isOwnWithdrawn = (value?: string): boolean =>
    listWithdrawn(base, workloadId(head)).some((one) => one[name] === value)
  if (isOwnWithdrawn(settings[name])) return 'undoes-own-rollback'
  const container = containerOf(name)
  const isChosen = container !== undefined && (requested?.includes(container) ?? true)
  const isKnown =
    base.proposals?.includes(by ?? '') || commits.includes(commit) || isRemovedSecret(name, sides)
  const ofBase = base.settings?.[name]
  const isCommitted = hasCommit && !isFromFlag(name, record)
  const isTheirs = differs && !isKnown && !isCommitted && !isOwnWithdrawn(ofBase)
  if (isTheirs && settings[name] === ofBase) return 'reverts'
  if (isTheirs && !isChosen) return 'overwrites'
  if (sides.isOlder && !isChosen) return 'predates'
  if (withdrawn?.includes(settings[name] ?? '')) return 'undoes-rollback'
  // To add or remove a container is more than to choose its image.
  const replacesImage = isChosen && name in settings && name in record.settings
  if (replacesImage) return isTheirs ? 'chooses-image' : undefined
  if (isTheirs) return 'container'
  // Values cannot show a change that was changed back.
  return by === undefined || isKnown || base.seen?.includes(by) ? undefined : 'unseen'
}

const line = (confirmation: Confirmation, cause: string): Change => ({
  ...stale(cause),
  ...needs(confirmation),
})

function isRemovedSecret(name: string, { settings, removedSecrets }: Sides): boolean {
  const variable = /^[^. ]+\.env\.(.*)/.exec(name)?.[1] ?? ''
  return settings[name] === undefined && removedSecrets.includes(variable)
}

function advise(kind: Conflict, names: readonly string[], sides: Sides): string {
  const { head, record, commits, hasCommit, requested } = sides
  if (kind === 'undoes-own-rollback' || kind === 'undoes-rollback')
    return 'Restore the sources of the release on chain'
  const containers = names.flatMap((name) => (record?.settings[name] && containerOf(name)) || [])
  if (containers.length < names.length) {
    if (!commits.includes(record?.commit ?? '')) return PULL
    // Otherwise the release on chain neither is the base nor follows it.
    return hasCommit || knowsHead(sides) ? UNCOMMITTED : REPLACED
  }
  const images = parseReleaseInfo(head)?.images ?? []
  const [container] = containers
  if (images.length > 1 || head.registry === '')
    return `The chain runs ${images.join(', ')}: write each container’s digest into the manifest`
  const image = `${head.registry}@${head.imageDigest}`
  return `To keep that image, ${requested ? `pass --image ${container}=${image}` : `write ${image} into the manifest`}`
}
