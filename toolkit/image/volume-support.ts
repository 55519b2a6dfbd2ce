/** Whether an image can open a persistent volume. Its kernel is not part of it. @module */
import { NETWORK_PROGRAMS, VOLUME_PROGRAMS } from '../../helper/volume/programs.ts'
import { HELPER_UNIT, PROGRAM_FOLDERS, VOLUME_PATH_UNIT, VOLUME_UNIT } from './helper-units.ts'
import { BOOT_TARGET, type Layout } from './layout.ts'
import type { Rootfs } from './rootfs.ts'
import { readUnit, startedBy } from './systemd.ts'

export function findVolumeProblems(root: Rootfs, layout: Layout, extension?: Rootfs): string[] {
  const has = (name: string): boolean =>
    PROGRAM_FOLDERS.some((folder) => root.has(`${folder}/${name}`)) ||
    extension?.has(`/eigenx/bin/${name}`) === true
  const needed = [...VOLUME_PROGRAMS, ...(layout === 'podvm' ? NETWORK_PROGRAMS : [])]
  const missing = needed.filter((name) => !has(name))
  const problems = missing.length === 0 ? [] : [`the image lacks ${missing.join(', ')}`]
  // A base image for "image extension" gets all units from that disk.
  if (!readUnit(root, HELPER_UNIT).exists) return problems
  const isEnabled = startedBy(root, BOOT_TARGET[layout], () => true).has(VOLUME_PATH_UNIT)
  if (!isEnabled || ![VOLUME_PATH_UNIT, VOLUME_UNIT].every((name) => readUnit(root, name).exists))
    problems.push(`${VOLUME_UNIT} does not start; run "image add-helper" again`)
  return problems
}
