/** The states of a team, and the steps between them. An edit and its deployment are one step. @module */
import {
  agreeing,
  type Command,
  type Event,
  type Fault,
  hasSeen,
  judgeDeploy,
  judgeReturn,
  listOverwritten,
  listWithdrawn,
  type Notes,
  nextEvent,
  type OnChain,
  type Rules,
  unique,
  type Values,
} from './model.ts'

/** Who sends: the command itself, at once or under a timelock, or a Safe. */
export const OWNERS = ['key', 'timelock', 'safe'] as const
export type Owner = (typeof OWNERS)[number]

/** `written` counts the commands that had written a base when these notes were written. */
type Tree = { values: Values; notes: Notes; written: number }
type Commit = Tree & { id: string; ancestors: string[] }
type Checkout = Tree & { head: Commit }

export type World = {
  developers: readonly Checkout[]
  /** The main branch, newest first. */
  origin: readonly Commit[]
  current: Event
  previous?: Event | undefined
  pending?: Event | undefined
  cancelled?: string | undefined
  /** In the Safe, oldest first. */
  proposals: readonly Event[]
  withdrawn: readonly string[]
}

export type Step = { text: string; fault?: Fault | undefined; world?: (() => World) | undefined }
export type Setup = {
  rules: Rules
  owner: Owner
  idOf: (text: string) => string
  /** Steps are only judged. */
  isLast?: boolean
}

const MAX_PROPOSALS = 2
const EDITS: readonly [string, (values: Values) => Values][] = [
  ['', (values) => values],
  [' raises the level and', (values) => ({ ...values, level: values.level + 1 })],
  [' lowers the level and', (values) => ({ ...values, level: values.level - 1 })],
  [' switches disclosure and', (values) => ({ ...values, disclose: !values.disclose })],
]

export function start({ rules, idOf }: Setup): World {
  const values = { level: 0, image: 0, disclose: false, option: false }
  const git = { ancestors: [], descendants: [] }
  const command = { values, git, hasImage: false, allowStale: false }
  const { sent, base } = rules.deploy(undefined, rules.emptyBase, command)
  if (sent === undefined) throw new Error('the first release was not sent')
  const current = nextEvent(undefined, sent, idOf)
  const tree = { values, notes: { base: base.sent, seen: [], own: [current.id] }, written: 0 }
  const head = commit(tree, [], idOf)
  const developers = [0, 1].map(() => ({ ...tree, head }))
  return { developers, origin: [head], current, proposals: [], withdrawn: [] }
}

export function listSteps(world: World, setup: Setup): Step[] {
  const steps: Step[] = []
  const images = [world.current, world.pending, world.previous, ...world.proposals]
  const image =
    1 + Math.max(...[...images, ...world.developers].map((one) => one?.values.image ?? 0))
  for (const [index, own] of world.developers.entries()) {
    const who = index === 0 ? 'A' : 'B'
    const keep = (next: World, checkout: Checkout): World => ({
      ...next,
      developers: next.developers.with(index, checkout),
    })
    for (const [edit, change] of EDITS) {
      const values = change(own.values)
      if (values.level < 0) continue
      steps.push(...deploy(world, setup, { who: who + edit, own, values, keep }))
      const pushed = push(world, { ...own, values }, keep, setup)
      if (pushed) steps.push({ text: `${who}${edit} pushes`, world: pushed })
    }
    const values = { ...own.values, image }
    steps.push(...deploy(world, setup, { who, own, values, keep, hasImage: true }))
    steps.push({ text: `${who} pulls`, world: () => keep(world, pull(world, own)) })
    steps.push(...commitOption(world, setup, { who, own, keep }))
    steps.push(...giveUp(world, setup, { who, own, keep }))
  }
  for (const [age, head] of world.origin.slice(0, 2).entries()) {
    const who = age === 0 ? 'the job' : 'the job of the commit before'
    const job = { who, own: { ...head, head }, keep: (next: World) => next }
    steps.push(...deploy(world, setup, { ...job, values: head.values }))
    const values = { ...head.values, image }
    steps.push(...deploy(world, setup, { ...job, values, hasImage: true }))
  }
  const [proposal, ...proposals] = world.proposals
  if (proposal)
    steps.push({
      text: 'the Safe executes',
      world: () => {
        const overwritten = listOverwritten(world.current, proposal)
        return confirm({ ...world, proposals }, { ...proposal, overwritten })
      },
    })
  const { pending } = world
  if (pending) steps.push({ text: 'the delay ends', world: () => confirm(world, pending) })
  return steps
}

type Actor = { who: string; own: Checkout; keep: (next: World, checkout: Checkout) => World }

const chainOf = ({ current, pending, cancelled }: World): OnChain => ({
  current: current.release,
  ...(pending && { pending: pending.release }),
  ...(cancelled && { cancelled }),
})

const isEqual = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b)

function deploy(
  world: World,
  { rules, owner, idOf, isLast }: Setup,
  { who, own, keep, values, hasImage = false }: Actor & { values: Values; hasImage?: boolean },
): Step[] {
  const head = world.pending ?? world.current
  const isClean = isEqual(own.head.values, hasImage ? own.values : values)
  const later = world.origin.filter(
    (one) => one !== own.head && one.ancestors.includes(own.head.id),
  )
  const git = {
    commit: isClean ? own.head.id : undefined,
    hasNotes: isEqual(own.notes, own.head.notes),
    ancestors: own.head.ancestors,
    descendants: later.map(({ id }) => id),
  }
  const command: Command = { values, git, hasImage, allowStale: false }
  const run = (allowStale: boolean) =>
    rules.deploy(chainOf(world), own.notes.base, { ...command, allowStale })
  const plain = run(false)
  const fault = judgeDeploy({ ...world, head, notes: own.notes }, command, plain)
  const text = `${who} ${owner === 'safe' ? 'proposes' : 'deploys'}${hasImage ? ' a new --image' : ''}`
  if (fault || isLast) return [{ text, fault }]
  const { sent, base } = plain.isStale ? run(true) : plain

  const finish = (isExecuted: boolean): World => {
    const hasHead = git.ancestors.includes(head.commit ?? '')
    const event = sent && {
      ...nextEvent(head, sent, idOf, (name) => {
        const isInGit = hasHead && !(name === 'image' && head.hasImage)
        const hadOld = isInGit || hasSeen(head, name, own.head.notes, git.ancestors)
        return hadOld && !(name === 'image' && hasImage) ? { commit: git.commit } : {}
      }),
      commit: git.commit,
      hasImage,
      // Notes that are committed and complete pass on all that came before.
      needsNotes:
        !isClean ||
        !git.hasNotes ||
        plain.isStale ||
        (!!head.needsNotes && !own.notes.own.includes(head.id)),
    }
    const result = event ?? head
    const notes = {
      base: sent && owner === 'safe' ? base.proposed : base.sent,
      seen: unique([...own.notes.seen, ...agreeing(result, values)]),
      own: unique([...own.notes.own, ...(isEqual(result.values, values) ? [result.id] : [])]),
    }
    const next = keep(world, write(world, { ...own, values }, notes))
    if (event === undefined) return next
    return isExecuted
      ? publish(next, event, owner)
      : { ...next, proposals: [...world.proposals, event] }
  }
  const full = text + (plain.isStale ? ' with --allow-stale' : '')
  if (owner !== 'safe' || sent === undefined) return [{ text: full, world: () => finish(true) }]
  const isQueued = world.proposals.some(({ release }) => release === sent.release)
  if (isQueued) return []
  return [
    { text: `${full}, and the Safe executes that`, world: () => finish(true) },
    { text: full, world: world.proposals.length < MAX_PROPOSALS ? () => finish(false) : undefined },
  ]
}

/** The push and its job are one step, so that a short history can change the option twice. */
function commitOption(world: World, setup: Setup, { who, own, keep }: Actor): Step[] {
  const values = { ...own.values, option: !own.values.option }
  const pushed = push(world, { ...own, values }, keep, setup)?.()
  const head = pushed?.origin[0]
  if (pushed === undefined || head === undefined) return []
  const job = `${who} switches an option and pushes, and the job`
  return deploy(pushed, setup, { who: job, own: { ...head, head }, values, keep: (next) => next })
}

/** `release rollback`, and `release cancel` while an upgrade is pending. */
function giveUp(world: World, setup: Setup, { who, own, keep }: Actor): Step[] {
  const { current, pending, previous } = world
  const [head, to] = [pending ?? current, pending ? current : previous]
  if (to === undefined) return []
  const steps: Step[] = []
  for (const isCancel of pending ? [false, true] : [false]) {
    const result = setup.rules.giveUp(chainOf(world), own.notes.base, to.release, isCancel)
    const sent = isCancel ? { release: to.release, values: to.values } : result.sent
    const finish = (): World => {
      const event = sent
        ? {
            ...nextEvent(head, sent, setup.idOf, (name) => ({ withdrawn: head.values[name] })),
            needsNotes: true,
          }
        : head
      const made = sent ? [event.id] : []
      const notes = {
        base: result.base.sent,
        seen: unique([...own.notes.seen, ...made]),
        own: unique([...own.notes.own, ...(own.notes.own.includes(head.id) ? made : [])]),
      }
      const withdrawn = unique([...world.withdrawn, ...listWithdrawn(head.values, to.values)])
      const next = keep({ ...world, withdrawn }, write(world, own, notes))
      if (isCancel) return { ...next, current: event, pending: undefined, cancelled: head.release }
      return sent ? publish(next, event, setup.owner) : next
    }
    const fault = judgeReturn(head, to, { ...result, sent })
    steps.push({ text: `${who} ${isCancel ? 'cancels' : 'rolls back'}`, fault, world: finish })
  }
  return steps
}

const publish = (world: World, event: Event, owner: Owner): World =>
  owner === 'timelock' ? { ...world, pending: event, cancelled: undefined } : confirm(world, event)

function confirm(world: World, event: Event): World {
  const { current } = world
  const isRepeated = isEqual({ ...current.values, disclose: event.values.disclose }, event.values)
  const previous = isRepeated ? world.previous : current
  return { ...world, current: event, previous, pending: undefined, cancelled: undefined }
}

function write({ developers, origin }: World, own: Checkout, notes: Notes): Checkout {
  if (isEqual(notes, own.notes)) return own
  const newest = Math.max(...[...developers, ...origin].map(({ written }) => written))
  return { ...own, notes, written: newest + 1 }
}

function commit({ values, notes, written }: Tree, parents: Commit[], idOf: Setup['idOf']): Commit {
  const id = idOf(JSON.stringify([values, notes, parents.map((one) => one.id)]))
  const ancestors = unique([id, ...parents.flatMap((one) => one.ancestors)])
  return { values, notes, written, id, ancestors }
}

/** Commits every file. Git refuses the push of a checkout that is behind. */
function push(world: World, own: Checkout, keep: Actor['keep'], { idOf }: Setup): Step['world'] {
  if (own.head.id !== world.origin[0]?.id) return undefined
  if (isEqual([own.values, own.notes], [own.head.values, own.head.notes])) return undefined
  return () => {
    const head = commit(own, [own.head], idOf)
    return keep({ ...world, origin: [head, ...world.origin] }, { ...own, head })
  }
}

/** In a conflict, the developer takes the branch's setting, and the base that was written last. */
function pull({ origin: [head] }: World, own: Checkout): Checkout {
  if (head === undefined) return own
  const merge = <K extends keyof Values>(name: K): Values[K] =>
    head.values[name] === own.head.values[name] ? own.values[name] : head.values[name]
  const values = {
    level: merge('level'),
    image: merge('image'),
    disclose: merge('disclose'),
    option: merge('option'),
  }
  const { notes, written } = head.written > own.written ? head : own
  return { values, notes, written, head }
}
