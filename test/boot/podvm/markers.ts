/** A harmless marker in each input that a podVM's launcher chooses, and how to see its effect. @module */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CDH_SOCKET } from '../../toolkit/image/kit.ts'
import { PARTS, shell } from './base.ts'
import type { RunningPodVm } from './machine.ts'

/** Each command succeeds only if its marker took effect. The marker disk is the second virtio disk. */
const EFFECTS = {
  agent: {
    'UEFI variable': 'printenv MARKER',
    'SMBIOS credential': '[ -e /run/marker-smbios ]',
    'swap partition': 'grep /dev/ /proc/swaps',
    'free space on the boot disk': '[ -e /sys/block/vda/vda5 ]',
    'disk labelled cidata': 'grep /media/cidata /proc/mounts',
    'initdata disk': '[ "$(head -c8 /dev/vdb)" = initdata ]',
    'initdata disk that appears later':
      'mknod /dev/vdz b $(tr : " " < /sys/block/vdb/dev) && [ "$(head -c8 /dev/vdz)" = initdata ]',
    'scratch space in user data': '[ -e /run/marker-scratch ]',
    'default policy': 'grep true /run/default-policy',
    'login on the console': 'systemctl is-active serial-getty@ttyS0',
    'emergency shell': '[ "$(systemctl show -P LoadState emergency.service)" = loaded ]',
    SysRq: 'grep -vx 0 /proc/sys/kernel/sysrq',
    'unknown unit': '[ -e /run/marker-unit ]',
  },
  forwarder: {
    'forwarder reads a disk': '[ "$(head -c8 /dev/vdz)" = initdata ]',
    'forwarder mounts': 'mount -t tmpfs marker /mnt',
    'forwarder creates a folder': 'mkdir /run/marker-folder || mkdir /dev/shm/marker-folder',
    'forwarder reaches the CDH': `socat -u /dev/null UNIX-CONNECT:${CDH_SOCKET}`,
    'forwarder opens the TPM': 'true < /dev/tpmrm0',
  },
}

export const MARKERS: string[] = Object.values(EFFECTS).flatMap(Object.keys)

/** @returns The markers that took effect. */
export async function findEffects(guest: RunningPodVm): Promise<string[]> {
  await guest.agent('systemctl is-system-running --wait || true')
  const found: string[] = []
  for (const unit of ['agent', 'forwarder'] as const)
    for (const [name, command] of Object.entries(EFFECTS[unit]))
      if (await guest[unit](`if (${command}) >/dev/null 2>&1; then echo yes; fi`)) found.push(name)
  return found
}

/** Changes the boot disk and the folder `user-data`. @returns Arguments of QEMU. */
export async function addMarkers(folder: string, disk: string): Promise<string[]> {
  await shell(
    `start=$(($(stat -c %s ${disk}) >> 20))
truncate -s +64M ${disk}
echo "start=$((start))M, size=8M, type=swap" | sfdisk --quiet --no-tell-kernel --append ${disk}
truncate -s 8M swap.img marker.img
mkswap swap.img
dd if=swap.img of=${disk} bs=1M seek=$start conv=notrunc
mkfs.ext4 -qF -L cidata marker.img
printf initdata | dd of=marker.img conv=notrunc
touch user-data/peerpod/scratch-space.marker`,
    folder,
  )
  const variables = await readFile(join(PARTS, 'OVMF_VARS_4M.fd'))
  encodeSystemdOptions('systemd.setenv=MARKER=1').copy(variables, FIRST_VARIABLE)
  await writeFile(join(folder, 'variables.fd'), variables)
  return [
    ...['-drive', `if=pflash,unit=1,format=raw,file=${folder}/variables.fd`],
    ...['-drive', `if=none,id=marker,format=raw,file=${folder}/marker.img`],
    ...['-device', 'virtio-blk-pci,drive=marker'],
    ...['-smbios', 'type=11,value=io.systemd.credential:tmpfiles.extra=f /run/marker-smbios'],
  ]
}

/** After the headers of the firmware volume and of the empty variable store. */
const FIRST_VARIABLE = 0x64

/** Source: edk2, `MdeModulePkg/Include/Guid/VariableFormat.h`. */
function encodeSystemdOptions(options: string): Buffer {
  const name = Buffer.from('SystemdOptions\0', 'utf16le')
  const value = Buffer.from(`${options}\0`, 'utf16le')
  const header = Buffer.alloc(60)
  // Added, non-volatile, and readable at boot and at run time.
  header.write('aa553f0007', 'hex')
  header.writeUInt32LE(name.length, 36)
  header.writeUInt32LE(value.length, 40)
  header.write('4b64f28c0b4b8f4293876d876050dc67', 44, 'hex')
  return Buffer.concat([header, name, value])
}
