/**
 * The persistent volume in a release plan. Its disk opens only under the same name, with the same
 * app key, and while the key generation that formatted it is listed. Pure.
 * @module
 */

import type { VolumeConfig } from '../../../helper/config/volume.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { activeOf, generationsOf } from '../../chain/generations.ts'
import {
  describeKeyChange,
  fingerprint,
  parseReleaseInfo,
  type VolumeRecord,
} from '../../chain/release-info.ts'

/** @param head - The release on chain that `content` would replace. */
export function recordVolume(
  { name, uid, gid, create, mounts }: VolumeConfig,
  content: ReleaseContent,
  head: ReleaseContent | undefined,
): VolumeRecord {
  const earlier = head && parseReleaseInfo(head)?.volume
  const listed = generationsOf(content)
  // A release that may not format expects a disk of a release that is not known here.
  const inherited = earlier?.name === name ? earlier.generations : create ? [] : listed
  const paths = [...new Set(mounts.map(({ path }) => path))].sort()
  return {
    name,
    owner: `${uid}:${gid}`,
    paths: fingerprint(JSON.stringify(paths)).slice(0, 8),
    generations: listed.filter((one) => one === activeOf(content) || inherited.includes(one)),
  }
}

/** @param before - `undefined` for the app's first release. */
export function compareVolumes(
  before: ReleaseContent | undefined,
  after: ReleaseContent,
): Change[] {
  const [had, has] = [before && parseReleaseInfo(before), parseReleaseInfo(after)]
  const [old, next] = [had?.volume, has?.volume]
  const added: Change[] = next ? [{ subject: 'volume', action: 'add', name: next.name }] : []
  if (before === undefined || had === undefined || old === undefined) return added
  const { name } = old
  const note = (detail: string): Change => ({ subject: 'volume', action: 'change', name, detail })
  const loss = (detail: string): Change => ({
    ...note(detail),
    action: 'remove',
    ...needs('lost-volume', name),
  })
  if (has === undefined || next === undefined) return [loss('pods no longer mount its data')]
  if (next.name !== name)
    return [loss(`its disks do not open under another name, such as ${next.name}`), ...added]
  const cause = describeKeyChange(had.key, has.key)
  if (cause !== undefined) return [loss(`its disks no longer open: ${cause}`)]
  const dropped = old.generations.filter((one) => !generationsOf(after).includes(one))
  const kept = old.generations.filter((one) => one !== activeOf(after) && !dropped.includes(one))
  const changes = dropped.map((one) =>
    loss(`disks that were formatted under key generation ${one} no longer open`),
  )
  if (activeOf(before) !== activeOf(after) && kept.length > 0)
    changes.push(
      note(`existing disks keep key generation ${kept.join(' or ')}; to rotate, dump and restore`),
    )
  if (old.paths !== next.paths)
    changes.push(note('its mount paths change; what the app writes to an old path is not kept'))
  if (old.owner !== next.owner)
    changes.push(note(`${old.owner} -> ${next.owner} as owner; existing files keep their owner`))
  return changes
}
