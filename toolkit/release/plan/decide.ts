/**
 * The one decision of `deploy`, `release publish`, `upgrade`, `rollback` and `cancel`: what to send, what
 * the user must confirm, and what the folder has seen afterwards. Pure.
 *
 * Read ./lineage.ts first: it explains the head, a record, a base and a proposal, with an example.
 * @module
 */
import type { Initdata } from '../../../policy/types.ts'
import type { AppReleases, ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { type Change, withoutFlag } from '../../chain/changes.ts'
import { isEnforced, needs } from '../../chain/confirmations.ts'
import type { Timing } from '../../chain/delay.ts'
import {
  DISCLOSED_FILES,
  DISCLOSURE,
  isSame,
  MAX_SUPERSEDED,
  parseReleaseInfo,
  type SecretsSummary,
  workloadId,
} from '../../chain/release-info.ts'
import { fitsTransaction } from '../../chain/release-size.ts'
import { nameOfEntry } from '../../secrets/entries.ts'
import {
  containerOf,
  DISCLOSE,
  isFromFlag,
  type MergeBase,
  openRecord,
  type Settings,
  type SettingsRecord,
  withDisclosureSetting,
  withRecord,
} from '../folder/base.ts'
import { isDisclosed, withDisclosure } from '../folder/disclosure.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import { CREDENTIAL_ROWS } from '../folder/plain-values.ts'
import type { KnownPod } from './known-pod.ts'
import { append, follow, moveBase, returnTo, withdraw } from './lineage.ts'
import { decideSending, type Sending } from './must-send.ts'
import type { Plan } from './plan.ts'
import { planPublication, planRollback } from './plan-app.ts'
import { type BaseComparison, compareWithBase } from './plan-base.ts'
import { explainPod } from './plan-pod.ts'

export type Facts = {
  releases: AppReleases
  /** The newest release, if it was cancelled. */
  cancelled?: ReleaseContent | undefined
  /** A folder that has none gets an empty base with a new key. */
  base: MergeBase
}

export type GitFacts = {
  /** The commit that holds all of the folder's sources. */
  commit: string | undefined
  /** That commit also holds the folder's base. */
  hasBase: boolean
  /** Of the commits that the newest record names, those that the checkout contains. */
  contained: readonly string[]
  /** The checkout is of an earlier commit than the newest release. */
  isOlder: boolean
  /** The containers for which the commit has a tag without a digest. */
  unpinned?: readonly string[]
}

export type Publication = Timing & {
  kind: 'publish'
  folder: ReleaseFolder
  git: GitFacts
  /** The folder was prepared from other sources than the checkout has now. */
  isOutdated?: boolean
  /** For a key rotation: the releases before the current one, newest first. */
  predecessors?: readonly ReleaseContent[]
  /** The plan's line if a nearby folder has published the newest release. */
  neighbour?: readonly Change[]
  /** What the folder held before it was prepared again. */
  earlier?: KnownPod | undefined
  /** For `deploy`: the containers that `--image` names. */
  requested?: readonly string[] | undefined
  disclose?: boolean | undefined
  allowStale?: boolean | undefined
}

type Return = Timing & {
  kind: 'rollback' | 'cancel'
  to: Release
  /** The folder's, which only add detail to the plan. */
  initdata?: Initdata
  secrets?: SecretsSummary | undefined
}

export type Decision = Plan &
  Sending & {
    /** Absent if the release is disclosed, or not, as the newest one is. */
    disclosure?: 'begins' | 'ends' | undefined
    /** The next base, to write before sending and after it. Absent if the folder cannot record one. */
    base?: { proposed: MergeBase; sent: MergeBase }
    /** The release would not fit into a transaction with its settings, and goes without them. */
    isUnrecorded?: boolean
  }

/** A cancellation publishes nothing, so each reader derives the record that it would have. */
export function newestRecord({ releases, cancelled, base }: Facts): SettingsRecord | undefined {
  const stored = openRecord(releases.pending ?? releases.current, base)
  return cancelled ? returnTo(openRecord(cancelled, base), stored) : stored
}

/** @throws UsageError if disclosure would publish an API key */
export function decideRelease(facts: Facts, intent: Publication | Return): Decision {
  const { releases } = facts
  const [head, record] = [releases.pending ?? releases.current, newestRecord(facts)]
  // If the head is one of this folder's proposals, the folder has seen all of its settings.
  const isOwn = head && record?.id && facts.base.proposals?.includes(record.id)
  const base = isOwn ? moveBase(facts.base, head, record.settings, record) : facts.base
  const state = { releases, head, record, base }
  return intent.kind === 'publish' ? decidePublication(state, intent) : decideReturn(state, intent)
}

type State = Facts & { head: Release | undefined; record: SettingsRecord | undefined }

function decidePublication(state: State, intent: Publication): Decision {
  const { releases, head, base } = state
  const { folder } = intent
  const discloses = intent.disclose === true || folder.disclose === true
  const wanted = folder.settings && withDisclosureSetting(folder.settings, discloses)
  const comparison = compare(state, { ...intent, folder: { ...folder, settings: wanted } })
  const plan = planPublication(releases, folder, intent.predecessors, comparison)
  const isNew = !isSame(head, plan.content)
  const bare = discloses
    ? withDisclosure(plan.content, folder)
    : keepDisclosure(plan.content, isNew ? undefined : head)
  const disclosure = compareDisclosure(head, bare)
  const changes = new Set([
    ...(isNew && !plan.changes.some(({ subject }) => subject === 'app')
      ? (intent.neighbour ?? [])
      : []),
    ...plan.changes,
    ...(disclosure ? [DISCLOSURE_LINES[disclosure]] : []),
    // The plan of an unchanged release is empty, but disclosure sends that release again.
    ...((disclosure && comparison?.changes) || []),
  ])
  // The folder of another app has nothing to pull.
  const isForeign = !state.record && [...changes].some((one) => one.confirmation === 'other-app')
  const lines = [...changes].filter((one) => !isForeign || one.confirmation !== 'unseen-change')
  const known = [folder, intent.earlier ?? {}]
  const recorded = releases.current && openRecord(releases.current, base)?.settings
  const decision = {
    ...explainPod({ content: bare, changes: lines }, releases.current, known, recorded),
    ...decideSending(releases, bare, intent),
    disclosure,
  }
  if (wanted === undefined) return decision

  const record = recordOf(state, intent, withDisclosureSetting(wanted, isDisclosed(bare)))
  const release = workloadId(bare)
  const proposal = decision.mustSend && {
    proposals: append(base.proposals, record.id).slice(-MAX_SUPERSEDED),
    ...(release !== base.release && {
      proposed: release,
      // If the chain has this id already, its disclosure holds until the transaction arrives.
      isProposalDisclosed: isDisclosed(head && workloadId(head) === release ? head : bare),
    }),
  }
  // An unchanged release is never refused, but a disclosure that the folder has not seen must not enter its base.
  const isUnchecked = !isNew && !disclosure && (comparison?.changes.length ?? 0) > 0
  const sent = isUnchecked
    ? { ...base, ...(comparison?.isBehind && { release, settings: wanted }) }
    : moveBase(base, bare, record.settings, decision.mustSend ? record : state.record)
  return {
    ...decision,
    ...attach(bare, record, base),
    base: { proposed: { ...base, ...proposal }, sent },
  }
}

/** The record of the release that the folder is about to send. */
function recordOf(
  { record: before, base }: State,
  { git, allowStale, disclose, folder, requested = [] }: Publication,
  settings: Settings,
): SettingsRecord {
  const hasCommit = git.contained.includes(before?.commit ?? '')
  // A release that overrides the chain's changes does not follow from the commits before it.
  const commit = allowStale && !hasCommit ? undefined : git.commit
  const isStrict = isEnforced('image-history', { strict: folder.strict, optIns: [] })
  const supplied = [...requested, ...((isStrict && git.unpinned) || [])]
  const next = {
    settings,
    commit,
    base: base.release,
    requested: supplied,
    overridden: folder.overridden,
  }
  return follow(before, next, (name, old) => {
    const holdsOld = (git.hasBase && !allowStale) || (hasCommit && !isFromFlag(name, before))
    const isFlag = name === DISCLOSE ? disclose && !folder.disclose : isFromFlag(name, next)
    // A chosen image may replace an unseen one, so a withdrawn image stays withdrawn until it is restored.
    const earlier = isStrict && containerOf(name) ? before?.changes?.[name]?.withdrawn : undefined
    const withdrawn = earlier?.filter((one) => one !== '' && one !== old)
    return { ...(holdsOld && !isFlag && { commit }), ...(withdrawn && { withdrawn }) }
  })
}

function decideReturn({ releases, head, record: before, base }: State, intent: Return): Decision {
  const { current, pending } = releases
  const plan = planRollback(releases, intent.to, intent.secrets, intent)
  // The values of an earlier disclosed release are public already.
  const changes = explainPod(plan, current, [intent]).changes.map((change) =>
    CREDENTIAL_ROWS.some((row) => row === change.confirmation) ? withoutFlag(change) : change,
  )
  const sending = decideSending(releases, plan.content, intent)
  const mustSend = intent.kind === 'cancel' ? pending !== undefined : sending.mustSend
  const isPastCurrent = pending !== undefined && !isSame(current, intent.to)
  const from = isPastCurrent ? returnTo(before, openRecord(current, base)) : before
  const record = mustSend && from ? returnTo(from, openRecord(intent.to, base)) : undefined
  const seen = append(base.seen, isPastCurrent && before ? from?.id : undefined)
  const next = {
    ...withdraw(base, releases, intent.to),
    ...(record && { seen: append(seen, record.id) }),
  }
  return {
    ...(record ? attach(plan.content, record, base) : plan),
    ...sending,
    changes,
    mustSend,
    disclosure: compareDisclosure(head, plan.content),
    base: { proposed: next, sent: next },
  }
}

function compare(
  { head, record, base }: State,
  { folder: { settings, secrets }, git, isOutdated, requested }: Publication,
): BaseComparison | undefined {
  if (head === undefined || settings === undefined) return undefined
  const { superseded = [], secrets: onChain } = parseReleaseInfo(head) ?? {}
  // After a rollback, the chain has a release of an old commit, which every checkout contains.
  const followsBase =
    [...superseded, record?.base].some((id) => id !== undefined && id === base.release) ||
    superseded.length >= MAX_SUPERSEDED
  // Once the chain has lost a secret too, a variable of that name is somebody's setting.
  const removedSecrets = Object.keys(onChain?.entries ?? {})
    .map(nameOfEntry)
    .filter((name) => Object.hasOwn(secrets.listing?.summary.removed ?? {}, name))
  const commits = isOutdated ? [] : git.contained
  const hasCommit = followsBase && commits.includes(record?.commit ?? '')
  const hasSeenHead = base.release === workloadId(head) && base.seen?.includes(record?.id ?? '')
  const isOlder = git.isOlder && !hasSeenHead
  const own = { base, settings, removedSecrets, requested }
  return compareWithBase({ ...own, head, record, commits, hasCommit, isOlder })
}

function attach(
  content: ReleaseContent,
  record: SettingsRecord,
  base: MergeBase,
): Pick<Decision, 'content' | 'isUnrecorded'> {
  const recorded = withRecord(content, record, base)
  return fitsTransaction(recorded) ? { content: recorded } : { content, isUnrecorded: true }
}

/** An unchanged release stays disclosed, also if it is sent again to close its window. Nothing new becomes public. */
function keepDisclosure(content: ReleaseContent, same: ReleaseContent | undefined): ReleaseContent {
  const disclosed = Object.entries(same?.publicEnv ?? {}).filter(
    ([name]) => name === DISCLOSURE || name === DISCLOSED_FILES,
  )
  return { ...content, publicEnv: { ...content.publicEnv, ...Object.fromEntries(disclosed) } }
}

function compareDisclosure(
  head: ReleaseContent | undefined,
  next: ReleaseContent,
): Decision['disclosure'] {
  if (isDisclosed(head) === isDisclosed(next)) return undefined
  return isDisclosed(next) ? 'begins' : 'ends'
}

const DISCLOSURE_LINES: Readonly<Record<'begins' | 'ends', Change>> = {
  begins: {
    subject: 'variable',
    name: DISCLOSURE,
    action: 'add',
    detail: 'discloses the initdata',
  },
  ends: {
    subject: 'variable',
    name: DISCLOSURE,
    action: 'remove',
    detail: 'without --disclose, users cannot see what this release runs',
    ...needs('end-of-disclosure'),
  },
}
