/**
 * Two developers, a CI job, git and a chain. The model knows who has seen which change, and judges what
 * the rules permit. It imports nothing: releases and bases are opaque texts. Pure.
 * @module
 */

export type Values = { level: number; image: number; disclose: boolean; option: boolean }
type Name = keyof Values
const NAMES: readonly Name[] = ['level', 'image', 'disclose', 'option']

export type OnChain = { current: string; pending?: string; cancelled?: string }
export type Git = {
  /** If it holds the command's settings, and whether it holds the base too. */
  commit?: string | undefined
  hasNotes?: boolean
  ancestors: string[]
  descendants: string[]
}
export type Command = { values: Values; git: Git; hasImage: boolean; allowStale: boolean }
export type Result = {
  isStale: boolean
  /** What the command sends, and the values that a reader of the chain finds in it. */
  sent?: { release: string; values: Values } | undefined
  base: { proposed: string; sent: string }
}

/** The rules under test. */
export type Rules = {
  emptyBase: string
  deploy: (chain: OnChain | undefined, base: string, command: Command) => Result
  giveUp: (chain: OnChain, base: string, to: string, isCancel: boolean) => Result
}

type Change = {
  /** The event that made it. */
  by: string
  /** Its author had the value before from git too, so whoever has this commit has seen the change. */
  commit?: string | undefined
  /** The value that a rollback or a cancellation took from the setting. */
  withdrawn?: Values[Name]
}

/** A release, a rollback or a cancellation. Equal changes of an equal chain are one event. */
export type Event = {
  id: string
  release: string
  values: Values
  /** The last change of each setting. */
  changes: Partial<Record<Name, Change>>
  /** The commit that holds all values, apart from an image that a flag named. */
  commit?: string | undefined
  hasImage?: boolean
  /** This event or an earlier one cannot be seen from commits alone. */
  needsNotes?: boolean
  /** The changes that an outdated proposal has undone, as `name=event`, until the setting changes again. */
  overwritten?: string[]
}

/** `release/sources.json`, and what its writers knew. */
export type Notes = {
  base: string
  /** Events whose changes they have had. */
  seen: string[]
  /** Events after which they had the whole release. */
  own: string[]
}

export const unique = <T>(items: readonly T[]): T[] => [...new Set(items)].sort()

export function nextEvent(
  head: Event | undefined,
  sent: { release: string; values: Values },
  idOf: (text: string) => string,
  describe: (name: Name) => Omit<Change, 'by'> = () => ({}),
): Event {
  const id = idOf(JSON.stringify([head?.id, sent.values]))
  const changes = { ...head?.changes }
  for (const name of head ? differing(head.values, sent.values) : [])
    changes[name] = { by: id, ...describe(name) }
  const overwritten = (head?.overwritten ?? []).filter((one) =>
    NAMES.some((name) => one.startsWith(`${name}=`) && changes[name]?.by !== id),
  )
  return { id, ...sent, changes, overwritten }
}

/** Whether a checkout of these commits and notes knows of the event's value of a setting. */
export function hasSeen(event: Event, name: Name, notes: Notes, ancestors: string[]): boolean {
  const { by, commit = '' } = event.changes[name] ?? {}
  return by === undefined || notes.seen.includes(by) || ancestors.includes(commit)
}

const differing = (a: Values, b: Values): Name[] => NAMES.filter((name) => a[name] !== b[name])

const isSamePod = (a: Values, b: Values): boolean =>
  differing(a, b).every((name) => name === 'disclose')

/** The events that last changed the settings in which these values agree with the event's. */
export const agreeing = (event: Event, values: Values): string[] =>
  NAMES.flatMap((name) => (event.values[name] === values[name] && event.changes[name]?.by) || [])

export const FAULTS = {
  undone: 'a change of somebody else is undone without a flag',
  restored: 'a rollback or a cancellation is undone without a flag',
  public: 'something becomes public that the user did not choose',
  stale: 'an up-to-date folder is called stale',
  lost: 'the chain does not get what the command accepted',
} as const
export type Fault = keyof typeof FAULTS

type Situation = {
  head: Event
  notes: Notes
  /** Every value that a rollback or a cancellation has withdrawn, as `name=value`. */
  withdrawn: readonly string[]
}

/** Judges a `deploy` that has no flag but `--image`. */
export function judgeDeploy(
  { head, notes, withdrawn }: Situation,
  { values, git, hasImage }: Command,
  { isStale, sent }: Result,
): Fault | undefined {
  if (isStale) {
    const hasItsImage = !head.hasImage || hasImage || values.image === head.values.image
    const hasItsCommit = git.ancestors.includes(head.commit ?? '') && hasItsImage
    // No commit shows that the chain has lost a change which the folder has seen.
    const hasLostChange = differing(head.values, values).some((name) =>
      notes.seen.some((by) => head.overwritten?.includes(`${name}=${by}`)),
    )
    const isUpToDate =
      notes.own.includes(head.id) || (hasItsCommit && !head.needsNotes && !hasLostChange)
    const restores = differing(head.values, values).some((name) =>
      withdrawn.includes(`${name}=${values[name]}`),
    )
    return isUpToDate && !restores ? 'stale' : undefined
  }
  const after = sent?.values ?? head.values
  if (!isSamePod(after, values)) return 'lost'
  if (values.disclose && !after.disclose) return 'lost'
  const changed = differing(head.values, after)
  if (after.disclose && !values.disclose && changed.length > 0) return 'public'
  for (const name of changed) {
    const isRestored = head.changes[name]?.withdrawn === after[name]
    const isChosen = name === 'image' && hasImage
    if (!isRestored && (isChosen || hasSeen(head, name, notes, git.ancestors))) continue
    return name === 'disclose' && after.disclose ? 'public' : isRestored ? 'restored' : 'undone'
  }
  return undefined
}

/** A rollback is its own consent. It must publish the earlier release as it was. */
export function judgeReturn(head: Event, to: Event, { isStale, sent }: Result): Fault | undefined {
  const after = sent?.values ?? head.values
  if (isStale) return 'stale'
  if (sent && after.disclose && !to.values.disclose) return 'public'
  return isSamePod(after, to.values) ? undefined : 'lost'
}

/** A proposal has every setting, so it undoes the changes that were made since it was written. */
export const listOverwritten = (head: Event, proposal: Event): string[] =>
  NAMES.filter((name) => proposal.changes[name]?.by !== proposal.id).flatMap((name) => {
    const earlier = (head.overwritten ?? []).filter((one) => one.startsWith(`${name}=`))
    const by = head.values[name] === proposal.values[name] ? undefined : head.changes[name]?.by
    return by === undefined ? earlier : [...earlier, `${name}=${by}`]
  })

export const listWithdrawn = (from: Values, to: Values): string[] =>
  differing(from, to).map((name) => `${name}=${from[name]}`)
