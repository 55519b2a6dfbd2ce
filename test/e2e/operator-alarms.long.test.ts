/** Faults of a real operator process that its owner must learn of, although pods still get their keys. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stringify } from 'smol-toml'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { runDoctor } from '../../kms/commands/doctor-actions.ts'
import { register } from '../../kms/commands/registration-actions.ts'
import { mergeTables, parseTable, type Table } from '../../kms/network/file.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { findFreePorts, type Operator } from '../../toolkit/sim/operators.ts'
import { callNode } from '../kit/anvil.ts'

const WAIT = { timeout: 90_000, interval: 500 }
let devnet: Devnet
let own: Operator
let peer: Operator
let metricsPort: number | undefined

beforeAll(async () => {
  devnet = await startDevnet({ operators: 2 })
  ;[own, peer] = devnet.operators as [Operator, Operator]
  ;[metricsPort] = await findFreePorts(1)
  await own.stop()
}, 300_000)
afterAll(() => devnet?.stop())

function copyConfig(name: string, changes: Table): string {
  const settings = parseTable(readFileSync(join(own.folder, 'operator.toml'), 'utf8'), name)
  writeFileSync(join(own.folder, name), stringify(mergeTables(settings, changes)))
  return join(own.folder, name)
}

/** @returns The operator's standard output. */
async function serve(changes: Table = {}) {
  const config = copyConfig('served.toml', { ...changes, metrics: { port: metricsPort } })
  const args = [devnet.cliPath, 'kms', 'serve', '--config', config]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = once(child, 'exit')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await ended
  })
  child.stdout.resume()
  await expectState('url', 0)
  await expectState('audit', 0)
  return child.stdout
}

const expectState = (kind: string, state: number) =>
  expect
    .poll(async () => (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text(), WAIT)
    .toContain(`dependency_state{dependency="${kind}"} ${state}`)

async function failingDoctor(): Promise<string> {
  const printed: string[] = []
  const run = runDoctor(join(own.folder, 'operator.toml'), (text) => printed.push(text))
  await expect(run).rejects.toThrow('A check failed')
  return printed.join()
}

test('an operator starts without its collateral folder, and reports the end of its log’s reader', async () => {
  const output = await serve({
    attestation: { crl_dir: join(own.folder, 'new-folder') },
    collateral: { refresh_hours: 24, amd_url: peer.url },
  })
  await once(output.destroy(), 'close')
  await fetch(`${own.url}/secrets`, { method: 'POST', body: '{}' })
  await expectState('audit', 2)
  expect(await failingDoctor()).toMatch(/^no +audit log: standard output CANNOT BE WRITTEN/m)
}, 300_000)

test('a moved URL shows in the metrics, the doctor and a peer’s log before its block is final', async () => {
  await serve()
  // From here on, only a transaction makes a block.
  await callNode(devnet.chain.url, 'evm_setIntervalMining', [0])
  await callNode(devnet.chain.url, 'evm_setAutomine', [true])
  const other = `${peer.url}/moved`
  const config = copyConfig('moved.toml', { listen: { public_url: other } })
  const options = { config, force: true, dryRun: false, metadataUri: '', allocationDelay: '0' }
  await register(options, () => undefined)
  await expectState('url', 2)
  expect(await failingDoctor()).toContain(`no   registered URL: MOVED to ${other}`)
  const logged = () =>
    peer
      .program()
      .lines()
      .filter((line) => line.includes('url-changed'))
  await expect.poll(logged, WAIT).toEqual([expect.stringContaining(`${other} in the latest block`)])
}, 300_000)
