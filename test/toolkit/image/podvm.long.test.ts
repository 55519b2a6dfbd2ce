/** `image podvm` against the real tools for each format. Needs `.ci/install-podvm`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runImagePodVm } from '../../../toolkit/image/podvm/run.ts'
import type { Io } from '../../../toolkit/io.ts'
import { assembleBase, lacksParts, PARTS, shell } from '../../boot/podvm/base.ts'
import { makeElf, writeFiles } from './kit.ts'

test.skipIf(lacksParts)(
  'an archive of a qcow2 file and the raw disk give the same podVM, which fsck, mtools and cpio read',
  { timeout: 600_000 },
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'eigenx-podvm-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    writeFiles(folder, { 'rootfs/file': 'text', program: makeElf() })
    await assembleBase(folder, { fatBits: 16 })
    await shell(
      'qemu-img convert -f raw -O qcow2 base.raw base.qcow2; XZ_OPT=-0 tar -cJf base.tar.xz base.qcow2',
      folder,
    )
    const [program, ignore] = [join(folder, 'program'), (_line: string): void => undefined]
    for (const format of ['raw', 'tar.xz'])
      await runImagePodVm(
        { out: ignore, err: ignore } as Io,
        join(folder, `base.${format}`),
        { cloud: 'azure', node: program, attestationAgent: program, out: join(folder, format) },
        async () => Buffer.from('the helper'),
      )
    const found = await shell(
      `diff -r raw tar.xz
cmp --ignore-initial=513M base.raw raw/podvm.raw
dd if=raw/podvm.raw of=esp bs=1M skip=1 count=512 conv=sparse
fsck.vfat -n esp >&2
mdir -i esp -b -/
mcopy -i esp ::EFI/BOOT/BOOTX64.EFI new.efi
/usr/bin/python3 -c 'import pefile, sys
for section in pefile.PE("new.efi", fast_load=True).sections:
  if section.Name.startswith(b".initrd"): sys.stdout.buffer.write(section.get_data())' > initrd
tail -c +$(($(stat -c %s ${PARTS}/initrd.img) + 1)) initrd > added
cpio -i --to-stdout '*/helper.mjs' < added`,
      folder,
    )
    expect(found).toBe('::/EFI/\n::/EFI/BOOT/\n::/EFI/BOOT/BOOTX64.EFI\nthe helper')
  },
)
