/** The control for the markers: the stand-in base image, without our changes. Needs `.ci/install-podvm`. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createCleanup } from '../../../sdk/node/cleanup.ts'
import { assembleBase, copyRootfs, lacksParts } from './base.ts'
import { bootPodVm, PODVM_MS } from './machine.ts'
import { findEffects, MARKERS } from './markers.ts'
import { STAND_INS } from './stand-ins.ts'

test.skipIf(lacksParts)(
  'every marker takes effect in the base image, and an added kernel parameter changes PCR 12',
  { timeout: PODVM_MS },
  async () => {
    const cleanup = createCleanup()
    onTestFinished(() => cleanup.run(), PODVM_MS)
    const folder = await mkdtemp(join(tmpdir(), 'eigenx-podvm-'))
    cleanup.add(() => rm(folder, { recursive: true, force: true }))
    await copyRootfs(folder, STAND_INS)
    const guest = await bootPodVm(
      {
        folder,
        disk: await assembleBase(folder),
        bank: 'sha256',
        userData: { '/peerpod/aa.toml': '' },
        options: ['-smbios', 'type=11,value=io.systemd.stub.kernel-cmdline-extra=marker.added'],
      },
      cleanup,
    )
    expect.soft(await findEffects(guest)).toEqual(MARKERS)
    expect(await guest.agent('cat /proc/cmdline')).toContain('marker.added')
    expect(await guest.agent('cat /sys/class/tpm/tpm0/pcr-sha256/12')).toMatch(/[^0]/)
  },
)
