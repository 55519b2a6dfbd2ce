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
/** The subPaths that pods write. A record without any stands for the volume's root. */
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
  const folders = new Set(
    mounts.flatMap((mount) => (mount.readOnly ? [] : idOf(mount.subPath ?? ''))),
  )
  const hasFolders = mounts.some(({ subPath }) => subPath)
  const byContainer = claim?.containers?.map((container, index) => {
    const own = mounts.filter((mount) => mount.container === index)
    return [
      idOf(container),
      Object.fromEntries(own.map((mount) => [idOf(mount.path), idOf(mount.subPath ?? '')])),
    ]
  })

  return {
    name,
    owner: `${uid}:${gid}`,
    paths: idOf(JSON.stringify([...paths].sort())),
    generations: listed.filter(
      (generation) => generation === activeOf(content) || inherited.includes(generation),
    ),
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
  const oldInfo = before && parseReleaseInfo(before)
  const nextInfo = parseReleaseInfo(after)
  const old = oldInfo?.volume
  const next = nextInfo?.volume
  const added: Change[] = next ? [{ subject: 'volume', action: 'add', name: next.name }] : []
  if (before === undefined || oldInfo === undefined || old === undefined) return added

  // Each of these loses the whole volume, so no smaller change matters.
  if (nextInfo === undefined || next === undefined)
    return [loss(old, 'pods no longer mount its data')]
  if (next.name !== old.name)
    return [loss(old, `its disks do not open under another name, such as ${next.name}`), ...added]
  const keyChange = describeKeyChange(oldInfo.key, nextInfo.key)
  if (keyChange !== undefined) return [loss(old, `its disks no longer open: ${keyChange}`)]

  const dropped = old.generations.filter((generation) => !generationsOf(after).includes(generation))
  const changes = dropped.map((generation) =>
    loss(old, `disks that were formatted under key generation ${generation} no longer open`),
  )
  changes.push(...compareClaims(old, next), ...compareFolders(old, next))

  // The remaining changes need no confirmation.
  const inactiveGenerations = old.generations.filter(
    (generation) => generation !== activeOf(after) && !dropped.includes(generation),
  )
  const notes: string[] = []
  if (activeOf(before) !== activeOf(after) && inactiveGenerations.length > 0)
    notes.push(
      `existing disks keep key generation ${inactiveGenerations.join(' or ')}; to rotate, dump and restore`,
    )
  if (old.paths !== next.paths || !holdsForEachContainer(old, next, keepsPaths))
    notes.push(describePaths(old, next))
  if (old.owner !== next.owner)
    notes.push(`${old.owner} -> ${next.owner} as owner; existing files keep their owner`)

  return [...changes, ...notes.map((detail) => note(old, detail))]
}

function note({ name }: VolumeRecord, detail: string): Change {
  return { subject: 'volume', action: 'change', name, detail }
}

/** @param isPlainBlockClaim - 0.6.0 had only block claims without a subPath, and its scripts pass no flag for such a loss. */
function loss(volume: VolumeRecord, detail: string, isPlainBlockClaim = false): Change {
  const confirmation = isPlainBlockClaim ? 'other-block-claim' : 'lost-volume'
  return { ...note(volume, detail), action: 'remove', ...needs(confirmation, volume.name) }
}

function compareClaims(old: VolumeRecord, next: VolumeRecord): Change[] {
  if (!isOtherClaim(old, next))
    return old.server === next.server ? [] : [loss(old, describeOtherServer(old, next))]

  // Without a disk server, the pod mounts its claim as a block device.
  const isBlockClaim = !(old.server ?? next.server)
  const detail =
    'pods get another claim, and the files stay in the old one. Has a claim, StatefulSet or namespace been renamed?'
  return [loss(old, detail, isBlockClaim)]
}

function compareFolders(old: VolumeRecord, next: VolumeRecord): Change[] {
  if (foldersOf(old).some((folder) => !foldersOf(next).includes(folder)))
    return [
      loss(old, 'a subPath changes, so pods no longer write a folder; its files stay on the disk'),
    ]
  if (!losesFolder(old, next)) return []

  const isPlainBlockClaim = !(old.server ?? next.server ?? old.folders ?? next.folders)
  const detail =
    'a container no longer finds its folder; the files stay on the disk. Rename only one container in a release, and add no other'
  return [loss(old, detail, isPlainBlockClaim)]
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
function holdsForEachContainer(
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
  return !holdsForEachContainer(from, to, keepsFolders)
}

const describeOtherServer = (old: VolumeRecord, next: VolumeRecord): string =>
  old.server && next.server
    ? 'the workload has another name, and its pods get the disk only after you delete the old workload and its disk server'
    : 'peer pods and local VMs cannot use each other’s claims'
