/** The checks of `kms doctor` about dependencies and failure tolerance. @module */
import { readOperatorSet } from '../../sdk/chain/operators.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import type { OperatorSet } from '../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { policyExpiries } from '../config/policy-expiries.ts'
import { hashPolicy, publishPolicy } from '../config/published-policy.ts'
import type { MembershipDeps } from '../membership/deps.ts'
import type { ChecklistItem } from '../membership/membership.ts'
import { surveyOnce } from '../peer/survey.ts'
import {
  assessClock,
  assessGuestDates,
  assessProviders,
  isProblem,
} from '../telemetry/dependencies.ts'
import { type Dependency, tenantName } from '../telemetry/fields.ts'
import { assessRegisteredUrl, isSameUrl } from '../telemetry/registered-url.ts'
import type { KeyReport, StatusReport } from '../telemetry/report.ts'
import { type ActiveEpoch, MASTER_KEY } from '../telemetry/set-view.ts'
import { describeGuest, describeRefusals } from './describe-set.ts'

type Reader = Pick<ChainReader, 'latestBlock' | 'providers'>

/** These have steps of their own, from fresh reads. */
const CHECKED_ELSEWHERE = ['gas', 'backup', 'history', 'url']

const stepOf = ({ name, state, summary, action }: Dependency): ChecklistItem => ({
  done: state === 'ok',
  optional: state === 'warning',
  text: `${name}: ${summary}`,
  next: action,
})

/** The providers' health, as seen by this command's own requests. */
export function checkProviders(reader: Reader, { chain }: KmsConfig): ChecklistItem[] {
  return assessProviders(reader.providers?.() ?? [], chain.quorum)
    .filter(isProblem)
    .map(stepOf)
}

/** @param final - The operator set at the final block. */
export async function checkRegisteredUrl(
  reader: ChainReader,
  { contracts, operator, listen }: KmsConfig,
  final: OperatorSet | undefined,
): Promise<ChecklistItem[]> {
  const latest = await readOperatorSet(reader, contracts, await reader.latestBlock()).catch(
    refusalAsNothing('OPERATOR_SET_INVALID'),
  )
  return assessRegisteredUrl({ latest, final }, operator.address, listen.publicUrl)
    .filter(isProblem)
    .map(stepOf)
}

/**
 * Merges what the running process reports with what this command observes, because the process may
 * be down, of an earlier version, or started with other providers.
 * @returns `clockAndProviders`: the checks whose failure would explain failures of the setup steps.
 */
export async function checkDependencies(
  reader: Reader,
  config: KmsConfig,
  report: StatusReport | undefined,
): Promise<{ clockAndProviders: ChecklistItem[]; otherDependencies: ChecklistItem[] }> {
  const block = await reader.latestBlock().catch(refusalAsNothing())
  const now = Date.now() / 1000
  const seen = [
    assessClock(block && now - block.timestamp, []),
    assessGuestDates(policyExpiries(config, now), config.collateral.warnDays, now),
    ...assessProviders(reader.providers?.() ?? [], config.chain.quorum),
  ]
  const states = new Map<string, Dependency>()
  for (const one of [...(report?.dependencies ?? []), ...seen]) {
    const isKnown = one.state !== 'unknown' && !CHECKED_ELSEWHERE.includes(one.kind)
    const before = states.get(one.name)
    if (isKnown && (before === undefined || (isProblem(one) && !isProblem(before))))
      states.set(one.name, one)
  }
  const all = [...states.values()]
  const isCause = ({ kind, platform }: Dependency) => !platform && ['clock', 'rpc'].includes(kind)
  return {
    clockAndProviders: all.filter(isCause).map(stepOf),
    otherDependencies: [...all.filter((one) => !isCause(one)).map(stepOf), ...checkProxy(report)],
  }
}

/** The command prints the remedy only of a failure, so this warning includes its own. */
function checkProxy(report: StatusReport | undefined): ChecklistItem[] {
  if (report?.proxy === undefined) return []
  const step = stepOf(report.proxy)
  return [{ ...step, optional: true, text: `${step.text}. ${step.next}` }]
}

/** Probes the set now, because the running process may have done so some seconds ago. */
export async function checkTolerance(
  deps: MembershipDeps,
  config: KmsConfig,
  report: StatusReport,
): Promise<ChecklistItem[]> {
  const { operators } = await deps.membership.current()
  const watched = [
    { key: MASTER_KEY, active: activeOf(report) },
    ...report.platforms.map((key) => ({ key: tenantName(key), active: activeOf(key) })),
  ]
  const policy = publishPolicy(config)
  const reference = { policy, hash: hashPolicy(policy), isNetworkFile: false }
  const set = await surveyOnce(operators, watched, { reference: () => reference })
  const own = set.operators.find(({ operator }) => operator === report.operator)
  const keys = set.keys.filter(({ state }) => state !== 'unknown')
  if (keys.length === 0) return []
  const warnings = [
    ...(set.guests ?? []).flatMap((guest) =>
      guest.refusals.length > 0 ? `guest ${describeGuest(guest)}` : [],
    ),
    ...[...describeRefusals(set)].map(([operator, [first]]) => `operator ${operator}: ${first}`),
    ...set.operators.flatMap(({ operator, problem }) =>
      problem === null ? [] : `operator ${operator}: ${problem}`,
    ),
  ]
  const reached = {
    done: own?.url == null || (own.reachable && own.isBlocked !== true),
    text: 'key requests at the registered URL reach the process',
    next: `${own?.problem}. Let your proxy and firewall forward every request, without a cache.`,
  }
  // Whatever responds at another URL may be another process.
  const isElsewhere = own?.url != null && !isSameUrl(own.url, config.listen.publicUrl ?? own.url)
  return [
    ...(isElsewhere && reached.done ? [] : [reached]),
    ...keys.map(({ state, summary }) => ({
      done: state === 'ok',
      optional: state === 'warning',
      text: `failure tolerance: ${summary}`,
      next: 'Bring back the operators that do not serve. `eigenx-tee kms status` lists them.',
    })),
    ...warnings.map((text) => ({ done: false, optional: true, text, next: '' })),
  ]
}

function activeOf(key: KeyReport): ActiveEpoch | undefined {
  const { epoch, outputHash, threshold, participants, members } = key
  if (epoch === null || outputHash === null || threshold === null || participants === null)
    return undefined
  return { epoch, outputHash, threshold, participants, members }
}
