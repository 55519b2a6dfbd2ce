/** Whether a threshold of operators serves a guest of a release, by their published policies. @module */

import { join } from 'node:path'
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import type { PublishedPolicy } from '../../../kms/config/published-policy.ts'
import { fetchPolicy } from '../../../kms/peer/policy.ts'
import { findStricterOperators } from '../../../kms/telemetry/guest-service.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { EigenxError, refusalAsNothing } from '../../../sdk/errors.ts'
import { isSecureUrl } from '../../../sdk/loopback.ts'
import { rowOfMethod } from '../../../sdk/wire/platforms.ts'
import type { ChainOptions } from '../../chain/app-chain.ts'
import { pinItems } from '../../chain/pins.ts'
import { type Io, readIfThere } from '../../io.ts'
import { RELEASE_FILE } from '../folder/folder.ts'
import type { ProbeOptions } from './bootstrap-probe.ts'
import {
  type Candidate,
  listCandidates,
  NO_METHOD,
  type ReleasedPod,
  whyPodIsRefused,
} from './guest-refusals.ts'
import { usablePlatforms } from './method.ts'
import { withView } from './operator-features.ts'
import { findHostConflict } from './served-hosts.ts'

type PublicEnv = Readonly<Record<string, string>>

export const ONLY_WITH_SECURE_BOOT =
  'The operators serve the Azure image only with Secure Boot, which a peer pod lacks by default. Build the image with "image podvm": docs/how-to/azure.md.'

const ONLY_ON_BARE_METAL =
  'The pod is a peer pod, but the operators serve this release only on bare-metal guests. Name your cloud’s method in attestation.method and pins.methods, as "init --method" does.'

export type GuestService = {
  warnings: string[]
  /** A threshold of operators is known to serve one guest of the release. */
  isConfirmed?: true
  /** Present if too many operators are known to refuse every guest of the release. */
  refusal?: EigenxError<'QUORUM_NOT_REACHED'>
}

export async function readReleasedPod(
  io: Io,
  folder: string,
  { attestation }: EigenxConfig,
): Promise<ReleasedPod> {
  // The manifest only refines a warning, so an unreadable one is no error here.
  const manifest = await readIfThere(io, join(folder, 'pod.yaml'), RELEASE_FILE).catch(() => '')
  return {
    ...attestation,
    isPeerPod: /\bruntimeClassName"?: ["']?kata-remote\b/.test(manifest ?? ''),
  }
}

/**
 * @param atSeconds - When its pods will start, in Unix seconds.
 * @param pod - Unknown in a rollback, where the folder holds a later release.
 */
export async function readGuestService(
  config: EigenxConfig,
  publicEnv: PublicEnv,
  options: ChainOptions & ProbeOptions,
  atSeconds: number,
  pod?: ReleasedPod,
): Promise<GuestService> {
  if (options.probe === false) return { warnings: [] }
  const view = await withView(config, options, async (found) => found).catch(refusalAsNothing())
  if (view === undefined)
    return { warnings: ['The operators were not found, so their guests were not checked.'] }
  const holders = view.tables.at(-1)?.publicShares
  const policies = await Promise.all(
    view.operators
      .filter(({ address }) => holders?.has(address) !== false)
      .map(async ({ address, url: socket }) => {
        const isAllowed = config.isTest || isSecureUrl(socket)
        return [address, isAllowed ? await fetchPolicy({ address, socket }) : undefined] as const
      }),
  )
  return assessPinnedGuests(publicEnv, new Map(policies), view.threshold, atSeconds, pod)
}

/** @param operators - Their policies; `undefined` where none is known. */
export function assessPinnedGuests(
  publicEnv: PublicEnv,
  operators: ReadonlyMap<string, PublishedPolicy | undefined>,
  needed: number,
  nowSeconds: number,
  pod?: ReleasedPod,
): GuestService {
  const known = new Map(
    [...operators].flatMap(([name, one]) => (one ? [[name, one] as const] : [])),
  )
  const unknown = [...operators.keys()].filter((name) => !known.has(name))
  const policies = [...known.values()]
  const methods = pinItems(publicEnv[PIN_KEYS.methods])
  const offered = methods.length > 0 ? methods : policies.flatMap((policy) => policy.methods)
  // Such a release is meant for owner signatures, so it may be published.
  if (offered.includes('ecdsa') && !offered.some(rowOfMethod))
    return { warnings: ['No method with hardware evidence is allowed, so no pod gets a key.'] }
  const platforms = usablePlatforms(pod?.method, publicEnv)
  const refusalsOf = (guest: Candidate | undefined) =>
    [...known].flatMap(([operator, policy]) => {
      const message = guest
        ? whyPodIsRefused(policy, guest, { publicEnv, pod, nowSeconds })
        : NO_METHOD
      return message === undefined
        ? []
        : { operator, code: 'EVIDENCE_NOT_ALLOWED' as const, message }
    })
  const enabled = platforms.filter(({ method }) =>
    policies.some((policy) => policy.methods.includes(method)),
  )
  const isCloud = (method: string): boolean => rowOfMethod(method)?.cloud !== undefined
  // A network without a cloud's method may serve peer pods of a local hypervisor.
  const needsCloud =
    pod?.isPeerPod === true && policies.some((policy) => policy.methods.some(isCloud))
  const isServed = (guest: Candidate): boolean => known.size - refusalsOf(guest).length >= needed
  const doubtAbout = (guest: Candidate): string | undefined => {
    if (needsCloud && !isCloud(guest.method)) return ONLY_ON_BARE_METAL
    const needsSecureBoot =
      guest.platform === 'azure' && !isServed({ ...guest, requireSecureBoot: false })
    if (needsSecureBoot) return ONLY_WITH_SECURE_BOOT
    const serving = policies.filter(
      (policy) => whyPodIsRefused(policy, guest, { publicEnv, pod, nowSeconds }) === undefined,
    )
    return findHostConflict(serving, needed, guest.method, publicEnv)
  }
  const pinned = pinItems(publicEnv[PIN_KEYS.measurements])
  const guests = (pinned.length > 0 ? pinned : [undefined]).map((measurement) => {
    const candidates = enabled.flatMap((row) =>
      listCandidates(policies, row, measurement, nowSeconds),
    )
    const [refusals = refusalsOf(undefined)] = candidates
      .map(refusalsOf)
      .sort((a, b) => a.length - b.length || countVague(a) - countVague(b))
    const got = operators.size - refusals.length
    const reasons = refusals.map(({ operator, message }) => `\n  ${operator} ${message}`).join('')
    const name = measurement
      ? `the pinned guest ${measurement.slice(0, 12)}…`
      : 'the best guest for this release'
    const text = `${unknown.length > 0 ? 'At most ' : ''}${got} of ${operators.size} operators serve ${name}, and ${needed} are needed:${reasons}`
    return { got, refusals, text, served: candidates.filter(isServed) }
  })
  const lacking = guests.filter(({ got }) => got < needed)
  const warnings = lacking.map(({ text }) => text)
  if (unknown.length > 0)
    warnings.push(
      `These operators are unreachable or older than 0.4.0, so their guests are unknown: ${unknown.join(', ')}.`,
    )
  // Only a warning, because the app's hosts may meet the stricter floor.
  const stricter = new Map(
    enabled.flatMap(({ guests: platform }) => [
      ...findStricterOperators(known, platform, { threshold: needed, nowSeconds }),
    ]),
  )
  if (stricter.size > 0 && operators.size - stricter.size < needed)
    warnings.push(
      `Pods get their key only on hosts that meet the stricter settings of these operators: ${[...stricter].map(([operator, setting]) => `${operator} (${setting})`).join(', ')}.`,
    )
  const doubts = new Set(guests.flatMap(({ served }) => served.map(doubtAbout)))
  if (doubts.has(undefined)) return { warnings, isConfirmed: true }
  warnings.push(...[...doubts].flatMap((doubt) => doubt ?? []))
  const [best] = guests.toSorted((a, b) => b.got - a.got)
  if (best === undefined || best.got >= needed) return { warnings }
  const refusal = new EigenxError(
    'QUORUM_NOT_REACHED',
    `no guest that the release ${pinned.length > 0 ? 'pins' : 'allows'} is served by ${needed} operators, so none of its pods gets a key`,
    { needed, got: best.got, refusals: best.refusals },
    {
      hint: 'Wait until "network status --guest" passes, or pin a guest that is served: docs/how-to/change-the-guest.md.',
    },
  )
  return { warnings, refusal }
}

/** Counts the reasons that any other platform would get too, and that explain the least. */
const countVague = (refusals: readonly { message: string }[]): number =>
  refusals.filter(({ message }) => message === NO_METHOD || message === 'does not list it').length
