/**
 * An operator that comes and one that goes, by the commands of the runbook, while real processes
 * serve.
 */
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { initFolder } from '../../kms/commands/init.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { createClient } from '../../sdk/index.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { runtimeWarning } from '../../sdk/node/runtime.ts'
import { readMasterKey } from '../../toolkit/chain/master-key.ts'
import { DEMO_SECRET } from '../../toolkit/sim/app.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { startProgram } from '../../toolkit/sim/program.ts'

const cleanup = createCleanup()
let devnet: Devnet
let before: Seen
beforeAll(async () => {
  const folder = await mkdtemp(join(tmpdir(), 'membership-'))
  cleanup.add(() => rm(folder, { recursive: true }))
  devnet = await startDevnet({ operators: 3, bootstrap: true, folder })
  cleanup.add(() => devnet.stop())
  before = await bootPod()
  // The members then change in a later run than the first.
  await restart()
}, 180_000)
afterAll(() => cleanup.run())

/** As Ctrl-C and another `sim` do. */
async function restart(): Promise<void> {
  const { folder, app } = devnet
  await devnet.save()
  await devnet.stop()
  devnet = await startDevnet({ folder, publish: async () => app })
}

const after = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

type Run = { code: number; text: string }

function kms(command: string, folder: string, ...rest: string[]): Promise<Run> {
  const config = join(folder, 'operator.toml')
  const argv = [devnet.cliPath, 'kms', command, '--config', config, ...rest]
  return new Promise((resolve) => {
    execFile(process.execPath, argv, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code), text: stdout + stderr }),
    )
  })
}

type Seen = { mnemonic: string; secret: string; operators: number; threshold: number }

/**
 * A new pod finds the operators through /v2/view, obtains the key, and opens what was sealed for the app at
 * the start.
 */
async function bootPod(): Promise<Seen> {
  const pod = await devnet.machine.boot({ initdata: devnet.app.initdata })
  const client = createClient({ endpoint: pod.socketPath })
  const [mnemonic, secret, addresses] = await Promise.all([
    client.getMnemonic(),
    client.getSecret(DEMO_SECRET.name),
    client.getAddresses(),
  ])
  await pod.stop()
  const { operators, threshold } = addresses.origin
  return { mnemonic, secret, operators, threshold }
}

test('a new operator gets its key share by following kms doctor', async () => {
  const folder = join(devnet.folder, 'newcomer')
  const config = join(folder, 'operator.toml')
  const fellow = join(devnet.operators[0]?.folder ?? '', 'operator.toml')
  await initFolder(folder, { curve: 'ecdsa', network: fellow })
  const [port = 0] = await findFreePorts(1)
  await writeFile(config, (await readFile(config, 'utf8')).replaceAll('8000', String(port)))

  const poor = await kms('doctor', folder)
  expect(poor).toMatchObject({ code: 1, text: expect.stringMatching(/no {3}0x\w+ has 0.00 ETH/) })
  const [, url = '', body = ''] = /curl '(\S+)' .* -d '(.*)'/.exec(poor.text) ?? []
  await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
  expect((await kms('deploy-log', folder)).text).toMatch(/already/)

  expect((await kms('doctor', folder)).text).toMatch(/kms serve/)
  const args = [devnet.cliPath, 'kms', 'serve', '--config', config]
  const operator = startProgram({ name: 'newcomer', command: process.execPath, args })
  cleanup.add(operator.stop)
  await operator.waitFor((line) => line.includes('listening') || undefined, 30_000)
  for (const text of [poor.text, operator.lines().join()])
    expect(/Node.js .* security fixes/.exec(text) !== null).toBe(runtimeWarning() !== undefined)
  expect(await kms('doctor', folder)).toMatchObject({
    code: 1,
    text: expect.stringMatching(/no {3}registered in operator set 0[\s\S]*kms register/),
  })
  const registered = await kms('register', folder)
  expect(registered.text.match(/^sent/gm)).toHaveLength(3)
  expect(registered.code).toBe(0)

  // During the reshare.
  expect((await bootPod()).mnemonic).toBe(before.mnemonic)

  let joined = await kms('doctor', folder)
  for (let tries = 0; joined.code !== 0 && tries < 60; tries++) {
    await after(500)
    joined = await kms('doctor', folder)
  }
  expect(joined).toMatchObject({ code: 0, text: expect.stringMatching(/yes {2}member: /) })
  expect(await bootPod()).toEqual({ ...before, operators: 4, threshold: 3 })
}, 180_000)

test('an operator leaves by a reshare and deregisters, and pods keep their mnemonic', async () => {
  const [leaver] = devnet.operators
  if (leaver === undefined) throw new Error('a devnet has operators')
  const early = await kms('deregister', leaver.folder)
  expect(early).toMatchObject({ code: 1, text: expect.stringMatching(/may not deregister yet/) })

  const [left, during] = await Promise.all([kms('leave', leaver.folder, '--hours', '1'), bootPod()])
  expect(during.mnemonic).toBe(before.mnemonic)
  expect(left).toMatchObject({ code: 0, text: expect.stringMatching(/without this operator/) })
  expect(left.text).toContain(`pods may pin ${leaver.url} in their bootstrap_urls`)
  const [, next] = devnet.operators
  const second = await kms('leave', next?.folder ?? '', '--hours', '1')
  expect(second).toMatchObject({ code: 1, text: expect.stringMatching(/2 would hold one/) })
  const gone = await kms('deregister', leaver.folder)
  expect(gone).toMatchObject({ code: 0, text: expect.stringMatching(/^sent/m) })
  await leaver.stop()

  let seen = await bootPod()
  // A pod reads the set at a final block.
  for (let tries = 0; seen.operators !== 3 && tries < 20; tries++) {
    await after(500)
    seen = await bootPod()
  }
  expect(seen).toEqual({ ...before, operators: 3, threshold: 2 })
}, 150_000)

test('the devnet restarts after both changes with the same key, and its log can be verified', async () => {
  await restart()
  expect(await bootPod()).toEqual({ ...before, operators: 3, threshold: 2 })
  const config = parseEigenxToml(devnet.app.initdata.data['eigenx.toml'] ?? '')
  expect(await readMasterKey(config, { rpcUrl: [devnet.chain.url] })).toBe(
    bytesToHex(devnet.genesis.masterPublicKey),
  )
}, 150_000)
