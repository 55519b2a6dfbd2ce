import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { GUARD_FOLDER } from '../../../helper/containers/paths.ts'
import { CLOUD_NAMES, CLOUDS } from '../../../toolkit/image/podvm/clouds.ts'
import { guestFiles, RUNTIME_UNITS } from '../../../toolkit/image/podvm/guest-files.ts'
import { initrdFiles } from '../../../toolkit/image/podvm/initrd.ts'
import type { Programs } from '../../../toolkit/image/podvm/programs.ts'
import { DROP_IN } from '../../../toolkit/image/podvm-drop-ins.ts'

const PROGRAM = Buffer.from('(a program)\n')
const GCP: Programs = {
  helper: PROGRAM,
  node: PROGRAM,
  libraries: new Map(),
  attestationAgent: undefined,
  nitroTpmAttest: undefined,
}

function filesOf(programs: Programs): string[] {
  const files = initrdFiles(guestFiles(programs), { table: 'TABLE', stopsOnFailedRead: true })
  return [...files].map(
    ([path, text]) => `==> ${path}\n${String(text).replace(/'[0-9a-f]{64} [^']*'/, 'SUMS')}`,
  )
}

test('a podVM has the text files of the snapshot (npm run generate)', async () => {
  const common = filesOf(GCP)
  const changedBy = (more: Partial<Programs>): string[] =>
    filesOf({ ...GCP, ...more }).filter((file) => !common.includes(file))
  const text = [
    '######## The archive that "image podvm" adds on Google Cloud\n',
    ...common,
    '######## What differs on AWS\n',
    ...changedBy({ nitroTpmAttest: PROGRAM }),
    '######## What differs on Azure, and with --attestation-agent\n',
    ...changedBy({ attestationAgent: PROGRAM }),
  ]
  await expect(text.join('\n')).toMatchFileSnapshot('podvm-files.txt')
})

test('only a podVM for Google Cloud leaves the metadata service’s address to the cluster', () => {
  const dropIn = `${RUNTIME_UNITS}/setup-nat-for-imds.service.d/${DROP_IN}`
  expect(CLOUD_NAMES.map((cloud) => guestFiles(GCP, CLOUDS[cloud])[dropIn])).toEqual([
    undefined,
    undefined,
    expect.stringMatching(/\[Service\]\nExecStart=\nExecStart=\/bin\/true\n$/),
  ])
})

test('the guard’s installation fails the second time, so kata-agent cannot restart with a fresh policy state', () => {
  const folder = mkdtempSync(join(tmpdir(), 'eigenx-guard-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const script = String(guestFiles(GCP)['/run/eigenx-podvm/guard/install'])
  // The script ends successfully at its first mount.
  const command = `mount() { exit 0; }\n${script.replaceAll(GUARD_FOLDER, join(folder, 'guard'))}`
  const install = (): number | null => spawnSync('/bin/sh', ['-c', command]).status
  expect([install(), install()]).toEqual([0, 1])
})
