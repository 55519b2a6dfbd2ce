/**
 * Evaluates the EpochLog: which output won each epoch (docs/explanation/protocol.md, Epochs). This
 * is a pure function of the log, so every operator and helper gets the same result.
 *
 * Entries and complaints are taken in chain order. An entry wins its epoch when, at its position in
 * the log,
 *   - it follows the last winner that was not voided (`prev`), or starts the log as a fresh or an
 *     imported key, in an epoch that no winner had before, voided ones included, and that
 *     skips at most 1,024 numbers;
 *   - it was posted in time: after the veto window of the output it follows, and no later than its
 *     own `postBy`;
 *   - its members are those that the rules of admission give for the chain's operator set at its
 *     config block, which is no older than its predecessor's and not stale;
 *   - it continues its predecessor: same master public key, at least t_old dealings, all by old
 *     members not barred;
 *   - it carries a valid certificate.
 * A valid complaint against one of its dealings, in a block up to its `vetoBy`, voids a winner: its
 * epoch stays used, its predecessor is the last winner again, and the accused dealer's dealings do
 * not count for eight epochs, or a day. A valid repudiation (`repudiation.ts`) drops a doubtful
 * winner and all later ones. Everything else in the log is ignored.
 *
 * An output's polynomial degree and master public key are not verified here, but wherever the
 * output is used (`verifyOutput`).
 * @module
 */
import { equalBytes } from '../bytes.ts'
import type { Address, BlockRef, Hash32, OperatorInfo } from '../chain/types.ts'
import { thresholdOf } from '../crypto/bls.ts'
import { isEigenxError, unlessRefused } from '../errors.ts'
import { admittedOperators, tenuresAfter } from './admission.ts'
import { type Changes, changesAfter, changesWithout } from './changes.ts'
import { messageKind } from './codec.ts'
import { accusedDealing, parseComplaint, verifyComplaint } from './complaint.ts'
import { blobHash } from './dealing.ts'
import { outputHash, parseCertifiedBody, verifyCertificate } from './output.ts'
import { removalsAfter } from './removals.ts'
import { repudiatedLink } from './repudiation.ts'
import { isGenesis, isOrigin } from './terms.ts'
import type {
  Certificate,
  CertifiedOutput,
  Domain,
  LogComplaint,
  LogEntry,
  LogPosition,
  Output,
  Terms,
} from './types.ts'
import type { Winner } from './winner.ts'

export type { Winner }

/**
 * A dealer convicted in epoch e deals again from epoch e + BARRED_EPOCHS + 1, or once a config
 * block is BARRED_SECONDS younger than the complaint: if too few others hold shares, no epoch can
 * complete without it, and a bar that counted only epochs would never end.
 */
const BARRED_EPOCHS = 8
const BARRED_SECONDS = 86_400
/** Longest time from the config block to the entry, so that a past operator set cannot certify. */
export const MAX_CONFIG_AGE_SECONDS = 21_600
/** As many as a checkpoint can list. */
export const MAX_CONVICTIONS = 255
/** Honest entries skip none. Without a limit, one forged entry could take the last number. */
const MAX_SKIPPED_EPOCHS = 1024
/**
 * A repudiation is recorded as a conviction of this address. Checkpoints of every version carry it,
 * and their readers then do not resume before it (`isReachedBy`).
 */
const NOBODY: Address = `0x${'00'.repeat(20)}`

export type LogState = {
  /**
   * Winners that were not voided, oldest first. Readers drop old ones, so there may be gaps before
   * the active one.
   */
  winners: readonly Winner[]
  /** The lowest number that the next epoch may have. */
  nextEpoch: number
  /** Convicted dealers and their last conviction. */
  convictions: ReadonlyMap<Address, Conviction>
  /** Self-announced key changes and leaves of the last hour; see `changes.ts`. */
  changes: Changes
}

export type Conviction = {
  epoch: number
  /** Timestamp of the complaint's block, Unix seconds. */
  at: number
}

export const EMPTY_LOG: LogState = {
  winners: [],
  nextEpoch: 0,
  convictions: new Map(),
  changes: [],
}

/** Operator sets by config block hash, for blocks that are on the chain at that height. */
export type OperatorSets = ReadonlyMap<
  Hash32,
  { number: bigint; timestamp: number; operators: readonly OperatorInfo[] }
>

export type LogEvents = {
  entries: readonly LogEntry[]
  complaints: readonly LogComplaint[]
}

/**
 * The config block whose operator set decides whether an entry wins at this position of the log;
 * `undefined` if it loses under any set. Anybody can post, so this filter keeps junk from causing
 * chain reads.
 */
export function decidingBlock(
  domain: Domain,
  state: LogState,
  entry: LogEntry,
): BlockRef | undefined {
  return eligibleClaim(domain, state, entry)?.output.configBlock
}

/**
 * The outputs of the entries that are consistent in themselves, and could lose only by their
 * position or their operator set. Cheap: no signature is verified.
 */
export function claimsOf(
  domain: Domain,
  entries: readonly LogEntry[],
): readonly { entry: LogEntry; output: Output }[] {
  return entries.flatMap((entry) => {
    const output = readClaim(domain, entry)?.output
    return output === undefined ? [] : [{ entry, output }]
  })
}

/** A post of the log and where it is. */
export type LogEvent = { at: LogPosition } & (
  | { entry: LogEntry; complaint?: undefined }
  | { entry?: undefined; complaint: LogComplaint }
)

export function inChainOrder({ entries, complaints }: LogEvents): LogEvent[] {
  return [
    ...entries.map((entry): LogEvent => ({ at: entry, entry })),
    ...complaints.map((complaint): LogEvent => ({ at: complaint, complaint })),
  ].sort((a, b) => comparePositions(a.at, b.at))
}

/** The state after one event; `EMPTY_LOG` is the state before all of them. */
export function applyEvent(
  domain: Domain,
  state: LogState,
  event: LogEvent,
  sets: OperatorSets,
): LogState {
  if (event.entry !== undefined) return applyEntry(domain, state, event.entry, sets)
  const apply =
    messageKind(event.complaint.body) === 'repudiation' ? applyRepudiation : applyComplaint
  return apply(domain, state, event.complaint)
}

function comparePositions(a: LogPosition, b: LogPosition): number {
  return Number(a.block.number - b.block.number) || a.logIndex - b.logIndex
}

/** The last winner that was not voided. */
export function lastWinner(state: LogState): Winner | undefined {
  return state.winners.at(-1)
}

/** Whether a convicted dealer is still excluded from dealing in this epoch. */
export function isBarred(
  state: LogState,
  dealer: Address,
  { epoch, configBlock }: Pick<Terms, 'epoch' | 'configBlock'>,
): boolean {
  const conviction = state.convictions.get(dealer)
  return (
    conviction !== undefined &&
    epoch <= conviction.epoch + BARRED_EPOCHS &&
    configBlock.timestamp <= conviction.at + BARRED_SECONDS
  )
}

/**
 * The key version that is active at a time: the winner with the greatest `activateAt` not after it.
 * Times before the oldest kept winner get the oldest kept one, unless that is the genesis: then
 * there was no key yet.
 * @param seconds - Unix seconds.
 */
export function versionAt<T extends { output: Pick<Output, 'activateAt' | 'prev'> }>(
  winners: readonly T[],
  seconds: number,
): T | undefined {
  const active = winners.findLast((winner) => winner.output.activateAt <= seconds)
  if (active !== undefined) return active
  const oldest = winners[0]
  return oldest === undefined || isGenesis(oldest.output) ? undefined : oldest
}

/**
 * An entry is parsed once, but used three times: to select its operator set, to evaluate it, and
 * again when it is final.
 */
const claims = new WeakMap<LogEntry, { domain: Domain; claim: CertifiedOutput | undefined }>()

/** The entry's output and certificate, unless it is invalid in every log and under every set. */
function readClaim(domain: Domain, entry: LogEntry): CertifiedOutput | undefined {
  const known = claims.get(entry)
  if (known?.domain === domain) return known.claim
  const claim = parseClaim(domain, entry)
  claims.set(entry, { domain, claim })
  return claim
}

function parseClaim(domain: Domain, entry: LogEntry): CertifiedOutput | undefined {
  const parsed = unlessRefused(() => parseCertifiedBody(entry.body))
  if (parsed === undefined) return undefined
  const { output, certificate } = parsed
  const isConsistent =
    output.epoch === entry.epoch && isInTime(output, entry) && hasEnoughSigners(output, certificate)
  const hash = isConsistent ? outputHash(domain, output) : undefined
  return hash === entry.outputHash ? { output, hash, certificate } : undefined
}

/**
 * The entry's output and certificate, if it passes every rule at this position of the log except
 * those about its operator set and signatures.
 */
function eligibleClaim(
  domain: Domain,
  state: LogState,
  entry: LogEntry,
): CertifiedOutput | undefined {
  // The event carries the epoch, so most junk is dropped without parsing.
  const claim = entry.epoch < state.nextEpoch ? undefined : readClaim(domain, entry)
  if (claim === undefined) return undefined
  const { output } = claim
  const previous = lastWinner(state)
  const isEligible =
    (previous === undefined
      ? isOrigin(output)
      : output.prev === previous.hash &&
        output.epoch <= state.nextEpoch + MAX_SKIPPED_EPOCHS &&
        comesAfter(output, entry, previous.output)) && continuesKey(state, output, previous?.output)
  return isEligible ? claim : undefined
}

function applyEntry(
  domain: Domain,
  state: LogState,
  entry: LogEntry,
  sets: OperatorSets,
): LogState {
  const claim = eligibleClaim(domain, state, entry)
  if (claim === undefined) return state
  const { output } = claim
  const set = sets.get(output.configBlock.hash)
  const isOnChain =
    set !== undefined &&
    set.number === output.configBlock.number &&
    set.timestamp === output.configBlock.timestamp
  const previous = lastWinner(state)
  const members = isOnChain ? admittedOperators(domain, output, set.operators, previous) : undefined
  if (members === undefined) return state
  try {
    verifyCertificate({ domain, ...claim }, members)
  } catch (error) {
    if (isEigenxError(error)) return state
    throw error
  }
  const at = { block: entry.block, logIndex: entry.logIndex }
  const { timestamp } = entry.block
  const tenures = tenuresAfter(previous?.tenures, output, timestamp)
  const winner = { ...claim, body: entry.body, blob: blobHash(entry.body), at, tenures }
  return {
    ...state,
    winners: [...state.winners, { ...winner, ...removalsAfter(previous, output, at) }],
    nextEpoch: output.epoch + 1,
    changes:
      previous === undefined
        ? state.changes
        : changesAfter(state.changes, previous.output, output, timestamp),
  }
}

function isInTime({ configBlock, postBy, vetoBy, activateAt }: Output, entry: LogEntry): boolean {
  const posted = entry.block.timestamp
  return (
    posted <= postBy &&
    postBy <= vetoBy &&
    vetoBy <= activateAt &&
    configBlock.number < entry.block.number &&
    posted - configBlock.timestamp <= MAX_CONFIG_AGE_SECONDS
  )
}

/** Nothing may be built on an output that can still be voided. */
function comesAfter(output: Output, entry: LogEntry, previous: Output): boolean {
  return (
    entry.block.timestamp > previous.vetoBy &&
    output.activateAt > previous.activateAt &&
    output.configBlock.number >= previous.configBlock.number
  )
}

/** Whether a threshold of members is listed. The signatures are not verified here. */
function hasEnoughSigners({ members, threshold }: Output, { signatures }: Certificate): boolean {
  const addresses = new Set(members.map((member) => member.address))
  return (
    threshold === thresholdOf(members.length) &&
    signatures.length >= threshold &&
    signatures.every(({ operator }) => addresses.has(operator))
  )
}

/** Who may deal: the members of the previous output, or all members of a first output. */
export function dealersOf(terms: Terms, previous: Terms | undefined): readonly Address[] {
  return (previous ?? terms).members.map((member) => member.address)
}

/**
 * The minimum number of dealings: the previous output's threshold. A DKG also needs at least as
 * many dealers as an output must have members.
 */
export function dealingsNeeded(terms: Terms, previous: Terms | undefined): number {
  const { threshold } = previous ?? terms
  return isGenesis(terms) ? Math.max(threshold, terms.admission.leastMembers) : threshold
}

/**
 * The dealing rules that do not need the dealings themselves: who dealt, how many, for which key.
 */
export function continuesKey(
  state: LogState,
  output: Output,
  previous: Output | undefined,
): boolean {
  const dealers = dealersOf(output, previous)
  return (
    output.dealings.length >= dealingsNeeded(output, previous) &&
    output.dealings.every(
      ({ dealer }) => dealers.includes(dealer) && !isBarred(state, dealer, output),
    ) &&
    (previous === undefined || equalBytes(previous.mpk, output.mpk))
  )
}

function applyComplaint(domain: Domain, state: LogState, event: LogComplaint): LogState {
  const accused = lastWinner(state)
  if (
    accused === undefined ||
    event.epoch !== accused.output.epoch ||
    event.block.timestamp > accused.output.vetoBy
  )
    return state
  const dealer = convict(domain, accused.output, event.body)
  if (dealer === undefined) return state
  return {
    ...state,
    winners: state.winners.slice(0, -1),
    changes: changesWithout(state.changes, accused.at.block.timestamp),
    convictions: withConviction(state, dealer, {
      epoch: accused.output.epoch,
      at: event.block.timestamp,
    }),
  }
}

function applyRepudiation(domain: Domain, state: LogState, event: LogComplaint): LogState {
  const at = event.block.timestamp
  const link = repudiatedLink(domain, state.winners, event.body, at)
  if (link === undefined) return state
  const { output, at: posted } = link.successor
  return {
    ...state,
    winners: state.winners.slice(0, state.winners.indexOf(link.successor)),
    changes: state.changes.filter(([, since]) => since < posted.block.timestamp),
    convictions: withConviction(state, NOBODY, { epoch: output.epoch, at }),
  }
}

/** Forged outputs can convict any number of addresses. The bars of the oldest have long ended. */
function withConviction(
  { convictions }: LogState,
  dealer: Address,
  conviction: Conviction,
): LogState['convictions'] {
  const others = [...convictions].filter(([address]) => address !== dealer)
  others.sort(([, a], [, b]) => a.epoch - b.epoch)
  return new Map(others.slice(1 - MAX_CONVICTIONS)).set(dealer, conviction)
}

/** @returns The dealer that the complaint convicts, when its dealing is part of the output. */
function convict(domain: Domain, output: Output, body: Uint8Array): Address | undefined {
  return unlessRefused(() => {
    const complaint = parseComplaint(body)
    const { dealing, hash } = accusedDealing(complaint)
    const used = output.dealings.some((entry) => entry.hash === hash)
    if (!used) return undefined
    verifyComplaint(domain, output, complaint)
    return dealing.dealer
  })
}
