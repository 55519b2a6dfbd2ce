/** A set of four real operators replaces a member that accepts connections and never responds. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { initFolder } from '../../kms/commands/init.ts'
import { fetchReport } from '../../kms/commands/status-actions.ts'
import { createClient } from '../../sdk/index.ts'
import { parseCertifiedBody } from '../../sdk/protocol/output.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { startDevnet } from '../../toolkit/sim/devnet.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { startProgram } from '../../toolkit/sim/program.ts'
import { run } from '../kit/installed.ts'
import { checkout } from '../toolkit/release/kit.ts'

it('a member that hangs is replaced, while new pods keep getting their mnemonic', async () => {
  const epoch = { post_seconds: 8, poll_ms: 1000 }
  // As in production, the set cannot shrink to three in between.
  const development = { few_operators: false }
  const devnet = await startDevnet({
    operators: 4,
    ownContracts: true,
    config: { epoch, development },
  })
  onTestFinished(devnet.stop)
  const [hung = expect.fail(), ...others] = devnet.operators
  const [fellow = expect.fail()] = others
  async function mnemonicOfNewPod(): Promise<string> {
    const pod = await devnet.machine.boot({ initdata: devnet.app.initdata })
    return createClient({ endpoint: pod.socketPath })
      .getMnemonic()
      .finally(() => pod.stop())
  }
  const mnemonic = await mnemonicOfNewPod()

  vi.stubEnv('EIGENX_RPC_URLS', devnet.contracts.rpcUrl)
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(0))
  onTestFinished(() => void vi.unstubAllEnvs())
  const network = join(fellow.folder, 'operator.toml')
  const owner = checkout({ 'operator.toml': await readFile(network) })
  expect(await owner.run('network export --config operator.toml')).toMatchObject({ code: 0 })

  process.kill(hung.program().pid, 'SIGSTOP')
  onTestFinished(() => hung.crash())
  expect(await mnemonicOfNewPod()).toBe(mnemonic)

  const folder = join(devnet.folder, 'successor')
  const config = join(folder, 'operator.toml')
  const publicUrl = `http://127.0.0.1:${await findFreePorts(1)}`
  await initFolder(folder, { curve: 'ecdsa', network, publicUrl })
  const settings = await readFile(config, 'utf8')
  await writeFile(config, settings.replace(/^\[metrics\].*\n.*\n.*\n/m, ''))
  const address = /^address = "(\w+)"/m.exec(settings)?.[1] ?? expect.fail()
  const kms = (command: string) => [devnet.cliPath, 'kms', command, '--config', config]
  const successor = startProgram({
    name: 'successor',
    command: process.execPath,
    args: kms('serve'),
  })
  onTestFinished(async () => void (await successor.stop()))
  await successor.waitFor((line) => line.includes('listening') || undefined, 120_000)

  const replaced = await owner.run(`network replace ${hung.address} --with ${address} --fund 10`)
  expect(replaced.code, replaced.said).toBe(0)
  await run(process.execPath, kms('register'), folder)
  do expect(await mnemonicOfNewPod()).toBe(mnemonic)
  while (!(await fetchReport(publicUrl)).shareHeld)

  const body = await (await fetch(`${publicUrl}/v2/output`)).arrayBuffer()
  const { members } = parseCertifiedBody(new Uint8Array(body)).output
  expect(members.map((member) => member.address)).toEqual(
    [...others, { address }].map((one) => one.address.toLowerCase()).sort(),
  )
  // A pod now needs the successor's share.
  await fellow.stop()
  expect(await mnemonicOfNewPod()).toBe(mnemonic)

  // With the fellow stopped, only the successor's return would restore a threshold of shares.
  await run(process.execPath, [...kms('deregister'), '--force'], folder)
  const late = await owner.run(`network replace ${address} --with 0x${'12'.repeat(20)}`)
  expect(late.code, late.said).toBe(0)
  expect(late.said.replace(/\s+/g, ' ')).toContain(`network allow ${address.toLowerCase()}`)
}, 600_000)
