/** Refuses mounts that kata-agent cannot make, or that the host could cover or replace. @module */
import { finding, quote } from '../findings.ts'
import { type PinnedMount, pathInContainer } from '../guard-table.ts'
import { HOSTS_FILE } from '../hosts.ts'
import {
  createInsideTest,
  findCovered,
  findMisnested,
  findReplaceable,
  isUnmountable,
  isWithin,
  type Links,
  POD_FILES,
  SERVICE_ACCOUNT,
  USUAL_LINKS,
} from '../mount-path.ts'
import type { Finding } from '../types.ts'
import type { ImageConfig } from './container.ts'
import type { Refuse } from './refusals.ts'

export type Layout = {
  container: string
  mounts: readonly { destination: string; kind: string; volume?: string }[]
  pins: readonly PinnedMount[]
  /** The guard mounts its own /etc/hosts, after all other mounts. */
  pinsHosts: boolean
  links: Links
}

export const linksOf = ({ links }: ImageConfig = {}): Links =>
  links === undefined ? USUAL_LINKS : (steps) => links[`/${steps.join('/')}`]

/** Operators see no image, so a layout must also be safe with the links that they assume. */
export function checkLayout(layout: Layout, refuse: Refuse): Finding[] {
  const path = `${layout.container}.volumeMounts`
  // kata-agent compares the text (`check_proc_mount`). `checkPod` refuses /proc itself.
  for (const { destination } of layout.mounts)
    if (isUnmountable(destination) || /^\/proc[^/]/.test(destination))
      refuse('unmountable', path, quote(destination))
  const findings = [...new Set([layout.links, USUAL_LINKS])].flatMap((links) => {
    checkHostFolders({ ...layout, links }, path, refuse)
    return checkSpelling({ ...layout, links }, path, refuse)
  })
  return [...new Map(findings.map((one) => [one.message, one])).values()]
}

/** The host can replace any entry of its folders, and sets the owner and mode of an image's VOLUME. */
function checkHostFolders(
  { mounts, pins, pinsHosts, links }: Layout,
  path: string,
  refuse: Refuse,
): void {
  const pathsOf = (...kinds: string[]): string[] =>
    mounts.flatMap(({ kind, destination }) => (kinds.includes(kind) ? destination : []))
  const [copied, ofImage] = [pathsOf('files', 'file'), pathsOf('image_volume')]
  const pinned = pins.map(({ destination }) => destination)
  const ofHost = copied.filter((one) => !pinned.includes(one))
  const hosts = pinsHosts ? [HOSTS_FILE] : []
  const isInCopy = createInsideTest([...copied, ...POD_FILES], links)
  for (const { destination, volume } of mounts)
    if (volume !== undefined && isInCopy(destination))
      refuse('volume-in-host-folder', `${path}.${volume.slice(0, 64)}`)
  for (const one of [
    ...findReplaceable(pinned, copied, links),
    ...hosts.filter(isWithin(ofHost, links)),
  ])
    refuse('pinned-in-host-folder', path, quote(one))
  for (const file of findCovered(pins, copied, links))
    refuse('pinned-file-covered', path, quote(file))
  const isInHostFolder = createInsideTest([...ofHost, ...POD_FILES], links)
  const files = pins.flatMap((pin) => pin.files.map((file) => pathInContainer(pin, file)))
  for (const volume of ofImage) {
    if (isInHostFolder(volume)) refuse('image-volume', path, volume)
    const hidden = [...pinned, ...files, ...hosts].find(isWithin([volume], links))
    if (hidden !== undefined) refuse('pinned-in-image-volume', path, quote(hidden), quote(volume))
  }
}

function checkSpelling({ mounts, pins, links }: Layout, path: string, refuse: Refuse): Finding[] {
  const pinned = new Set(pins.map(({ destination }) => destination))
  const all = mounts.map(({ destination }) => destination)
  // Kubernetes spells the token's path, and the host may omit the token in any case.
  const inners = all.filter((one) => one !== SERVICE_ACCOUNT || pinned.has(one))
  return findMisnested(inners, all, links).flatMap(({ inner, outer, spelling, coversLink }) => {
    const remedy =
      spelling === inner || spelling === outer
        ? 'Mount one of the two elsewhere.'
        : `Write ${quote(spelling)} in place of ${quote(inner)}.`
    if (pinned.has(inner)) refuse('pinned-misnested', path, quote(inner), quote(outer), remedy)
    // With a covered link, the inner mount may end somewhere else than its walk.
    else if (pinned.has(outer) || (coversLink && pinned.size > 0))
      refuse('misnested', path, quote(inner), quote(outer), remedy)
    return finding('MOUNT_SPELLING', path, quote(inner), quote(outer), remedy)
  })
}
