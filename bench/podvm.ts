/** The built command `image podvm`, on a base with a root of 1 GiB. Needs `.ci/install-podvm`. @module */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assembleBase, LIBRARIES, lacksParts, shell } from '../test/boot/podvm/base.ts'
import { locateCli, locateGuestBundle } from '../toolkit/built/programs.ts'
import { BUDGETS } from './budgets.ts'
import { PROBE } from './log-reader.ts'
import type { Row } from './row.ts'

export async function podVmRows(): Promise<Row[]> {
  if (lacksParts) return []
  const folder = mkdtempSync(join(tmpdir(), 'podvm-'))
  try {
    writeFileSync(join(folder, 'probe.cjs'), PROBE)
    await shell(
      `mkdir rootfs; head -c 1G /dev/zero | tr '\\0' x > rootfs/file
truncate -s 140M initrd
cp /bin/true agent; truncate -s 30M agent`,
      folder,
    )
    await locateGuestBundle()
    const base = await assembleBase(folder, { initrd: 'initrd' })
    await shell(
      `${process.execPath} --require ./probe.cjs ${await locateCli()} image podvm ${base} --cloud azure --out guest \
--node ${process.execPath} --library ${LIBRARIES.join(' --library ')} --attestation-agent agent`,
      folder,
    )
    const { seconds, mib } = JSON.parse(readFileSync(join(folder, 'usage.json'), 'utf8'))
    return [
      { name: 'image podvm, CPU time', value: seconds, unit: 's', budget: BUDGETS.podVmSeconds },
      { name: 'image podvm, peak memory', value: mib, unit: 'MiB', budget: BUDGETS.podVmMib },
    ]
  } finally {
    rmSync(folder, { recursive: true })
  }
}
