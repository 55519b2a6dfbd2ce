/**
 * A stand-in for the Cloud API Adaptor's published podVM, with the same partitions and command line.
 * The usual tools assemble it from the parts of `.ci/install-podvm`.
 * @module
 */
import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { readEnvironment } from '../../../sdk/environment.ts'
import { run } from '../../kit/installed.ts'
import { type Files, writeFiles } from '../../toolkit/image/kit.ts'

export const PARTS = '/var/cache/eigenx-tee/podvm-3-trixie'
export const lacksParts: boolean = !existsSync(PARTS) && !readEnvironment('CI')
export const LIBRARIES = ['libstdc++.so.6', 'libatomic.so.1'].map((name) => join(PARTS, name))

const CMDLINE = [
  'console=ttyS0 systemd.firstboot=off systemd.volatile=state selinux=0 enforcing=0 audit=0',
  // For the emulator.
  'quiet no_timer_check cryptomgr.notests panic=-1',
].join(' ')

export const shell = async (script: string, folder: string): Promise<string> =>
  (await run('bash', ['-euo', 'pipefail', '-c', `PATH=$PATH:/usr/sbin\n${script}`], folder)).stdout

export async function copyRootfs(folder: string, files: Files): Promise<string> {
  await mkdir(folder, { recursive: true })
  await shell(`cp -a ${PARTS}/rootfs .`, folder)
  writeFiles(join(folder, 'rootfs'), files)
  return join(folder, 'rootfs')
}

/** Makes `base.raw` and `base.efi` from the folder's `rootfs`. @returns The disk's path. */
export async function assembleBase(
  folder: string,
  { initrd = join(PARTS, 'initrd.img'), fatBits = 32 } = {},
): Promise<string> {
  await shell(
    String.raw`
mksquashfs rootfs root.img -quiet -no-progress -noappend -all-root -b 16K -noI -noD -noF -no-duplicates
truncate -s %1M root.img
hash=$(veritysetup format root.img hashes.img | sed -n 's/^Root hash:\s*//p')
printf 'IMAGE_ID="podvm"\nVARIANT_ID="production"\n' > os-release
/usr/bin/python3 ${PARTS}/ukify build --stub ${PARTS}/linuxx64.efi.stub --linux ${PARTS}/vmlinuz --initrd ${initrd} \
  --uname "$(cat ${PARTS}/uname)" --os-release @os-release --cmdline "roothash=$hash ${CMDLINE}" --output base.efi
size=$(($(stat -c %s root.img) >> 20))
uuid() { echo $hash | cut -c $1 | sed -E 's/(.{8})(.{4})(.{4})(.{4})/\1-\2-\3-\4-/'; }
truncate -s $((size + 530))M base.raw
sfdisk --quiet --no-tell-kernel base.raw <<END
label: gpt
start=1M, size=512M, type=uefi
size=$((size))M, type=4f68bce3-e8cd-4db1-96e7-fbcaf984b709, uuid=$(uuid 1-32)
size=16M, type=2c7357ed-ebd2-46d9-aec1-23d437ec2bf5, uuid=$(uuid 33-64)
END
mkfs.vfat -F ${fatBits} -n ESP --offset 2048 base.raw $((512 * 1024))
mmd -i base.raw@@1M ::loader ::EFI ::EFI/BOOT
mcopy -i base.raw@@1M base.efi ::EFI/BOOT/BOOTX64.EFI
dd if=root.img of=base.raw bs=1M seek=513 conv=notrunc
dd if=hashes.img of=base.raw bs=1M seek=$((size + 513)) conv=notrunc
rm root.img hashes.img`,
    folder,
  )
  return join(folder, 'base.raw')
}
