/**
 * How long the helper idles before the initdata exists, in a guest of `image add-helper` for Kata. Only
 * there does the helper start beside kata-agent. Needs `.ci/install-qemu`.
 * @module
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { copyBaseWithPackages } from '../test/boot/base.ts'
import { INITDATA } from '../test/boot/extension.ts'
import { bootForResults } from '../test/boot/qemu.ts'
import { script } from '../test/boot/stand-ins.ts'
import { STOCK_KATA, UNITS, writeFiles } from '../test/toolkit/image/kit.ts'
import { readProgram } from '../toolkit/image/input.ts'
import { installHelper } from '../toolkit/image/install.ts'
import { BOOT_TARGET } from '../toolkit/image/layout.ts'
import { Rootfs } from '../toolkit/image/rootfs.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'

const LOG = '/run/helper.log'
/** Like kata-agent, the stand-in writes the initdata before it starts anything else. */
const AGENT = script(`\
mkdir -p "$(dirname ${INITDATA})"
echo 'version = "0.1.0"' | gzip | gzip -d > ${INITDATA}
written=$(date +%s%3N)
until grep -qs waiting-for-initdata ${LOG}; do sleep 0.2; done
printf 'written=%s\\nready=%s\\n' "$written" "$(grep -m1 waiting-for-initdata ${LOG})" > /dev/ttyS1
systemctl --force --force reboot`)

export async function initdataWaitRows(): Promise<Row[]> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-initdata-wait-'))
  try {
    const rootfs = join(folder, 'rootfs')
    await copyBaseWithPackages(rootfs)
    writeFiles(rootfs, {
      ...STOCK_KATA,
      '/usr/bin/kata-agent': AGENT,
      [`${UNITS}/eigenx-helper.service.d/log.conf`]: `[Service]\nStandardOutput=append:${LOG}\n`,
    })
    installHelper(new Rootfs(rootfs), {
      node: await readFile(process.execPath),
      program: await readProgram(),
    })
    const { signal } = new AbortController()
    const { log, results } = await bootForResults({
      rootfs,
      folder,
      target: BOOT_TARGET.kata,
      forwards: new Map(),
      signal,
    })
    if (results.ready === undefined) throw new Error(`the helper did not start:\n${log}`)
    const leadMs = Date.parse(JSON.parse(results.ready).time) - Number(results.written)
    return [
      {
        name: 'helper in a Kata guest, idle before the initdata exists',
        value: Math.max(0, -leadMs),
        unit: 'ms',
        budget: BUDGETS.initdataWaitMs,
        note: `the initdata was there ${leadMs} ms before the helper looked for it`,
      },
    ]
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
