/**
 * Compares a folder, the release on which it is based, and the release on chain, as a three-way merge
 * does: which changes of others would this folder undo? Secrets have their own history. Pure.
 * @module
 */
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { type Change, differences, stale } from '../../chain/changes.ts'
import { type Confirmation, needs } from '../../chain/confirmations.ts'
import { parseReleaseInfo, workloadId } from '../../chain/release-info.ts'
import { type Base, hasRecord, type Settings, type SettingsRecord } from '../folder/base.ts'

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

/** @returns `undefined` if the folder or the release has no record to compare. */
export function compareWithBase(sides: Sides): BaseComparison | undefined {
  const { head, record, base, settings, requested } = sides
  const id = workloadId(head)
  const own = differences(record?.settings ?? base.settings ?? {}, settings)
  const removesOnlySecrets = own.length > 0 && own.every(({ name }) => isRemovedSecret(name, sides))
  const isChosen = (name: string): boolean => {
    const container = containerOf(name)
    return container !== undefined && (requested?.includes(container) ?? true)
  }
  // The base cannot show a later commit that has restored one of its values.
  const overwritten =
    sides.isOlder && id !== base.withdrawnTo
      ? own.map(({ name }) => name).filter((name) => !isChosen(name))
      : []
  const undone = differences(base.withdrawn ?? {}, record?.settings ?? {})
    .filter(
      ({ name, old }) =>
        id === base.withdrawnTo && record && base.withdrawn && settings[name] === old,
    )
    .map(({ name }) => name)
  if (overwritten.length + undone.length === 0 && (id === base.release || id === base.proposed))
    return { isBehind: false, removesOnlySecrets, changes: [] }
  if (base.settings === undefined || !hasRecord(head)) return undefined
  if (record === undefined) {
    const cause = `another folder has published since this one did, and its settings cannot be compared. ${PULL}`
    return { isBehind: true, changes: [line('unseen-release', cause)] }
  }
  const theirs = differences(base.settings, record.settings)
  // The chain has changed something that is no setting, such as a Kubernetes Secret.
  if (theirs.length + overwritten.length + undone.length === 0 && !sides.hasCommit) return undefined
  const unseen = theirs.filter(
    ({ name, next }) => settings[name] !== next && !isAccountedFor(name, record, sides),
  )
  const reverted = unseen.filter(({ name, old }) => settings[name] === old).map(({ name }) => name)
  const replaced = [...new Set([...unseen.map(({ name }) => name), ...overwritten])].filter(
    (name) => !reverted.includes(name) && !isChosen(name),
  )
  const describe = (confirmation: Confirmation, verb: string, names: string[]): Change[] => {
    const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
    const cause = `this would ${verb} the chain’s later change of ${names.slice(0, MAX_NAMED).join(', ')}${more}. ${advise(names, sides)}`
    return names.length === 0 ? [] : [line(confirmation, cause)]
  }
  const changes =
    id === base.withdrawnTo
      ? describe('undone-rollback', 'undo', [...new Set([...reverted, ...undone])])
      : [
          ...describe('stale-folder', 'undo', reverted),
          ...describe('unseen-release', 'overwrite', replaced),
        ]
  return {
    isBehind: unseen.length + overwritten.length > 0 && id !== base.withdrawnTo,
    removesOnlySecrets,
    changes,
  }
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

function advise(names: readonly string[], { head, base, requested }: Sides): string {
  if (workloadId(head) === base.withdrawnTo) return 'Restore the sources of the release on chain'
  const containers = names.flatMap((name) => containerOf(name) ?? [])
  if (containers.length < names.length) return PULL
  const images = parseReleaseInfo(head)?.images ?? []
  const [container] = containers
  if (images.length > 1 || head.registry === '')
    return `The chain runs ${images.join(', ')}: write each container’s digest into the manifest`
  const image = `${head.registry}@${head.imageDigest}`
  return `To keep that image, ${requested ? `pass --image ${container}=${image}` : `write ${image} into the manifest`}`
}
