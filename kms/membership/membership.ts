/**
 * Joining and leaving an operator set: checks the progress of a join, and announces a leave.
 *
 * Clients derive the threshold from the number of registered operators, and must always find that
 * many shares. So a joining operator registers first, and then gets a share in a reshare. A leaving
 * operator stays registered, deals one last time, and deregisters once an output without it is
 * active.
 * @module
 */
import { lowerHex } from '../../sdk/bytes.ts'
import { parseSocket } from '../../sdk/chain/operators.ts'
import type { Address, OperatorInfo, OperatorSet } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import { EigenxError, refusalAsNothing, requestInvalid } from '../../sdk/errors.ts'
import { encodeLeave, leaveStatement, MAX_LEAVE_SECONDS } from '../../sdk/protocol/leave.ts'
import type { Domain, Leave } from '../../sdk/protocol/types.ts'
import type { OperatorKeys } from '../custody/signer.ts'
import type { SignerPort } from '../epoch/ports.ts'
import {
  agreedActiveOutput,
  DISAGREEMENT_HINT,
  pollOutput,
  pollPastActivation,
  type ReportedOutput,
  reportedOutputs,
} from './active-output.ts'
import type { MembershipDeps, OperatorReport } from './deps.ts'
import { keyName, mayHold, surveyHolders } from './holders.ts'
import { OTHER_KEY_HINT } from './signing-key.ts'

/** One item of a checklist. `next` says what to do if it is not done. */
export type ChecklistItem = {
  done: boolean
  text: string
  next: string
  /** A warning, not a failure. */
  optional?: boolean
}

export const REGISTER = 'eigenx-tee kms register'

/**
 * The checklist of this operator's join, in order. The process is queried at `publicUrl`, because a
 * thief's process may respond at the registered URL.
 */
export async function checkJoin(
  deps: MembershipDeps,
  keys: OperatorKeys,
  {
    withShares = true,
    publicUrl = '',
  }: { withShares?: boolean; publicUrl?: string | undefined } = {},
): Promise<ChecklistItem[]> {
  // The set is empty before its first operator registers.
  const set = await deps.membership.current().catch(refusalAsNothing('OPERATOR_SET_INVALID'))
  const { operator } = keys.signer
  const info = set?.operators.find(({ address }) => address.toLowerCase() === operator)
  const keyMatches = info !== undefined && sameKey(info.signingKey, keys.signingKey)
  const own = info && { ...info, socket: parseSocket(publicUrl) ?? info.socket }
  const shares = await Promise.all(
    (withShares ? keysOf(deps) : []).map(async (key) => {
      const poll = async (): Promise<ShareFacts> => ({
        active: set && (await pollOutput(key, set)),
        report: await ownReport(key, own),
      })
      return checkShare(key.domain, operator, await pollPastActivation(key, poll, isSplit))
    }),
  )
  return [
    {
      done: info !== undefined && info.socket !== '',
      text: `registered in operator set ${deps.domain.operatorSetId}${info?.socket && info.socket === own?.socket ? `, at ${info.socket}` : ''}`,
      next: REGISTER,
    },
    {
      done: keyMatches,
      text: 'the registered signing key is the one in the configuration',
      next: OTHER_KEY_HINT,
    },
    ...shares.flat(),
  ]
}

/** The master key comes first. */
const keysOf = (deps: MembershipDeps) => [deps, ...(deps.tenants ?? [])]

type ShareFacts = {
  active: ReportedOutput | 'split' | undefined
  report: OperatorReport | undefined
}

/** The operators differ among themselves, or this one differs from the others. */
function isSplit({ active, report }: ShareFacts): boolean {
  if (active === 'split') return true
  return active !== undefined && report !== undefined && report.outputHash !== active.hash
}

function checkShare(
  { delegation }: Domain,
  operator: Address,
  { active, report }: ShareFacts,
): ChecklistItem[] {
  const agreed = active === 'split' ? undefined : active
  const isMember = agreed?.output.members.some(({ address }) => address === operator) ?? false
  // An output also lists a member that has since lost its disk. Only the process knows what it
  // holds.
  const holds = report?.shareHeld === true && report.outputHash === agreed?.hash
  const whose = delegation === undefined ? '' : ` of delegation key ${delegation.contract}`
  return [
    {
      done: isMember,
      text: `member: the active epoch${whose} has a key share for this operator`,
      next:
        active === 'split'
          ? `The operators report different active epochs. ${DISAGREEMENT_HINT}`
          : agreed !== undefined && report?.outputHash === null
            ? 'Wait: the set has a key, and this operator has not caught up with the EpochLog yet.'
            : describeWait(report, operator, delegation === undefined ? 'epoch' : 'delegation'),
    },
    {
      done: isMember && holds,
      text: 'its running process holds that share',
      next: 'Keep it running and reachable: if it cannot fetch what it missed, the next reshare gives it a new share.',
    },
  ]
}

function describeWait(
  report: OperatorReport | undefined,
  operator: Address,
  section: 'epoch' | 'delegation',
): string {
  const { waiting = [], nextActivation = null } = report?.protocol ?? {}
  if (report?.finality === null) return 'Wait: the operator has not read the EpochLog yet.'
  if (report?.outputHash === null && nextActivation === null)
    return `There is no key yet. The DKG starts once four operators are registered and run with ${section}.genesis = true in operator.toml. Its key activates after the veto and finality windows of [epoch].`
  if (waiting.includes(operator))
    return 'Wait: the set has reached its newcomer limit. It admits one newcomer for every two members with more than seven days of membership.'
  return nextActivation === null
    ? 'Wait: the next reshare includes this operator. It activates after the veto and finality windows of [epoch].'
    : `Wait: the next epoch is active from ${new Date(1000 * nextActivation).toISOString()}.`
}

async function ownReport(
  deps: MembershipDeps,
  info: OperatorInfo | undefined,
): Promise<OperatorReport | undefined> {
  if (info === undefined || info.socket === '') return undefined
  return deps.fetchReport(info).catch(refusalAsNothing())
}

function sameKey(a: OperatorInfo['signingKey'], b: OperatorInfo['signingKey']): boolean {
  if (a.curve === 'ecdsa') return b.curve === 'ecdsa' && a.address === b.address
  return b.curve === 'bn254' && a.g1 === b.g1 && a.g2 === b.g2
}

export type LeaveInput = {
  /** Unix seconds. */
  now: number
  /** How long the leave is valid. It must cover the reshare and the deregistration. */
  holdsSeconds: number
  /** Leave even if clients may lack a threshold of shares until this operator has deregistered. */
  force: boolean
}

/**
 * Announces a leave to all operators, including this operator's own node.
 * @returns How many accepted it.
 * @throws EigenxError REQUEST_INVALID if clients would lack shares, QUORUM_NOT_REACHED if too few
 * operators accepted it, OPERATORS_DISAGREE.
 */
export async function announceLeave(
  deps: MembershipDeps,
  signer: SignerPort,
  input: LeaveInput,
): Promise<number> {
  const set = await deps.membership.current()
  const n = set.operators.length
  const info = set.operators.find(({ address }) => address.toLowerCase() === signer.operator)
  if (info === undefined) throw refuse('this operator is not registered in the set')
  if (n === 1) throw refuse('it is the last one; its key would be lost')
  if (!input.force) await requireEnoughSharesToLeave(deps, set, info)
  if (input.holdsSeconds > MAX_LEAVE_SECONDS)
    throw refuse(`a leave is valid for ${MAX_LEAVE_SECONDS} seconds at most`)
  return announce(deps, signer, set, {
    saidAt: input.now,
    notAfter: input.now + input.holdsSeconds,
  })
}

/**
 * Cancels this operator's leave.
 * @param now - Unix seconds.
 * @returns How many operators accepted the cancellation.
 * @throws EigenxError QUORUM_NOT_REACHED if too few did.
 */
export async function cancelLeave(
  deps: MembershipDeps,
  signer: SignerPort,
  now: number,
): Promise<number> {
  return announce(deps, signer, await deps.membership.current(), { saidAt: now, notAfter: 0 })
}

async function announce(
  deps: MembershipDeps,
  signer: SignerPort,
  set: OperatorSet,
  times: Pick<Leave, 'saidAt' | 'notAfter'>,
): Promise<number> {
  const unsigned = { operator: signer.operator, ...times }
  const signature = await signer.sign(leaveStatement(deps.domain, unsigned))
  const message = encodeLeave({ ...unsigned, signature })
  const results = await Promise.all(
    set.operators.map((peer) => deps.peers.push(peer, message).catch(() => 'unreachable' as const)),
  )
  const accepted = results.filter((result) => result === 'accepted').length
  const needed = thresholdOf(set.operators.length)
  if (accepted < needed)
    throw new EigenxError(
      'QUORUM_NOT_REACHED',
      'Too few operators accepted the announcement. It is safe to run the command again.',
      { needed, got: accepted, refusals: [] },
      { stage: 'protocol' },
    )
  // A delegation key that has not been generated yet has no members.
  for (const tenant of deps.tenants ?? [])
    if ((await reportedOutputs(tenant, set)).length > 0) await announce(tenant, signer, set, times)
  return accepted
}

/**
 * Between the reshare and its deregistration, a leaving operator raises the clients' threshold but
 * holds no share.
 *
 * The check includes earlier leaves, but cannot see one that is announced at the same moment.
 * @throws EigenxError REQUEST_INVALID, OPERATORS_DISAGREE
 */
async function requireEnoughSharesToLeave(
  deps: MembershipDeps,
  set: OperatorSet,
  self: OperatorInfo,
): Promise<void> {
  const operator = lowerHex(self.address)
  const registered = set.operators.length
  const needed = thresholdOf(registered)
  const { keys } = await surveyHolders(deps, set)
  if (keys.length === 0 && registered - 1 < needed)
    throw refuse(`${registered - 1} operators would be too few for clients; --force accepts that`)
  for (const key of keys.filter((one) => mayHold(one, operator))) {
    const own = key.reports.get(operator)
    const views = own === undefined ? [...key.reports.values()] : [own]
    const leaving = [operator, ...views.flatMap(({ protocol }) => protocol?.leaving ?? [])]
    const staying = key.latest.holders.filter((holder) => !leaving.includes(holder))
    if (staying.length < needed)
      throw refuse(
        `clients need ${needed} shares while ${registered} operators are registered, and ${staying.length} would hold one of ${keyName(key.domain)}; wait until all members hold a share and leaving operators have deregistered, or accept that gap with --force`,
      )
  }
}

/**
 * Whether the operator may deregister: no key has a share for it, in the active output or in one
 * that awaits activation.
 * @returns The active epoch, which excludes it; `undefined` while it is still needed.
 */
export async function epochWithoutOperator(
  deps: MembershipDeps,
  signer: SignerPort,
): Promise<number | undefined> {
  const set = await deps.membership.current()
  const active = await agreedActiveOutput(deps, set).catch(refusalAsNothing('OPERATORS_DISAGREE'))
  if (active === undefined) return undefined
  const reported = await Promise.all(
    (deps.tenants ?? []).map((tenant) => reportedOutputs(tenant, set)),
  )
  const isMember = [active, ...reported.flat()].some(({ output }) =>
    output.members.some(({ address }) => address === signer.operator),
  )
  if (isMember) return undefined
  const self = set.operators.find(({ address }) => lowerHex(address) === signer.operator)
  const reports = await Promise.all(keysOf(deps).map((key) => ownReport(key, self)))
  const holdsLatestShare = reports.some((report) => report?.protocol?.latest?.shareHeld)
  return holdsLatestShare ? undefined : active.output.epoch
}

function refuse(reason: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid('leave', `The operator cannot leave: ${reason}.`)
}
