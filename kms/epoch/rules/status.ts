/**
 * The epoch protocol's status as one operator sees it: the phase, who has dealt and signed, who is
 * late, and the next deadlines. It contains no secrets.
 * @module
 */
import type { Address } from '../../../sdk/chain/types.ts'
import { isBarred, lastWinner } from '../../../sdk/protocol/log.ts'
import type { RepeatedFailure } from '../failures.ts'
import type { RecoveryStatus } from '../recovery/state.ts'
import { compareWithList } from './member-list.ts'
import { removalStatus } from './removals.ts'
import {
  admissionOf,
  type EpochOptions,
  eligibleOperators,
  isCertified,
  isSettled,
  type NodeState,
  nextCommittee,
  type View,
} from './state.ts'

export const PHASES = ['idle', 'opening', 'dealing', 'certifying', 'posting', 'settling'] as const

type Phase = (typeof PHASES)[number]

/** Who may be responsible for a reshare that does not finish. */
export type Findings = {
  /** Proved by a complaint in the log. */
  barredDealers: readonly Address[]
  /** Members that have registered another signing key since the last output. */
  newSigningKeys: readonly Address[]
  /** Their attempts have timed out, which any faulty member can cause. */
  failedProposers: readonly Address[]
  /** See `disputes.ts`. */
  disputes: readonly { member: Address; claimants: readonly Address[]; isEstablished: boolean }[]
}

export type EpochStatus = ReturnType<typeof epochStatus> &
  Partial<Findings> & {
    /** The latest output in the log, which may not be final or active yet. */
    latest?: { epoch: number; shareHeld: boolean; threshold?: number } | undefined
    /** Whether this operator is in the on-chain operator set; absent until that has been read. */
    registered?: boolean | undefined
    recovery?: RecoveryStatus | undefined
    failures?: readonly RepeatedFailure[] | undefined
    /** Whether a conviction keeps this operator from dealing in the next epoch. */
    barred?: boolean | undefined
    /** The oldest output in the log that may be forged. */
    unverifiedEpoch?: number | undefined
    /** Members that have not confirmed their share, so that this operator keeps an older one. */
    unconfirmed?: readonly Address[] | undefined
    /** How long a new encryption key has waited to replace the one in the last output. */
    keyOverdueSeconds?: number | undefined
  }

/** An epoch counts as stalled after this many attempt timeouts. */
const STALLED_TIMEOUTS = 5

/**
 * @param now - Unix milliseconds.
 * @param since - Since when a reshare has been due or repeated, and since when a leave has waited.
 */
export function epochStatus(
  state: NodeState,
  view: View,
  options: Pick<
    EpochOptions,
    'reshareSeconds' | 'attemptMs' | 'admission' | 'named' | 'exactMembers'
  >,
  now: number,
  since: Partial<Record<'due' | 'repeated' | 'leave', number | undefined>> = {},
) {
  // A time that is not set is not long ago.
  const isLongAgo = (at: number = now): boolean => now - at > STALLED_TIMEOUTS * options.attemptMs
  const settled = state.log.winners.findLast((winner) => isSettled(winner, state))
  const phase = phaseOf(state, view)
  const openedAt = state.opened?.epoch === state.log.nextEpoch ? state.opened.at : undefined

  // `view.pending` includes the entries that are not final yet; `state.log` does not.
  const newest = lastWinner(view.pending) ?? lastWinner(state.log)
  const lastFinal = lastWinner(state.log)
  const awaitsActivation = newest !== undefined && newest.output.activateAt > now / 1000

  return {
    /** Epoch of the newest settled output, and its version. */
    epoch: settled?.output.epoch,
    activateAt: settled?.output.activateAt,
    /** `idle`, or the phase of the newest open attempt; `settling` once the log has an output. */
    phase,
    nextEpoch: state.log.nextEpoch,
    /** Final chain time this node has seen, Unix seconds. */
    finalTime: state.finalTime,

    /** Unix milliseconds at which this node first saw the current epoch open. */
    openedAt,
    /** A reshare is overdue: its attempts fail, none can start, or its entry was voided. */
    stalled:
      (phase !== 'settling' && [openedAt, since.due].some(isLongAgo)) ||
      [since.repeated, since.leave].some(isLongAgo),

    /**
     * Unix seconds from which the next epoch is due; `undefined` if only a change of members or
     * keys triggers one.
     */
    nextEpochAt:
      options.reshareSeconds > 0 && lastFinal !== undefined
        ? lastFinal.output.activateAt + options.reshareSeconds
        : undefined,
    /**
     * Unix seconds at which the newest output in the log, final or not, becomes active; `undefined`
     * if no activation is pending.
     */
    nextActivation: awaitsActivation ? newest.output.activateAt : undefined,

    attempts: state.attempts.map(({ attemptId, dealings, candidates }) => ({
      attemptId,
      dealings: dealings.length,
      good: dealings.filter((dealing) => dealing.status === 'good').length,
      signatures: Math.max(0, ...candidates.map((candidate) => candidate.signatures.length)),
    })),
    ...participationOf(state, phase),
    ...membersStatus(state, view, options),
  }
}

export function isBarredNext(operator: Address, { pending, operators }: View): boolean {
  if (operators === undefined) return false
  return isBarred(pending, operator, { epoch: pending.nextEpoch, configBlock: operators.block })
}

function membersStatus(
  { log }: NodeState,
  view: View,
  options: Pick<EpochOptions, 'admission' | 'named' | 'exactMembers'>,
) {
  const { leastMembers, newcomerSeconds } = admissionOf(options, log)
  const nextMembers = nextCommittee(options, log, view)
  const at = view.operators?.block.timestamp ?? 0
  const waitingLeaves = (view.waitingLeaves ?? []).map(({ operator }) => operator)
  const tenures = [...(lastWinner(log)?.tenures ?? [])]
  return {
    /** Registered operators with an unexpired leave. */
    leaving: [...view.leaves.map(({ operator }) => operator), ...waitingLeaves].sort(),
    /** Those of them that stay members, because their leave would permit no committee. */
    ...(waitingLeaves.length > 0 && { waitingLeaves }),
    /** Members that are still in their newcomer period. */
    newcomers: tenures
      .filter(([, since]) => since + newcomerSeconds > at)
      .map(([address]) => address),
    /** Registered operators that the newcomer limit excludes from the next epoch. */
    waiting: eligibleOperators(view).filter((address) => !nextMembers.includes(address)),
    /** How many more operators must register before there can be another epoch. */
    membersMissing:
      view.operators === undefined ? 0 : Math.max(0, leastMembers - nextMembers.length),
    /**
     * Members of the next epoch that are not in `epoch.members`. This operator joins no epoch with
     * them.
     */
    unnamed: nextMembers.filter((address) => options.named?.includes(address) === false),
    /** How the next epoch's members differ from `epoch.exact_members`, if that is set. */
    ...(options.exactMembers &&
      view.operators && {
        listDifference: compareWithList(
          options.exactMembers,
          nextMembers,
          view.operators.operators,
        ),
      }),
    removals: removalStatus(log, view, nextMembers),
  }
}

function phaseOf(state: NodeState, view: View): Phase {
  const last = lastWinner(view.pending)
  if (last !== undefined && !isSettled(last, state)) return 'settling'
  const attempt = state.attempts.at(-1)
  if (attempt === undefined) return state.opened?.epoch === state.log.nextEpoch ? 'opening' : 'idle'
  if (attempt.candidates.length === 0) return 'dealing'
  return attempt.candidates.some((candidate) => isCertified(candidate, attempt.terms))
    ? 'posting'
    : 'certifying'
}

/** Who has dealt and who has signed in the newest attempt, and how many are required. */
function participationOf({ attempts, log }: NodeState, phase: Phase) {
  const attempt = attempts.at(-1)
  const { dealings = [], dealers = [], needed = 0, candidates = [], terms } = attempt ?? {}
  const dealt = dealings.filter(({ status }) => status !== 'bad').map(({ dealer }) => dealer)
  const [best] = candidates.toSorted((a, b) => b.signatures.length - a.signatures.length)
  const signed = (best?.signatures ?? []).map(({ operator }) => operator)
  const members = (terms?.members ?? []).map(({ address }) => address)
  const late =
    phase === 'dealing'
      ? dealers.filter((dealer) => !dealt.includes(dealer))
      : phase === 'certifying'
        ? members.filter((member) => !signed.includes(member))
        : absentFromLastOutput(log)
  return {
    dealt,
    dealingsNeeded: needed,
    signed,
    signaturesNeeded: terms?.threshold ?? 0,
    /**
     * While dealing, the dealers that have not dealt; while certifying, the members that have not
     * signed; otherwise the members that did not deal the newest output.
     */
    late,
  }
}

/** An epoch waits only seconds for unreachable members, so usually only its output reveals them. */
function absentFromLastOutput({ winners }: NodeState['log']): Address[] {
  // The dealers are the previous output's members. With only one output, its own members count.
  const [newest, before = newest] = winners.slice(-2).reverse()
  const dealt = newest?.output.dealings.map(({ dealer }) => dealer)
  const members = newest?.output.members.map(({ address }) => address)
  const couldDeal = before?.output.members.map(({ address }) => address) ?? []
  return couldDeal.filter((member) => members?.includes(member) && !dealt?.includes(member))
}
