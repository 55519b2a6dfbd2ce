/** Reads and interrupts the volume's unit in a running guest. @module */
import { VOLUME_FOLDER } from '../../helper/containers/paths.ts'
import { BOUND_FOLDERS, MOUNT_POINT } from '../../helper/volume/cdi.ts'
import { type OpenStatus, STATUS_FILE } from '../../helper/volume/status.ts'
import { IMAGE } from './container.ts'
import type { Shell } from './shell.ts'

type Guest = { sh: Shell; until: Shell }

export const STOP_UNIT = 'systemctl stop eigenx-volume.path eigenx-volume'
export const START_UNIT = `rm -f ${STATUS_FILE}; systemctl reset-failed; systemctl start eigenx-volume`

/**
 * For the disk, this is the death of a podVM: the connection ends at once, and every cached page and
 * held request is dropped. Only the session stays, so that the next start waits for no lease.
 */
export const CUT_POWER = `systemctl kill --signal KILL eigenx-volume; ${STOP_UNIT}
for group in /sys/fs/cgroup/container-*; do [ ! -d $group ] || echo 1 > $group/cgroup.kill; done
dm() { dmsetup --noudevsync --noudevrules "$@"; }
! dm info eigenx-volume-disk >/dev/null 2>&1 || dm wipe_table --noflush --nolockfs eigenx-volume-disk
for pid in $(grep -ls ' ${IMAGE}/' /proc/[0-9]*/mountinfo | cut -d/ -f3); do kill -9 $pid || true; done
umount -l ${BOUND_FOLDERS} 2>/dev/null || true
umount -l ${MOUNT_POINT} 2>/dev/null || true
for name in -growth '' -integrity -disk; do
  while dm info eigenx-volume$name >/dev/null 2>&1; do dm remove eigenx-volume$name 2>/dev/null || sleep 0.2; done
done
rm -f ${VOLUME_FOLDER}/ready ${VOLUME_FOLDER}/opened`

/** The shell of a podVM stands in for kata-agent, whose unit may open no block device. */
const asUnit = (command: string): string =>
  `systemd-run -q -p Type=oneshot -p StandardOutput=truncate:/run/output ${command} || echo failed; cat /run/output`

/** Only its main process: another one holds the connection to the disk server. */
export const signalUnit = (name: string): string =>
  `kill -${name} $(systemctl show -P MainPID eigenx-volume)`

/** Afterwards the volume is mapped but not mounted, until `CONTINUE_UNIT`. */
export const CHECK_FILE_SYSTEM = `${signalUnit('STOP')}; umount -R ${BOUND_FOLDERS} ${MOUNT_POINT}
${asUnit('/usr/sbin/e2fsck -fn /dev/$(dmsetup info -c --noheadings -o blkdevname eigenx-volume)')}`
export const CONTINUE_UNIT = `rm ${STATUS_FILE}; ${signalUnit('CONT')}`
/** The whole output of e2fsck for a file system without a fault. */
export const CLEAN = /^(e2fsck .*\n)?(Pass \d.*\n){5}\S+: \d+\/\d+ files .* blocks$/

export async function readOpenStatus({ sh, until }: Guest): Promise<OpenStatus> {
  await until(`grep -qs totalBytes ${STATUS_FILE}`)
  return JSON.parse(await sh(`cat ${STATUS_FILE}`))
}

/** Waits until ext4 fills a disk of this size, less its tags and journal. */
export async function untilGrown({ until }: Guest, diskBytes: number): Promise<void> {
  const mapped = '$(cat /sys/block/$(ls /sys/fs/ext4 | grep dm-)/size)'
  const blocks = `$(${asUnit('od -An -tu4 -j1028 -N4 /dev/$(ls /sys/fs/ext4 | grep dm-)')})`
  const least = Math.floor((diskBytes * 0.98 - 8 * 2 ** 20) / 512)
  await until(`grep -qs totalBytes ${STATUS_FILE} && [ ${mapped} -gt ${least} ] &&
! grep -qs grow ${STATUS_FILE} && [ $((${mapped} / 8 - ${blocks})) -lt 1024 ]`)
}
