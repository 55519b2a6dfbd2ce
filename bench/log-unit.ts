/** The memory and speed of the guest's log unit, while containers write as fast as they can. @module */
import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { bundleGuest } from '../scripts/bundle.ts'
import { createGuest } from '../test/helper/containers/kit.ts'
import { prepare } from '../test/policy/prepare/kit.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'

const CONTAINERS = 4
const RECIPIENTS = 3
const MIB_EACH = 100
const SAMPLE_MS = 10

export async function logUnitRows(): Promise<Row[]> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'log-unit-')))
  await bundleGuest(join(folder, 'helper.mjs'))
  const identities = await Promise.all(Array.from({ length: RECIPIENTS }, generateIdentity))
  const logsTo = await Promise.all(identities.map(identityToRecipient))
  const guest = createGuest(folder, join(folder, 'helper.mjs'), prepare({ logsTo }).initdataToml)
  const unit = await guest.startLogUnit()
  const mib = (field: string): number => {
    const status = readFileSync(`/proc/${unit.pid}/status`, 'utf8')
    return Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1]) / 1024
  }
  let anonymous = 0
  const sampler = setInterval(() => {
    anonymous = Math.max(anonymous, mib('RssAnon'))
  }, SAMPLE_MS)
  try {
    const command = `yes 'a line of the log' | head -c ${MIB_EACH << 20}`
    const containers = []
    const started = performance.now()
    while (containers.length < CONTAINERS) containers.push((await guest.create({ command })).wait())
    await Promise.all(containers)
    const seconds = (performance.now() - started) / 1000
    const note = `${CONTAINERS} containers write ${MIB_EACH} MiB each, to ${RECIPIENTS} recipients`
    return [
      {
        name: 'log unit memory, anonymous peak',
        value: anonymous,
        unit: 'MiB',
        budget: BUDGETS.logUnitMib,
        note,
      },
      {
        name: 'log unit memory, peak',
        value: mib('VmHWM'),
        unit: 'MiB',
        note: 'with the pages of Node.js, which it shares with the helper',
      },
      { name: 'log unit, output taken', value: (CONTAINERS * MIB_EACH) / seconds, unit: 'MiB/s' },
    ]
  } finally {
    clearInterval(sampler)
    await unit.kill()
    rmSync(folder, { recursive: true })
  }
}
