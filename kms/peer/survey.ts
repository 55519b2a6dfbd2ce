/**
 * Probes an operator set in rounds, and keeps enough history to distinguish a failure from a
 * transient state. Used by a running operator, `kms doctor` and `network status`.
 * @module
 */
import { sleep as realSleep } from '../../sdk/http/retry.ts'
import type { CertifiedOutput } from '../../sdk/protocol/types.ts'
import type { PublishedPolicy } from '../config/published-policy.ts'
import { type GuestFacts, withGuests } from '../telemetry/guest-view.ts'
import {
  type ActiveEpoch,
  assessSet,
  type IsActivating,
  isCounted,
  MASTER_KEY,
  type Observation,
  type PeerReport,
  type SetView,
  UNKNOWN_SET,
  type WatchedKey,
} from '../telemetry/set-view.ts'
import { fetchPolicy } from './policy.ts'
import { type BlockedRoutes, type Peer, type ProbeResult, probePeer } from './probe.ts'

/** How long a member may be out of step with the active epoch before it stops counting. */
const ACTIVATION_GRACE_MS = 20_000
/** How long the last report stays valid for a peer that sheds load. */
const BUSY_GRACE_MS = 30_000
/** A failed probe is repeated once: a single lost connection is no outage. */
const RETRY_MS = 1_000
/** In a larger set, healthy peers take turns to have their key routes probed. */
const ROUTE_PROBES_PER_ROUND = 8
/** For `surveyOnce`. Together the rounds outlast the activation grace period. */
const MAX_ROUNDS = 12

export type SurveyDeps = {
  /** An operator reads its own report directly: its public URL may not be routable from inside. */
  own?: { address: string; report(): PeerReport }
  probe?: (peer: Peer, options: { withRoutes: boolean }) => Promise<ProbeResult>
  /** The policy whose guests are counted, with its hash. Without it, only shares are. */
  reference?: () => { policy: PublishedPolicy; hash: string; isNetworkFile: boolean }
  whyNoGuestIsServed?: GuestFacts['whyNoGuestIsServed']
  readPolicy?: (peer: Peer) => Promise<PublishedPolicy | undefined>
  sleep?: (ms: number) => Promise<void>
  /** Monotonic milliseconds. */
  clock?: () => number
  /** Unix milliseconds. */
  now?: () => number
}

export type Survey = {
  /** @param keys - Called after the probes, the master key first. */
  round(registered: readonly Peer[], keys: () => readonly WatchedKey[]): Promise<SetView>
  /** The result of the last round. */
  view(): SetView
  /** By operator, the policies that reachable operators publish. */
  policies(): ReadonlyMap<string, PublishedPolicy>
  /** By how many seconds the local clock is ahead of each reachable peer's. */
  clockOffsets(): number[]
}

type Contact = {
  report: PeerReport
  policy: PublishedPolicy | undefined
  atMs: number
  offsetSeconds: number | undefined
}
type Probed = {
  contact: Contact | undefined
  problem: string | undefined
  blocked?: BlockedRoutes | undefined
}
type Mismatch = { epoch: number | null; sinceMs: number }

export function createSurvey(deps: SurveyDeps = {}): Survey {
  const { own, probe = probePeer, reference, readPolicy = fetchPolicy, sleep = realSleep } = deps
  const { clock = () => performance.now(), now = () => Date.now() } = deps
  let probed = new Map<string, Probed>()
  let mismatches = new Map<string, Mismatch>()
  let last = UNKNOWN_SET
  let rounds = 0

  /** A policy is fetched only when its hash is new. */
  const policyOf = async (peer: Peer, { policyHash }: PeerReport, before: Contact | undefined) => {
    const known = reference?.()
    if (known === undefined || policyHash === undefined) return undefined
    if (policyHash === known.hash) return known.policy
    return (before?.report.policyHash === policyHash && before.policy) || readPolicy(peer)
  }

  const visit = async (peer: Peer, hasTurn: boolean): Promise<Probed> => {
    const before = probed.get(peer.address)
    const { contact, problem } = before ?? {}
    if (peer.socket === '') return { contact, problem: 'has registered no usable URL' }
    const isOwn = peer.address === own?.address
    const hadProblem = (problem ?? before?.blocked) !== undefined
    const options = { withRoutes: hasTurn || hadProblem || contact === undefined }
    let result = await probe(peer, options)
    const hasFailed = result.kind === 'report' ? result.blocked !== undefined : !isOwn
    if (hasFailed && !hadProblem) result = await sleep(RETRY_MS).then(() => probe(peer, options))
    if (result.kind === 'report') {
      const { report, blocked, dateMs } = result
      if (isOwn) return { contact, problem: undefined, blocked }
      const offsetSeconds = dateMs && (now() - dateMs) / 1000
      const policy = await policyOf(peer, report, contact)
      const fresh = { report, policy, atMs: clock(), offsetSeconds }
      return { contact: fresh, problem: undefined, blocked }
    }
    if (isOwn) return { contact, problem: result.kind === 'cached' ? result.problem : undefined }
    const isRecent = contact !== undefined && clock() - contact.atMs < BUSY_GRACE_MS
    if (result.kind === 'busy' && isRecent) return { ...before, contact, problem }
    return { contact, problem: result.problem }
  }

  const sightingOf = ({ address, socket }: Peer): Observation => {
    const { contact, problem, blocked } = probed.get(address) ?? {}
    const report = address === own?.address ? own.report() : contact?.report
    return {
      operator: address,
      url: socket === '' ? null : socket,
      version: report?.version ?? null,
      lastContactSeconds: contactAge(address),
      report: problem === undefined ? report && withBlocked(report, blocked) : undefined,
      problem: problem ?? blocked?.master ?? blocked?.delegation,
      isBlocked: blocked?.master !== undefined,
    }
  }

  const policies = (): Map<string, PublishedPolicy> =>
    new Map(
      [...probed].flatMap(([address, { contact, problem }]) => {
        const policy = address === own?.address ? reference?.().policy : contact?.policy
        return problem === undefined && policy !== undefined ? [[address, policy] as const] : []
      }),
    )

  const contactAge = (address: string): number | null => {
    if (address === own?.address) return 0
    const contact = probed.get(address)?.contact
    return contact === undefined ? null : Math.floor((clock() - contact.atMs) / 1000)
  }

  /** A member that counted before an activation keeps counting during its grace period. */
  const graceInto =
    (next: Map<string, Mismatch>): IsActivating =>
    ({ operator, key, reported }, active) => {
      if (probed.get(operator)?.blocked?.[routeOf(key)] !== undefined) return false
      const was = last.operators.find((one) => one.operator === operator)?.shares[key]
      if (was !== undefined && was !== 'not-member' && !isCounted(was)) return false
      const epochBefore = last.keys.find((one) => one.key === key)?.epoch
      // Learning the active epoch after a start is no activation.
      const isNewEpoch = epochBefore != null && epochBefore !== active.epoch
      // A missing epoch or share is excused only right after an activation here.
      const isOtherEpoch =
        reported.shareHeld && reported.epoch !== null && reported.epoch !== active.epoch
      if (!isOtherEpoch && !isNewEpoch && was !== 'activating') return false
      const id = `${key} ${operator}`
      const known = mismatches.get(id)
      const hasAdvanced = reported.shareHeld && reported.epoch !== known?.epoch
      const mismatch = known && !hasAdvanced ? known : { epoch: reported.epoch, sinceMs: clock() }
      next.set(id, mismatch)
      return clock() - mismatch.sinceMs < ACTIVATION_GRACE_MS
    }

  return {
    round: async (registered, keys) => {
      const groups = Math.ceil(registered.length / ROUTE_PROBES_PER_ROUND)
      const turn = rounds++ % groups
      probed = new Map(
        await Promise.all(
          registered.map(
            async (peer, i) => [peer.address, await visit(peer, i % groups === turn)] as const,
          ),
        ),
      )
      const next = new Map<string, Mismatch>()
      last = assessSet(keys(), registered.map(sightingOf), graceInto(next))
      mismatches = next
      const known = reference?.()
      if (known !== undefined)
        last = withGuests(last, {
          reference: known.policy,
          isNetworkFile: known.isNetworkFile,
          policies: policies(),
          whyNoGuestIsServed: deps.whyNoGuestIsServed,
          hidden: [...probed].flatMap(([address, { contact }]) =>
            contact?.report.policyHash && !contact.policy ? address : [],
          ),
          nowSeconds: now() / 1000,
        })
      return last
    },
    policies,
    view: () => ({
      ...last,
      operators: last.operators.map((one) => ({
        ...one,
        lastContactSeconds: contactAge(one.operator),
      })),
    }),
    clockOffsets: () =>
      [...probed.values()].flatMap(({ contact, problem }) =>
        problem === undefined ? (contact?.offsetSeconds ?? []) : [],
      ),
  }
}

const routeOf = (key: string): keyof BlockedRoutes => (key === MASTER_KEY ? 'master' : 'delegation')

function withBlocked(report: PeerReport, blocked: BlockedRoutes = {}): PeerReport {
  const keys = [...report.keys].map(
    ([key, state]) => [key, { ...state, whyNot: state.whyNot ?? blocked[routeOf(key)] }] as const,
  )
  return { ...report, keys: new Map(keys) }
}

/** For a command: repeats the round until no member is merely presumed to be activating. */
export async function surveyOnce(
  registered: readonly Peer[],
  keys: readonly WatchedKey[],
  deps: SurveyDeps = {},
): Promise<SetView & { policies: ReadonlyMap<string, PublishedPolicy> }> {
  const survey = createSurvey(deps)
  for (let round = 1; ; round++) {
    const view = await survey.round(registered, () => keys)
    const isSplit = view.operators.some(({ shares }) =>
      Object.values(shares).includes('activating'),
    )
    if (!isSplit || round === MAX_ROUNDS) return { ...view, policies: survey.policies() }
    await (deps.sleep ?? realSleep)(2 * RETRY_MS)
  }
}

export function activeEpochOf({ output, hash }: CertifiedOutput): ActiveEpoch {
  const { epoch, threshold } = output
  const members = output.members.map(({ address }) => address)
  return { epoch, outputHash: hash, threshold, participants: members.length, members }
}
