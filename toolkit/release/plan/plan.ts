/**
 * Compares two releases: what changes, and which changes need a flag because they can
 * unintentionally lose an app, a wallet, a secret, a volume, a pin or a limit on the host. Pure.
 * @module
 */

import { isDeepStrictEqual } from 'node:util'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import {
  type Change,
  differences,
  otherApp,
  stale,
  walletChange,
  withoutFlag,
} from '../../chain/changes.ts'
import { isEnforced, needs } from '../../chain/confirmations.ts'
import { describeGenerationChanges } from '../../chain/generations.ts'
import { isPin, isWeaker, pinItems } from '../../chain/pins.ts'
import {
  declaredEnv,
  describeKeyChange,
  fingerprint,
  isSame,
  keySourceOf,
  MAX_SUPERSEDED,
  parseReleaseInfo,
  type ReleaseInfo,
  type SecretsSummary,
  withFields,
  workloadId,
} from '../../chain/release-info.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import { compareHostAccess } from '../folder/host-access.ts'
import { findUnasked } from '../folder/host-consent.ts'
import type { KnownPod } from './known-pod.ts'
import type { BaseComparison } from './plan-base.ts'
import { compareHelperAccess } from './plan-helper-access.ts'
import { compareHosts } from './plan-host.ts'
import { comparePorts } from './plan-ports.ts'
import {
  compareFolderSecrets,
  compareRestoredSecrets,
  describeFirstSecrets,
  summaryToPublish,
} from './plan-secrets.ts'
import { compareTeams, findUnrecordedRemovals, withTeam } from './plan-team.ts'
import { compareVolumes, recordVolume } from './plan-volume.ts'
import { compareWorkload, recordWorkload } from './plan-workload.ts'

export type Plan = { content: ReleaseContent; changes: readonly Change[] }

/**
 * @param head - The release on chain that the folder's would replace, if there is one.
 * @param base - Absent if the folder or `head` has no record. Then only a whole earlier release is recognised.
 */
export function planUpgrade(
  head: ReleaseContent | undefined,
  folder: ReleaseFolder,
  base?: BaseComparison,
): Plan {
  const recorded = withRecord(head, folder)
  const hasRemoval = findUnrecordedRemovals(head, folder.secrets.team).length > 0
  // Without a plan, nobody approves a change of the team.
  if (isSame(head, recorded) && !hasRemoval)
    return { content: withTeam(recorded, head), changes: [] }
  const content = withTeam(recorded, head, folder.secrets)
  const { changes: team } = compareTeams(head, folder.secrets)
  if (head === undefined) return { content, changes: [...describeFirst(content, folder), ...team] }
  const before = parseReleaseInfo(head)
  const trustsBase = isEnforced('return-by-base', { strict: folder.strict, optIns: [] })
  const isIntended = base?.isBehind === false && (trustsBase || base.removesOnlySecrets === true)
  const isStale = !isIntended && before?.superseded.includes(workloadId(content)) === true
  const returning = isStale && !trustsBase && !base?.isBehind && needs('stale-folder')
  const consents = new Map(
    [...(before ? findUnasked(before, folder) : [])].map(([code, consent]) => [
      code,
      { ...consent, ...returning },
    ]),
  )
  const changes = [
    ...checkOrigin(head, folder),
    ...compareWorkload(head, folder, returning || needs('other-app')),
    ...compareContents(head, content, folder),
    ...compareHosts(head, content, folder, consents),
    ...compareKeys(head, content),
    ...checkSpelling(head, folder),
    ...compareFolderSecrets(head, content, folder.secrets),
    ...team,
    ...compareVolumes(head, content),
    ...(base?.changes ?? []),
  ]
  if (isStale && !base?.changes.some(({ confirmation }) => confirmation === 'stale-folder'))
    changes.push(
      stale(
        'a later release has replaced this manifest and these pins. That is expected after a rollback or "secrets rm"; otherwise pull, and run "release prepare" or "deploy"',
      ),
    )
  return { content, changes }
}

/**
 * The return to an earlier release of the chain.
 * @param base - May describe the secrets of one that has no record.
 */
export function compareReleases(
  before: ReleaseContent,
  after: ReleaseContent,
  base?: SecretsSummary,
  pod: KnownPod = {},
): Change[] {
  return [
    ...compareContents(before, after),
    ...compareHosts(before, after, pod),
    ...compareKeys(before, after),
    ...compareRestoredSecrets(before, after, base),
    ...compareVolumes(before, after),
  ]
}

function withRecord(head: ReleaseContent | undefined, folder: ReleaseFolder): ReleaseContent {
  const { content: prepared } = folder
  const recorded = head && parseReleaseInfo(head)
  const superseded = head ? [...(recorded?.superseded ?? []), workloadId(head)] : []
  const info: ReleaseInfo = {
    key: keySourceOf(folder.config),
    origin: folder.label.origin ?? recorded?.origin,
    home: folder.home,
    images: [...folder.images],
    host: folder.hostAccess.map(({ id }) => id),
    permissions: folder.permissions?.map(({ id }) => id),
    guard: folder.config.containerGuard && true,
    ports: folder.config.containerGuard?.openPorts,
    helperAccess: folder.config.containerGuard?.helperAccess?.map(fingerprint),
    workload: folder.workload === undefined ? recorded?.workload : recordWorkload(folder.workload),
    secrets: summaryToPublish(head, folder.secrets),
    volume: folder.config.volume && recordVolume(folder.config.volume, folder, head),
    superseded: superseded.filter((id) => id !== workloadId(prepared)).slice(-MAX_SUPERSEDED),
  }
  return withFields({ ...prepared, publicEnv: declaredEnv(prepared) }, info)
}

function describeFirst(content: ReleaseContent, folder: ReleaseFolder): Change[] {
  const { hostAccess, secrets } = folder
  return [
    ...imagesOf(content).map((name): Change => ({ subject: 'image', action: 'add', name })),
    ...compareEnv({}, declaredEnv(content)),
    ...compareHostAccess([], parseReleaseInfo(content)?.host, hostAccess),
    ...comparePorts(undefined, content, folder),
    ...compareHelperAccess(undefined, content, folder),
    ...describeFirstSecrets(content, secrets),
    ...compareVolumes(undefined, content),
  ].map(withoutFlag)
}

/** `init` may give the same free id to two folders. The first to publish owns the app. */
function checkOrigin(head: ReleaseContent, folder: ReleaseFolder): Change[] {
  const { origin } = folder.label
  const isOwn = origin === undefined || origin === parseReleaseInfo(head)?.origin
  if (isOwn || pinsInitdataOf(head, folder)) return []
  return [otherApp('this eigenx.toml was written for a new app, but another one has taken its id')]
}

function compareContents(
  before: ReleaseContent,
  after: ReleaseContent,
  folder?: ReleaseFolder,
): Change[] {
  const [old = {}, next = {}] = [before, after].map((release) =>
    Object.fromEntries(imagesOf(release).map((image) => [image, ''])),
  )
  const changes = differences(old, next).map(
    ({ name, action }): Change => ({ subject: 'image', action, name }),
  )
  // `registry` is that of the first container, so with several images it also changes with their order.
  const hasSeveral = [imagesOf(before), imagesOf(after), folder?.imageNames].some(
    (images) => new Set(images).size > 1,
  )
  if (before.registry !== after.registry && !hasSeveral)
    changes.push({
      subject: 'image',
      action: 'change',
      detail: [before, after]
        .map(({ registry }) => registry || '(no single repository)')
        .join(' -> '),
    })
  if (!isDeepStrictEqual(before.containerPolicy, after.containerPolicy))
    changes.push({ subject: 'pin', action: 'change', name: 'container policy' })
  changes.push(...compareEnv(declaredEnv(before), declaredEnv(after)))
  if (before.publicEnv[PIN_KEYS.initdata] === after.publicEnv[PIN_KEYS.initdata]) return changes
  changes.push(
    ...comparePorts(before, after, folder),
    ...compareHelperAccess(before, after, folder),
  )
  return changes
}

function compareEnv(
  before: Readonly<Record<string, string>>,
  after: Readonly<Record<string, string>>,
): Change[] {
  return differences(before, after).map(({ name, action, old, next }) => ({
    subject: isPin(name) ? 'pin' : 'variable',
    action,
    name,
    detail: [old, next].filter((value) => value !== undefined).join(' -> '),
    ...(isPin(name) && isWeaker(name, old, next) && needs('weaker-pin', name)),
  }))
}

function compareKeys(before: ReleaseContent, after: ReleaseContent): Change[] {
  const [old, next] = [parseReleaseInfo(before), parseReleaseInfo(after)]
  const cause = old && next && describeKeyChange(old.key, next.key)
  const causes = [
    ...(cause === undefined ? [] : [cause]),
    ...describeGenerationChanges(before, after),
  ]
  return causes.map(walletChange)
}

/** A release without a record shows its spelling of app_id only through its initdata hash. */
function checkSpelling(head: ReleaseContent, folder: ReleaseFolder): Change[] {
  if (parseReleaseInfo(head) || pinsInitdataOf(head, folder)) return []
  const { appId } = folder.config
  const detail = `the release on chain does not record its app_id: the keys stay the same if it was spelled ${appId}`
  // Lower case is what `release app-id` prints.
  const flag = appId !== appId.toLowerCase() && needs('app-id-spelling', appId)
  return [{ subject: 'wallet', action: 'unknown', detail, ...flag }]
}

const pinsInitdataOf = ({ publicEnv }: ReleaseContent, { sameAppIdAs }: ReleaseFolder): boolean =>
  pinItems(publicEnv[PIN_KEYS.initdata]).some((hash) => sameAppIdAs.includes(hash))

export const imagesOf = (release: ReleaseContent): string[] => [
  ...new Set([release.imageDigest, ...(parseReleaseInfo(release)?.images ?? [])]),
]
