/**
 * The plan's lines about what the host may do. A recorded id hashes its container's position, which
 * changes when another container is added, removed or moved. Such an id gets no line. Pure.
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { analyseFiles } from '../../../policy/judge/judge.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { Initdata } from '../../../policy/types.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Change } from '../../chain/changes.ts'
import { parseReleaseInfo, type ReleaseInfo } from '../../chain/release-info.ts'
import {
  type Consents,
  compareHostAccess,
  type HostAccess,
  idsInAnyContainer,
  listHostAccess,
} from '../folder/host-access.ts'
import { listPermissions } from '../folder/host-consent.ts'
import { findOwnInitdata, type KnownPod } from './known-pod.ts'

/** The ids that the same permissions of the same containers have in two releases. */
type Shared = [own: string[], other: string[]]

/** A container's position in its own pod, and the positions that it can have in another release. */
type Placement = { position: number; lowest: number; highest: number }

export function compareHosts(
  before: ReleaseContent,
  after: ReleaseContent,
  pod: KnownPod & { hostAccess?: readonly HostAccess[] },
  consents?: Consents,
): Change[] {
  if (before.publicEnv[PIN_KEYS.initdata] === after.publicEnv[PIN_KEYS.initdata]) return []
  const [old, next] = [parseReleaseInfo(before), parseReleaseInfo(after)]
  if (!old?.host || !next?.host || isDeepStrictEqual(old.host, next.host))
    return compareHostAccess(old?.host, next?.host, pod.hostAccess, consents)

  // In a rollback, the folder usually holds the replaced release.
  const nextInitdata = findOwnInitdata(after, [pod])
  const [sharedOld = [], sharedNext = []] = nextInitdata
    ? findShared(nextInitdata, old).toReversed()
    : findShared(findOwnInitdata(before, [pod]), next)

  const had = old.host.filter((id) => !sharedOld.includes(id))
  const has = next.host.filter((id) => !sharedNext.includes(id))
  return compareHostAccess(had, has, pod.hostAccess, consents)
}

function findShared(initdata: Initdata | undefined, other: ReleaseInfo): Shared {
  if (initdata === undefined) return [[], []]
  const accesses = listHostAccess(analyseFiles(initdata.data))

  const ownByOther = new Map<string, string>()
  for (const { position, lowest, highest } of placeContainers(initdata, other))
    for (const access of accesses.filter(({ path }) => path.includes(`containers[${position}]`))) {
      const [, ...idsByPosition] = idsInAnyContainer(access)
      const match = idsByPosition
        .slice(lowest, highest + 1)
        .find((id) => other.host?.includes(id) && !ownByOther.has(id))
      if (match !== undefined) ownByOther.set(match, access.id)
    }
  return [[...ownByOther.values()], [...ownByOther.keys()]]
}

/**
 * The containers that the other release has too, in that release's order. Its record lists a fingerprint of each
 * container, in order, among those of the permissions. An unknown fingerprint may be a further container.
 */
function placeContainers(initdata: Initdata, other: ReleaseInfo): Placement[] {
  const permissions = listPermissions(initdata) ?? []
  const known = new Set(permissions.map(({ id }) => id))
  const containers = permissions.filter(({ code }) => code === 'CONTAINER').map(({ id }) => id)

  const placements: Placement[] = []
  let unknown = 0
  for (const id of other.permissions ?? []) {
    const [position, lowest] = [containers.indexOf(id), placements.length]
    if (position >= 0) placements.push({ position, lowest, highest: lowest + unknown })
    if (!known.has(id)) unknown++
  }
  return placements
}
