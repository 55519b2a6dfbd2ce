/** Follows "Try it on a devnet" of the operator's guide: the reader's own operator joins the simulator, and verifies a pod. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { ROOT } from '../kit/child.ts'
import { openTerminal, readSteps, type Terminal } from '../kit/walkthrough.ts'
import { writeFiles } from '../toolkit/image/kit.ts'

const PAGE = readFileSync(join(ROOT, 'docs/how-to/run-an-operator.md'), 'utf8')
const [JOIN = '', VERIFY = ''] = readSteps(PAGE).map(({ text }) => text.trim())
const MAX_DOCTOR_RUNS = 40

const cleanup = createCleanup()
afterAll(() => cleanup.run())

function open(home: string): Terminal {
  const terminal = openTerminal({ PATH: `${home}/bin:/usr/bin:/bin`, HOME: home })
  cleanup.add(async () => {
    terminal.type('exit\n')
    terminal.interrupt()
    await terminal.ended
    terminal.remove()
  })
  terminal.type(`cd ${home}\n`)
  return terminal
}

/** Repeats `kms doctor` until it exits 0, and types each command that it prints to fund or register. */
async function followDoctor(terminal: Terminal, doctor: string): Promise<void> {
  let said = ''
  for (let runs = 0; runs < MAX_DOCTOR_RUNS; runs++) {
    said = await terminal.run(`${doctor} 2>&1 || echo 'doctor failed'`)
    if (!said.includes('doctor failed')) return
    const next = /(?:curl |eigenx-tee kms register ).*/.exec(said)?.[0]
    await terminal.run(next ?? 'sleep 1')
  }
  expect.fail(said)
}

test('the reader’s operator gets a share, and grants a pod its partial key', async () => {
  const home = mkdtempSync(join(tmpdir(), 'first-operator-'))
  cleanup.add(async () => rmSync(home, { recursive: true }))
  const cli = await locateCli()
  writeFiles(home, { '/bin/eigenx-tee': `#!/bin/sh\nexec ${process.execPath} ${cli} "$@"\n` })
  await open(home).run('eigenx-tee sim', 'Ctrl-C stops everything.')

  const terminal = open(home)
  const [init = '', serve = '', doctor = ''] = JOIN.split('\n')
  await terminal.run(init)
  // The default ports may be in use on this machine.
  const [port, metrics] = await findFreePorts(2)
  await terminal.run(`sed -i 's/8000/${port}/; s/9464/${metrics}/' .eigenx-sim/mine/operator.toml`)
  await terminal.run(`${serve}\ntrap "kill $!; wait" EXIT INT`)
  await followDoctor(terminal, doctor)

  const said = await terminal.run(VERIFY)
  expect(said).toContain('2 of the simulator’s operators run. The set has 4 members, threshold 3.')
  expect(said).toMatch(/The pod has its key, from .*operator 0x\w{40}/)
  const { record } = JSON.parse(said.split('\n').findLast((line) => line.includes('granted')) ?? '')
  expect(record).toMatchObject({ method: 'eigenx-snp', measurement: expect.any(String) })
}, 600_000)
