/** The rows that follow from the chain: Operators, Control, Release, History and Pending. Pure. @module */

import { findHolders, keysOf } from '../assessment/release.ts'
import { unknown, type Verdict, worstVerdict } from '../assessment/verdict.ts'
import { formatDuration } from '../chain/delay.ts'
import { refusesUnhardenedBoot } from '../chain/pins.ts'
import { describeTimelock, describeTransfer, formatTime } from '../chain/status.ts'
import { type AppFacts, type Assessed, comingOf, evaluateAll, runningOf } from './releases.ts'
import { count, type Detail, type OperatorEntry, type Row, row, rowOf, SERVED } from './report.ts'
import { diffReleases } from './timeline.ts'
import type { GuestCheck } from './unlisted-guests.ts'

export type { AppFacts }

export type SetFacts = {
  /** Of the active epoch, or the registered operators if the EpochLog was not evaluated. */
  members: readonly OperatorEntry[]
  epoch: { number: number; threshold: number; masterPublicKey: string } | undefined
  /** Why `epoch` is absent. */
  failure: string | undefined
  /** The network file's master public key. */
  pinnedKey: string | undefined
  registrar: string | undefined
  /** The network file lists a guest without `hardened_boot`, and does not refuse it. */
  servesUnhardened?: boolean
  /** The attestation methods that the network file or any member enables. */
  methods?: readonly string[]
  findUnlistedGuests?: GuestCheck | undefined
  /** How each member's published policy differs from the network file; no lines if it is unknown. */
  differences?: readonly { address: string; lines: readonly string[] | undefined }[]
}

export function operatorsRow(set: SetFacts): Row {
  const { members, epoch, failure, pinnedKey, registrar, differences = [] } = set
  if (epoch === undefined) {
    const reason = 'The operators’ record on chain could not be evaluated.'
    const details: Detail[] = [['EpochLog', failure ?? 'no epoch is active']]
    return row('Operators', 'unknown', reason, { details, required: true })
  }
  const newcomers = members.filter(({ isNewcomer }) => isNewcomer).map(({ address }) => address)
  const details: Detail[] = [
    ['master key', epoch.masterPublicKey],
    ['epoch', String(epoch.number)],
    ['registrar', registrar ?? 'the AVS registrar on EigenLayer'],
    ['newcomers', newcomers.join(', ') || 'none'],
  ]
  if (pinnedKey !== undefined && pinnedKey !== epoch.masterPublicKey) {
    const reason = 'The chain certifies another master public key than the network file pins.'
    return row('Operators', 'failed', reason, { details })
  }
  const reason = `It takes ${epoch.threshold} of ${count(members.length, 'operator')} to derive the app’s key. The chain certifies their master public key.`
  const warnings = pinnedKey === undefined ? ['The network file pins no master public key.'] : []
  const differing = differences.filter(({ lines = [] }) => lines.length > 0).length
  if (differing > 0)
    warnings.push(
      `The attestation policy of ${count(differing, 'operator')} is not that of the network file.`,
    )
  const open = members.filter(({ servesAppSign }) => servesAppSign).length
  if (open > 0)
    warnings.push(
      `/app/sign is open at ${count(open, 'operator')}. That route gives any caller a partial key, without attestation.`,
    )
  for (const { address, lines = ['publishes none, or is unreachable'] } of differences)
    details.push(...lines.map((line): Detail => ['policy', `${address}: ${line}`]))
  return row('Operators', 'passed', reason, { details, warnings })
}

export function controlRow(app: AppFacts, minDelay: number | undefined): Row {
  const { owner, status, timelock } = app
  const delay = timelock?.delaySeconds ?? 0
  const warnings = [
    !app.isOwnRegistry &&
      'This AppController is upgradeable: its administrator can obtain the key of any app.',
    delay === 0 && 'Without a delay, the owner can replace the code without notice.',
    timelock?.pendingOwner &&
      `The app is offered to ${timelock.pendingOwner}. ${timelock.transfer ? describeTransfer(timelock.transfer) : 'It can be accepted at once.'}`,
  ].filter((warning) => typeof warning === 'string')
  const details: Detail[] = [
    ['owner', owner],
    ...(app.admins ?? []).map((admin): Detail => ['admin', admin]),
    ['status', status],
    ['upgrade delay', delay === 0 ? 'none' : formatDuration(delay)],
  ]
  const extras = { details, warnings }
  const waits = delay === 0 ? 'Upgrades have no delay' : `Upgrades wait ${formatDuration(delay)}`
  if (status !== 'STARTED')
    return row('Control', 'failed', `The app is ${status}: no new pod gets its key.`, extras)
  if (minDelay !== undefined && delay < minDelay)
    return row('Control', 'failed', `${waits}; you require ${formatDuration(minDelay)}.`, extras)
  return row('Control', 'passed', `The app is started. ${waits}.`, extras)
}

export function releaseRow(app: AppFacts): Row {
  if (app.current?.release === undefined) {
    const reason = app.unavailable ?? 'The app has no usable current release'
    return row('Release', 'unknown', `${reason}.`, { required: true })
  }
  const running = runningOf(app)
  const details = running.flatMap((release): readonly Detail[] => {
    const label = release === app.current ? SERVED.current : SERVED.other
    return running.length === 1 ? release.runs : [[label, `release ${release.id}`], ...release.runs]
  })
  const warnings = listWarnings(running)
  for (const { id } of running.slice(1))
    warnings.push(`Operators still serve release ${id}, so a pod can start with its settings.`)
  const verdict = evaluateAll(running, ({ code, identity }) => worstVerdict(code, identity))
  return rowOf('Release', verdict, { details, warnings })
}

/** While several releases are served, each warning names those that it is about. */
function listWarnings(running: readonly Assessed[]): string[] {
  const warningsOf = ({ workloads }: Assessed): string[] =>
    workloads.flatMap(({ warnings }) => warnings)
  return [...new Set(running.flatMap(warningsOf))].map((warning) => {
    const affected = running.filter((release) => warningsOf(release).includes(warning))
    const names = affected.map(({ id }) => `release ${id}`).join(', ')
    return running.length === 1 ? warning : `${warning} (${names})`
  })
}

/** @param generations - The key generations in use. Every release that held one of them counts. */
export function historyRow(app: AppFacts, set: SetFacts, generations: readonly number[]): Row {
  const holders = findHolders(app.releases, generations)
  const hasGaps =
    app.completeness === 'gaps' || holders.length === 0 || holders.some(({ release }) => !release)
  const isOtherExposed = app.releases.some(
    (one) => one.wasCurrent && !holders.includes(one) && one.custody.result !== 'passed',
  )
  const warnings = isOtherExposed
    ? ['Releases of other key generations did not pass. Do not trust their keys or wallets.']
    : []
  const details: Detail[] = [['key generation', generations.join(', ')]]
  const toRow = (verdict: Verdict): Row =>
    rowOf('History', verdict, {
      details,
      warnings,
      required: hasGaps || admitsUnlisted(set, holders),
    })
  const worst = evaluateAll(holders, (one) => custodyIn(set, one))
  if (holders.some(({ custody }) => custody.result === 'failed' && !custody.needsNewerVersion))
    return toRow({
      ...worst,
      reason: `${worst.reason} The key stays exposed until the app rotates it.`,
    })
  const enforcing = set.members.filter(({ enforcesPins }) => enforcesPins).length
  const isEnforced = set.epoch !== undefined && enforcing > set.members.length - set.epoch.threshold
  const found = `${count(holders.length, 'release')} had this key, and admitted only pinned code`
  const doubts = [
    hasGaps && 'The RPC providers did not return every release.',
    !isEnforced &&
      `Only ${enforcing} of ${count(set.members.length, 'operator')} are known to enforce release pins, so the others may be enough to release the key.`,
    app.completeness !== 'complete' &&
      `${worst.result === 'passed' ? `${found}, but this` : `${worst.reason} This`} AppController cannot show that there were no others.`,
  ].filter((doubt) => doubt !== false)
  const own = worst.result === 'passed' ? { ...worst, reason: `${found}.` } : worst
  return toRow(worstVerdict(own, ...doubts.map(unknown)))
}

export function pendingRow(app: AppFacts, set?: SetFacts): Row {
  const { pending, current, kept, timelock, unavailable } = app
  if (pending === undefined)
    return unavailable === undefined && timelock?.pending === undefined
      ? row('Pending', 'passed', 'No upgrade is pending.')
      : row('Pending', 'unknown', 'A pending release, if any, cannot be read.', { required: true })
  const wait = timelock?.pending
  const when = wait ? describeTimelock(wait) : 'The AppController can confirm it at any time.'
  const isRevival = kept !== undefined && kept.release !== current
  const window =
    kept?.release &&
    `It ${isRevival ? 'makes' : 'keeps'} release ${kept.release.id} valid${isRevival ? ' again' : ''} until ${formatTime(kept.until)}.`
  const details: Detail[] = [
    ...(wait ? [['readyAt', formatTime(wait.readyAt)] as const] : []),
    ...diffReleases(current, pending),
    ...(isRevival && kept.release
      ? [
          ['valid again', `release ${kept.release.id}`] as const,
          ...diffReleases(current, kept.release),
        ]
      : []),
  ]
  const coming = comingOf(app)
  // It may return to a key generation whose holders the History row does not cover yet.
  const covered = findHolders(app.releases, keysOf(runningOf(app)))
  const held = findHolders(app.releases, keysOf(coming)).filter((one) => !covered.includes(one))
  const worst = evaluateAll([...new Set([...coming, ...held])], (one) =>
    worstVerdict(custodyIn(set, one), coming.includes(one) ? one.identity : undefined),
  )
  const isUnread = pending.release === undefined || (kept !== undefined && !kept.release)
  const verdict = worstVerdict(
    worst.result === 'passed' ? { ...worst, reason: 'It admits only its pinned code.' } : worst,
    kept && !kept.release ? unknown('It makes a release valid that cannot be read.') : undefined,
  )
  const reason = [`Release ${pending.id} is pending.`, verdict.reason, window].filter(Boolean)
  return rowOf(
    'Pending',
    { ...verdict, reason: reason.join(' ') },
    {
      details,
      warnings: [`An upgrade is waiting. ${when}`],
      required: isUnread || admitsUnlisted(set, [...coming, ...held]),
    },
  )
}

const admitsUnlisted = (set: SetFacts | undefined, releases: readonly Assessed[]): boolean =>
  releases.some(({ release }) => release && set?.findUnlistedGuests?.(release.publicEnv)?.isNamed)

export function custodyIn(set: SetFacts | undefined, { custody, release }: Assessed): Verdict {
  const isOpen = set?.servesUnhardened === true && !refusesUnhardenedBoot(release?.publicEnv ?? {})
  const reason =
    'admits guests that the network lists without hardened_boot, whose host may get the key'
  const unlisted = release && set?.findUnlistedGuests?.(release.publicEnv)
  return worstVerdict(
    custody,
    unlisted && unknown(unlisted.reason),
    isOpen ? unknown(reason) : undefined,
  )
}
