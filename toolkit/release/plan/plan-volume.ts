/**
 * The persistent volume in a release plan. Its files are in one claim, whose disk opens only under the
 * same name, with the same app key, and while the key generation that formatted it is listed. Pure.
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
  isOtherClaim,
  parseReleaseInfo,
  type VolumeRecord,
} from '../../chain/release-info.ts'
import type { ReleaseFolder } from '../folder/folder.ts'

const idOf = (text: string): string => fingerprint(text).slice(0, 8)
const foldersOf = ({ folders = [idOf('')] }: VolumeRecord): readonly string[] => folders

/** @param head - The release on chain that the folder's would replace. */
export function recordVolume(
  { name, uid, gid, create, mounts, server }: VolumeConfig,
  { content, claim }: Pick<ReleaseFolder, 'content' | 'claim'>,
  head: ReleaseContent | undefined,
): VolumeRecord {
  const earlier = head && parseReleaseInfo(head)?.volume
  const listed = generationsOf(content)
  // A release that may not format expects a disk of a release that is not known here.
  const inherited = earlier?.name === name ? earlier.generations : create ? [] : listed
  const paths = new Set(mounts.map(({ path, subPath }) => (subPath ? `${path}\n${subPath}` : path)))
  const folders = new Set(mounts.flatMap((one) => (one.readOnly ? [] : idOf(one.subPath ?? ''))))
  const hasFolders = mounts.some(({ subPath }) => subPath)
  const byContainer = claim?.containers?.map((container, index) => {
    const own = mounts.filter((one) => one.container === index)
    return [
      idOf(container),
      Object.fromEntries(own.map((one) => [idOf(one.path), idOf(one.subPath ?? '')])),
    ]
  })
  return {
    name,
    owner: `${uid}:${gid}`,
    paths: idOf(JSON.stringify([...paths].sort())),
    generations: listed.filter((one) => one === activeOf(content) || inherited.includes(one)),
    claim: claim ? idOf(claim.id) : undefined,
    hasNamespace: claim?.hasNamespace,
    server: server && idOf(server.name),
    folders: hasFolders ? [...folders].sort() : undefined,
    mounts: byContainer && Object.fromEntries(byContainer),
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
  // 0.6.0 had only block claims without a subPath, and its scripts pass no flag for these two losses.
  const lossOfClaim = (detail: string, isNewKind: unknown): Change => ({
    ...loss(detail),
    ...needs(isNewKind ? 'lost-volume' : 'other-block-claim', name),
  })
  const isServed = old.server ?? next.server
  if (isOtherClaim(old, next))
    changes.push(
      lossOfClaim(
        'pods get another claim, and the files stay in the old one. Has a claim, StatefulSet or namespace been renamed?',
        isServed,
      ),
    )
  else if (old.server !== next.server) changes.push(loss(describeOtherServer(old, next)))
  if (foldersOf(old).some((one) => !foldersOf(next).includes(one)))
    changes.push(
      loss('a subPath changes, so pods no longer write a folder; its files stay on the disk'),
    )
  else if (losesFolder(old, next))
    changes.push(
      lossOfClaim(
        'a container no longer finds its folder; the files stay on the disk. Rename only one container in a release, and add no other',
        isServed ?? old.folders ?? next.folders,
      ),
    )
  if (activeOf(before) !== activeOf(after) && kept.length > 0)
    changes.push(
      note(`existing disks keep key generation ${kept.join(' or ')}; to rotate, dump and restore`),
    )
  if (old.paths !== next.paths || !eachContainer(old, next, keepsPaths))
    changes.push(note(describePaths(old, next)))
  if (old.owner !== next.owner)
    changes.push(note(`${old.owner} -> ${next.owner} as owner; existing files keep their owner`))
  return changes
}

/** One container's folders, by path. */
type Mounts = Readonly<Record<string, string>>

const keepsPaths = (before: Mounts, after: Mounts): boolean =>
  Object.keys(before).every((path) => path in after)

const keepsFolders = (before: Mounts, after: Mounts): boolean =>
  Object.entries(before).every(
    ([path, folder]) => (after[path] ?? folder) === folder && Object.values(after).includes(folder),
  )

/** A container that is gone may have any of the new names, so the condition must hold for each of them. */
function eachContainer(
  { mounts: old = {} }: VolumeRecord,
  { mounts: next = {} }: VolumeRecord,
  holds: (before: Mounts, after: Mounts) => boolean,
): boolean {
  const added = Object.entries(next).flatMap(([container, own]) => (container in old ? [] : [own]))
  return Object.entries(old).every(([container, before]) =>
    (next[container] ? [next[container]] : added).every((after) => holds(before, after)),
  )
}

/** A path that is gone may lie inside another mount, which the record's fingerprints cannot show. */
function describePaths({ mounts: old }: VolumeRecord, { mounts: next }: VolumeRecord): string {
  return old && Object.entries(old).every(([name, own]) => keepsPaths(own, next?.[name] ?? {}))
    ? 'its mounts change; every earlier path stays on the volume'
    : 'its mount paths change; only files below the new paths last'
}

/** Whether a container no longer mounts one of its folders, or finds another folder at a path. */
function losesFolder(from: VolumeRecord, to: VolumeRecord): boolean {
  // A release without that record has no subPath.
  if (from.mounts === undefined || to.mounts === undefined)
    return (from.folders ?? to.folders) !== undefined
  return !eachContainer(from, to, keepsFolders)
}

const describeOtherServer = (old: VolumeRecord, next: VolumeRecord): string =>
  old.server && next.server
    ? 'the workload has another name, and its pods get the disk only after you delete the old workload and its disk server'
    : 'peer pods and local VMs cannot use each other’s claims'
