/**
 * When the registrar can remove operators without stopping pods or reshares.
 *
 * A removal takes effect before any reshare. So the remaining operators must hold a threshold of
 * shares of every output that still relies on the removed ones: the active output, one that waits
 * for activation, and one that a reshare in progress may yet produce.
 * @module
 */
import { lowerHex } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import {
  type EigenxError,
  isEigenxError,
  refusalAsNothing,
  requestInvalid,
} from '../../sdk/errors.ts'
import { ADMISSION, admit } from '../../sdk/protocol/admission.ts'
import type { MembershipDeps, OperatorReport } from './deps.ts'
import { type KeyHolders, keyName, mayHold, surveyHolders } from './holders.ts'

type Change = {
  /** The registry at the final block, which reshares use, and at the latest block. */
  final: readonly Address[]
  registered: readonly Address[]
  removed: readonly Address[]
  staying: readonly Address[]
}

type Survey = { change: Change; keys: readonly KeyHolders[]; isUnreachable: boolean }

const REPLACE_FIRST =
  'Bring unreachable operators back, or let a replacement join and wait until `eigenx-tee kms doctor` passes there.'

/**
 * @param registered - The registry at the latest block, in lower case.
 * @param joining - Replacements that register after the removal.
 * @throws EigenxError REQUEST_INVALID, OPERATORS_DISAGREE
 */
export async function checkRemoval(
  deps: MembershipDeps,
  registered: readonly Address[],
  operators: readonly Address[],
  joining: readonly Address[] = [],
): Promise<void> {
  const removed = operators.filter((operator) => registered.includes(operator))
  if (removed.length === 0) return
  checkChange(await surveyChange(deps, registered, removed, joining))
}

/**
 * Makes the checks of {@link checkRemoval} for an operator that has deregistered already. The harm
 * is done by then, and a replacement may be part of the repair, so the result is only a warning.
 */
export async function warnOfDeregistered(
  deps: MembershipDeps,
  registered: readonly Address[],
  operator: Address,
  successor: Address,
): Promise<string | undefined> {
  let survey: Survey | undefined
  try {
    survey = await surveyChange(deps, registered, [operator], [successor])
    checkChange(survey)
    return undefined
  } catch (error) {
    if (!isEigenxError(error)) throw error
    const warning = `${operator} has deregistered, and this replacement may not restore the set. ${error.shortMessage}`
    const hasNoShare = survey?.keys.length && !survey.keys.some((key) => mayHold(key, operator))
    if (hasNoShare) return warning
    return `${warning} The old operator's return may be the only remedy, and this command revokes its permission to register. Keep its keys and its store. Unless they were stolen, run "eigenx-tee network allow ${operator}", and let that operator register again.`
  }
}

async function surveyChange(
  deps: MembershipDeps,
  registered: readonly Address[],
  removed: readonly Address[],
  joining: readonly Address[],
): Promise<Survey> {
  const staying = [...new Set([...registered, ...joining])].filter(
    (operator) => !removed.includes(operator),
  )
  const set = await deps.membership.current().catch(refusalAsNothing('OPERATOR_SET_INVALID'))
  const { keys = [], responding = 0 } = set ? await surveyHolders(deps, set) : {}

  const operators = set?.operators ?? []
  const final = operators.map(({ address }) => lowerHex(address))
  const isUnreachable = responding === 0 && operators.some(({ socket }) => socket !== '')
  return { change: { final, registered, removed, staying }, keys, isUnreachable }
}

function checkChange({ change, keys, isUnreachable }: Survey): void {
  const { registered, removed, staying } = change
  const { leastMembers } = ADMISSION
  const wasTooSmallForKey = new Set([...registered, ...removed]).size < leastMembers
  if (keys.length === 0 && wasTooSmallForKey) return

  if (isUnreachable)
    throw refuse(
      'No operator responds, so the key shares cannot be counted.',
      'Check that their registered URLs are reachable from this machine.',
    )
  if (staying.length < leastMembers)
    throw refuse(
      `${staying.length} operators would remain, and a reshare of the key shares needs ${leastMembers}.`,
      'Let a replacement join first, or use `eigenx-tee network replace`.',
    )
  for (const key of keys) checkShares(key, change)
  for (const key of keys) checkNextReshare(key, change)
}

/** @throws EigenxError CHAIN_*, OPERATORS_DISAGREE */
export async function whyLeaveWaits(
  deps: MembershipDeps,
  self: Address,
): Promise<string | undefined> {
  const set = await deps.membership.current()
  const staying = set.operators
    .map(({ address }) => lowerHex(address))
    .filter((one) => one !== self)
  for (const key of (await surveyHolders(deps, set)).keys) {
    const { leastMembers } = key.output.admission
    const { length } = nextMembers(key, typicalReport(key, [self]), staying)
    if (length < leastMembers)
      return `this leave waits until another operator shares ${keyName(key.domain)}, so this operator's share stays valid: ${length} members would remain, and a reshare needs ${leastMembers}`
  }
  return undefined
}

function checkShares(key: KeyHolders, change: Change): void {
  const { registered, removed, staying } = change
  const name = keyName(key.domain)
  if (removed.some((operator) => mayHold(key, operator))) {
    // Clients that read only the registry compute the threshold from its size.
    const servesRegistryClients =
      among(key.active.holders, registered) >= thresholdOf(registered.length)
    const byRegistry = { ...key.active, threshold: thresholdOf(staying.length) }
    const isMasterKey = key.domain.delegation === undefined
    const quorums = [
      key.active,
      key.latest,
      ...(isMasterKey && servesRegistryClients ? [byRegistry] : []),
    ]
    for (const { holders, threshold } of quorums)
      if (among(holders, staying) < threshold)
        throw refuse(
          `${staying.length} operators would remain, and ${among(holders, staying)} of them report a share of ${name}, which needs ${threshold}.`,
          REPLACE_FIRST,
        )
  }
  const risk = riskToReshare(key, change)
  if (risk !== undefined) throw refuse(`The removal is too early: ${risk}.`, REPLACE_FIRST)
}

/** Why a reshare that may have begun before the change could end without a threshold of shares. */
export function riskToReshare(key: KeyHolders, change: Change): string | undefined {
  const { final, registered, removed, staying } = change
  for (const registry of [final, registered]) {
    const members = nextMembers(key, typicalReport(key, removed), registry)
    const recipients = members.filter((member) => key.reports.has(member))
    const [threshold, left] = [thresholdOf(members.length), among(recipients, staying)]
    if (recipients.length >= threshold && left < threshold && among(recipients, removed) > 0)
      return `a reshare of ${keyName(key.domain)} to ${members.length} members may be under way, which needs ${threshold} shares, and only ${left} of the remaining operators are known to be running`
  }
  return undefined
}

function among(operators: readonly Address[], registry: readonly Address[]): number {
  return operators.filter((operator) => registry.includes(operator)).length
}

/** The removed operators keep valid shares until a reshare, so one must be possible. */
function checkNextReshare(key: KeyHolders, { registered, removed, staying }: Change): void {
  const report = typicalReport(key, removed)
  const { leastMembers } = key.output.admission
  const members = nextMembers(key, report, staying)
  if (members.length < leastMembers)
    throw refuse(
      `The next reshare of ${keyName(key.domain)} would have ${members.length} members to hold a share, and needs ${leastMembers}. An epoch has at most one newcomer for two established members, and none that has announced a leave.`,
      'Wait until the newcomers have been members for seven days.',
    )
  const { holders, threshold } = key.latest
  const dealers = holders.filter((holder) => !key.reports.get(holder)?.protocol?.barred)
  // A deregistered operator is not queried, so it reports no share.
  const losesDealer = removed.some((operator) =>
    registered.includes(operator) ? dealers.includes(operator) : mayHold(key, operator),
  )
  if (losesDealer && among(dealers, staying) < threshold)
    throw refuse(
      `The next reshare of ${keyName(key.domain)} needs ${threshold} dealers, and ${among(dealers, staying)} of the remaining operators may deal. The others that hold a share are barred after an invalid dealing.`,
      'Wait until `eigenx-tee kms status` no longer shows them as barred, which takes at most a day.',
    )
  const { removals, leaving = [] } = report?.protocol ?? {}
  if (removals === undefined || !removed.some((one) => removals.established.includes(one))) return
  const gone = removals.established.filter((one) => ![...staying, ...leaving].includes(one))
  if (gone.length > removals.removable)
    throw refuse(
      `${gone.length} established members would be removed, and the removal limit allows ${removals.removable} now. The operators would not reshare ${keyName(key.domain)}, so the removed shares would stay valid.`,
      'A third of the established members can be removed in seven days. `eigenx-tee kms leave`, run by the operator itself, has no such limit.',
    )
}

/** The members of a reshare under this registry, by the newcomer rule. */
function nextMembers(
  { output }: KeyHolders,
  report: OperatorReport | undefined,
  registry: readonly Address[],
): readonly Address[] {
  const { newcomers = [], leaving = [], removals } = report?.protocol ?? {}
  const established = removals?.established ?? output.members.map(({ address }) => address)
  // Reports have no dates: established members count from 0, and newcomers from now.
  const now = output.admission.newcomerSeconds
  const tenures = new Map([
    ...established.map((member) => [member as Address, 0] as const),
    ...newcomers.map((member) => [member as Address, now] as const),
  ])
  const candidates = registry.filter((operator) => !leaving.includes(operator))
  return admit(output.admission, tenures, candidates, now)
}

/** The view of the membership that most of the remaining operators report. */
function typicalReport(
  { reports }: KeyHolders,
  removed: readonly Address[],
): OperatorReport | undefined {
  const remaining = [...reports].flatMap(([one, report]) => (removed.includes(one) ? [] : report))
  // Earlier versions do not report the removal limit.
  const informed = remaining.filter(({ protocol }) => protocol?.removals !== undefined)
  const views = (informed.length > 0 ? informed : remaining).map((report) => {
    const { newcomers, leaving, removals } = report.protocol ?? {}
    return { report, view: JSON.stringify([newcomers, leaving, removals?.removable]) }
  })
  const votes = (view: string): number => views.filter((other) => other.view === view).length
  return views.toSorted((a, b) => votes(b.view) - votes(a.view))[0]?.report
}

function refuse(message: string, remedy: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid('remove', message, { hint: `${remedy} --force removes them anyway.` })
}
