import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { isRunning, namedProcesses, startChild } from '../kit/child.ts'
import { DEVNET_START_MS } from '../kit/devnet.ts'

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

test(
  '"npm run sim" starts the simulator, and Ctrl-C stops every process',
  async () => {
    const state = await mkdtemp(join(tmpdir(), 'sim-'))
    onTestFinished(() => rm(state, { recursive: true, force: true }))
    const sim = startChild('npm', ['run', 'sim', '--', '--operators', '2', '--state', state])
    onTestFinished(sim.remove)
    await sim.waitFor(/Ctrl-C/, DEVNET_START_MS)
    sim.interrupt()
    await sim.ended
    const pids = namedProcesses(sim.output())
    expect(pids.length).toBeGreaterThan(1)
    expect([pids.filter(isRunning), sim.leftFiles()]).toEqual([[], []])
  },
  DEVNET_START_MS,
)
