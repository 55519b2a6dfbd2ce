import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { startChild } from '../kit/child.ts'

test('Ctrl-C during the start of "sim -- COMMAND" runs no command, and exits 1', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'sim-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const [marker, early] = [join(folder, 'ran'), join(folder, 'early')]
  const sim = startChild(process.execPath, [
    await locateCli(),
    'sim',
    '--verbose',
    '--state',
    early,
    '--',
    'touch',
    marker,
  ])
  onTestFinished(sim.remove)
  await sim.waitFor(/^chain /m, 60_000)
  sim.interrupt()
  expect([await sim.ended, existsSync(marker)]).toEqual([1, false])
}, 90_000)
