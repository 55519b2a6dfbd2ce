/**
 * The status of an app's releases: which is current, what a pending one awaits, and which get a
 * key.
 * @module
 */
import {
  type AppReleases,
  type ReleaseContent,
  readAppReleases,
  readConfirmers,
} from '../../sdk/chain/app-releases.ts'
import {
  MAX_WINDOW_SECONDS,
  PREVIOUS_RELEASE,
  parsePreviousPin,
} from '../../sdk/chain/previous-release.ts'
import { readAppDecision } from '../../sdk/chain/release.ts'
import { EMPTY_POLICY } from '../../sdk/chain/release-event.ts'
import type { Timelock, TimelockWindow } from '../../sdk/chain/timelock.ts'
import type { AppDecision, Release } from '../../sdk/chain/types.ts'
import { type EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { shortenDigest } from '../oci/placeholder.ts'
import type { AppChain } from './app-chain.ts'

export const AWAITS_FINALITY =
  'Operators wait until the block is final: about 15 minutes on Ethereum.'

export type AppRef = Pick<AppChain, 'reader' | 'appController' | 'app'>

export type ReleaseView = {
  releases: AppReleases
  /** As operators decide now. */
  served: AppDecision | EigenxError
  /** The release that stays valid beside the current one, if the command has read it. */
  previous?: Release | undefined
}

export async function readView({ reader, appController, app }: AppRef): Promise<ReleaseView> {
  const [releases, served] = await Promise.all([
    readAppReleases(reader, { appController }, app),
    readAppDecision(reader, { appController }, app).catch((error: unknown) => {
      if (isEigenxError(error) && !error.code.startsWith('CHAIN_')) return error
      throw error
    }),
  ])
  return { releases, served }
}

/**
 * Which releases are valid.
 * @param service - What the operators said about the release in effect, if they were queried.
 */
export function describeView(
  { releases, served, previous }: ReleaseView,
  service = 'To check whether the operators serve it, run "release status" on its folder.',
): string[] {
  if (releases.unavailable !== undefined)
    return [
      `${releases.unavailable.shortMessage}. Operators may still serve the app from their stores; RPC providers that keep old events would show it.`,
      ...(releases.timelock?.pending
        ? [`A release is pending. ${describeTimelock(releases.timelock.pending)}`]
        : []),
    ]
  if (!('release' in served))
    return [`No pod gets its key at a start: ${served.shortMessage}. ${served.hint ?? ''}`.trim()]
  const isFinal = served.release.block.number === releases.current?.block.number
  const until = isFinal ? windowEnd(releases) : undefined
  const before = previous ? `Release ${previous.rmsReleaseId}` : 'The release before'
  return [
    `Release ${releaseLabel(served.release)} is in effect.`,
    service,
    ...(isFinal ? [] : ['The newer release takes effect once its confirmation is final.']),
    ...(until === undefined ? [] : [`${before} stays valid until ${formatTime(until)}.`]),
    'Pods of all other releases are refused when they start again. While they run, they keep their key.',
  ]
}

export const finalBlockOf = ({ served }: ReleaseView): bigint | undefined =>
  'release' in served ? served.block.number : undefined

/** What a release that is not served yet waits for. */
export async function describeWait(
  { reader, appController }: AppRef,
  { pending, latest, timelock }: AppReleases,
): Promise<string> {
  if (timelock?.pending !== undefined) return describeTimelock(timelock.pending)
  if (pending === undefined) return AWAITS_FINALITY
  const accounts = await readConfirmers(reader, { appController }, latest)
  return `An admin of the AppController has to confirm it (confirmUpgrade): ${accounts.join(' or ')}.`
}

export function describeTimelock({
  state,
  readyAt,
  expiresAt,
}: NonNullable<Timelock['pending']>): string {
  if (state === 'expired')
    return `It was not confirmed by ${formatTime(expiresAt)}, and has to be published again.`
  return state === 'ready'
    ? `Its delay has passed. The owner can confirm it until ${formatTime(expiresAt)}.`
    : `It is timelocked until ${formatTime(readyAt)}. The owner can then confirm it for 14 days.`
}

export function describeTransfer({ state, readyAt, expiresAt }: TimelockWindow): string {
  if (state === 'expired')
    return `The offer expired at ${formatTime(expiresAt)}, and has to be made again.`
  return state === 'ready'
    ? `The recipient can accept the app until ${formatTime(expiresAt)}.`
    : `The transfer is timelocked until ${formatTime(readyAt)}. The recipient can then accept it for 14 days.`
}

/** Until when the release before the current one stays valid, in Unix seconds. */
export function windowEnd({
  current,
  pending,
  hasCancelled,
  latest,
}: AppReleases): number | undefined {
  if (hasCancelled) return undefined
  const pin = parsePreviousPin(current?.publicEnv[PREVIOUS_RELEASE] ?? '')
  if (current === undefined || pin === undefined || pending !== undefined) return undefined
  const end = Math.min(pin.until, current.block.timestamp + MAX_WINDOW_SECONDS)
  return end > latest.timestamp ? end : undefined
}

/** Without what it keeps valid, and as the contract can hold it. */
export function publishable(release: ReleaseContent, abi: Release['abi']): ReleaseContent {
  const { imageDigest, registry, encryptedEnv } = release
  const { [PREVIOUS_RELEASE]: _, ...publicEnv } = release.publicEnv
  const containerPolicy = abi === 'v1.4' ? EMPTY_POLICY : release.containerPolicy
  return { imageDigest, registry, encryptedEnv, publicEnv, containerPolicy }
}

export function releaseLabel({ rmsReleaseId, block, imageDigest }: Release): string {
  return `${rmsReleaseId} of ${formatTime(block.timestamp)} (${shortenDigest(imageDigest)})`
}

export const formatTime = (seconds: number): string =>
  new Date(1000 * seconds).toISOString().replace('.000Z', 'Z')
