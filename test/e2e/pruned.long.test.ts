/** A network on ordinary full nodes: its commands, and a drill that replaces every operator. */
import { execFile } from 'node:child_process'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { runDoctor } from '../../kms/commands/doctor-actions.ts'
import { initFolder } from '../../kms/commands/init.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import type { Initdata } from '../../policy/types.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { createClient } from '../../sdk/index.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { parseCertifiedBody } from '../../sdk/protocol/output.ts'
import { DEMO_SECRET, waitForFinality } from '../../toolkit/sim/app.ts'
import { devKey, readMembers } from '../../toolkit/sim/contracts/deploy.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { type Program, startProgram } from '../../toolkit/sim/program.ts'
import { type Devnet, startDevnet, storedReleases } from '../kit/devnet.ts'
import { type Checkout, checkout, podOf } from '../toolkit/release/kit.ts'
import { createProject } from '../toolkit/release/rollout/stand-in.ts'

const PATIENT = { timeout: 180_000, interval: 500 }
const LIMIT = '{ per_second = 1000, burst = 4000, concurrent = 64 }'

const cleanup = createCleanup()
let devnet: Devnet
let owner: Checkout
beforeAll(async () => {
  // Six operators share the machine at times.
  const epoch = { post_seconds: 8, poll_ms: 600 }
  devnet = await startDevnet({ operators: 3, ownContracts: true, config: { epoch } })
  cleanup.add(devnet.stop)
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(0))
  vi.stubEnv('EIGENX_RPC_URLS', devnet.provider.url)
  const member = await readFile(configOf(devnet.operators[0]), 'utf8')
  owner = checkout({ 'operator.toml': member })
  // The DKG's event is still there, as in the first weeks of a network, but not its state.
  devnet.provider.oldEvents = 'kept'
  expect(await run(owner, 'network export --config operator.toml')).not.toContain('warning: your')
  devnet.provider.oldEvents = 'omitted'
}, 240_000)
afterAll(async () => {
  vi.unstubAllEnvs()
  await cleanup.run()
})

const configOf = (operator?: { folder: string }) => join(operator?.folder ?? '', 'operator.toml')

async function run(project: Checkout, line: string): Promise<string> {
  const { code, text, said } = await project.run(line)
  expect(code, `${line}: ${said}`).toBe(0)
  return `${text}\n${said}`
}

function kms(command: string, operator: { folder: string }): Promise<void> {
  const argv = [devnet.cliPath, 'kms', ...command.split(' '), '--config', configOf(operator)]
  return new Promise((resolve, reject) => {
    execFile(process.execPath, argv, (error, stdout) =>
      error ? reject(new Error(`${error.message}${stdout}`)) : resolve(),
    )
  })
}

async function boot(initdata: Initdata, secret: string): Promise<string[]> {
  const pod = await devnet.machine.boot({ initdata })
  const client = createClient({ endpoint: pod.socketPath })
  return Promise.all([client.getMnemonic(), client.getSecret(secret)]).finally(() => pod.stop())
}

async function activeMembers(url: string): Promise<string[]> {
  const response = await fetch(`${url}/v2/output`)
  if (!response.ok) return []
  const { output } = parseCertifiedBody(new Uint8Array(await response.arrayBuffer()))
  return output.members.map(({ address }) => address)
}

test.each(['omitted', 'refused'] as const)(
  'commands verify a pinned key by a checkpoint, and take no other (old events are %s)',
  async (oldEvents) => {
    devnet.provider.oldEvents = oldEvents
    const key = bytesToHex(devnet.genesis.masterPublicKey)
    const network = String(owner.files['network.toml'])
    const project = checkout({ 'network.toml': network })
    for (const line of ['network update', 'init app']) await run(project, line)
    expect(project.files['app/eigenx.toml']).toContain(key)
    expect(await run(project, 'release master-key --config app/eigenx.toml')).toContain(key)
    for (const [pin, reason] of [
      [`master_public_key = "${'ab'.repeat(96)}"`, 'hold another master key'],
      ['', 'cannot be verified'],
    ] as const) {
      const edited = network.replace(/^master_public_key = .*$/m, pin)
      const { code, said } = await checkout({ 'network.toml': edited }).run('network update')
      expect([code, said]).toEqual([1, expect.stringContaining(reason)])
    }
  },
)

test('kms doctor passes, and says what would need archive providers', async () => {
  const warnings = async () =>
    (await runDoctor(configOf(devnet.operators[0]), () => undefined, '60')).match(
      /^warn .*(prun|version 1|lacks release|getHeader).*/gm,
    )
  expect(await warnings()).toEqual([
    expect.stringContaining('prune old state: a finality stall needs archive'),
    expect.stringContaining('prune old events: a recovery needs archive'),
  ])
  devnet.provider.isArchive = true
  onTestFinished(
    () => void Object.assign(devnet.provider, { isArchive: false, servesHeaders: true }),
  )
  expect(await warnings()).toBeNull()
  devnet.provider.servesHeaders = false
  expect(await warnings()).toEqual([
    expect.stringContaining('provider 1 does not serve eth_getHeaderByNumber'),
  ])
})

test('restarted operators and the commands serve an app whose release’s block has expired', async () => {
  const { provider, operators } = devnet
  const project = await createProject({ ...devnet, chain: { ...devnet.chain, url: provider.url } })
  const succeed = async (line: string): Promise<string> => {
    const { code, out, err } = await project.run(line)
    expect(code, `${line}: ${out}${err}`).toBe(0)
    return out
  }
  await succeed('init --image simulator.invalid/app:1 --disclose')
  const deploy = 'deploy --context chosen --env-file .env'
  // The denial ends the first deployment after its release, because no pod runs yet.
  project.write('cluster/denial', 'no pod yet')
  expect((await project.run(deploy)).err).toContain('no pod yet')
  await rm(project.at('cluster/denial'))
  project.write('cluster/applied.yaml', project.read('app/release/pod.yaml'))
  project.reportPod(new Date(), new Date(0))
  await waitForFinality(devnet.chain.url)
  const wallet = await project.bootGuest()
  for (const { url } of operators)
    await expect.poll(() => storedReleases(url), PATIENT).toHaveLength(2)
  await waitForFinality(devnet.chain.url)
  await provider.prune()
  const [appId] = /(?<=^app_id = ")\w+/m.exec(project.read('app/eigenx.toml')) ?? []
  const user = checkout({ 'network.toml': project.read('app/network.toml') })

  for (const oldBlocks of ['null', 'refused'] as const) {
    provider.oldBlocks = oldBlocks
    await Promise.all(operators.map((operator) => operator.restart()))
    expect(await project.bootGuest()).toBe(wallet)
    expect(await succeed(deploy)).toMatch(/^Release 0 .* is deployed/)
    // The log recipient of `init` needs a review.
    const { text } = await user.run(`inspect ${appId}`)
    expect(text).toMatch(/^review +Release +Release 0 .*image +simulator.invalid\/app@/ms)

    provider.servesHeaders = false
    const refused = await project.run(deploy)
    provider.servesHeaders = true
    expect(refused).toMatchObject({
      code: 1,
      err: expect.stringContaining('does not serve its header'),
    })
  }
}, 600_000)

test('after every operator is replaced, pods that were released before get their keys', async () => {
  const before = await boot(devnet.app.initdata, DEMO_SECRET.name)
  const count = (await storedReleases(devnet.operators[0]?.url ?? '')).length + 1
  // A further app, whose pod has never run.
  const toml = (devnet.app.initdata.data['eigenx.toml'] ?? '')
    .replace(/^app_id = .*\n/m, '')
    .replace('[operators]\n', `$&app_controller = "${devnet.contracts.appController}"\n`)
  const appId = (await checkout({ 'eigenx.toml': toml }).run('release app-id')).text
  const app = checkout({ 'eigenx.toml': `${appId}\n${toml}`, 'pod.yaml': podOf(1), value: 'kept' })
  await run(app, 'secrets set TOKEN value --app-only')
  expect((await app.prepare()).code).toBe(0)
  await run(app, 'release publish')
  const firstPod = parseInitdata(Buffer.from(String(app.files['release/initdata.toml'])))
  const founders = devnet.operators
  await expect.poll(() => storedReleases(founders[0]?.url ?? ''), PATIENT).toHaveLength(count)
  await devnet.provider.prune()

  const networkFile = join(devnet.folder, 'network.toml')
  await writeFile(networkFile, String(owner.files['network.toml']))
  const newcomers = await Promise.all(
    (await findFreePorts(3)).map(async (port, index) => {
      const [folder, url] = [join(devnet.folder, `newcomer-${index}`), `http://127.0.0.1:${port}`]
      // The first has no pin: it is set up from a founder's configuration.
      const network = index === 0 ? configOf(founders[0]) : networkFile
      await initFolder(folder, { curve: 'ecdsa', network, publicUrl: url })
      const text = await readFile(configOf({ folder }), 'utf8')
      expect(text.includes('master_public_key')).toBe(index > 0)
      const limits = `\n[limits]\nthreads = 0\npeer = ${LIMIT}\nread = ${LIMIT}\n`
      const edited = text.replace(/^\[metrics\].*\n.*\n.*\n/m, '') + (index > 0 ? limits : '')
      await writeFile(configOf({ folder }), edited)
      return { folder, url, address: /^address = "(\w+)"/m.exec(text)?.[1] ?? '' }
    }),
  )
  const serve = async (operator: { folder: string }): Promise<Program> => {
    const args = [devnet.cliPath, 'kms', 'serve', '--config', configOf(operator)]
    const program = startProgram({ name: 'newcomer', command: process.execPath, args })
    cleanup.add(program.stop)
    await program.waitFor((line) => line.includes('listening') || undefined)
    return program
  }
  const addresses = newcomers.map(({ address }) => address).sort()
  await run(owner, `network allow ${addresses.join(' ')} --fund 10`)
  const programs = await Promise.all(newcomers.map(serve))
  await Promise.all(newcomers.map((newcomer) => kms('register', newcomer)))
  for (const { url } of newcomers) {
    await expect.poll(() => activeMembers(url), PATIENT).toHaveLength(6)
    await expect.poll(() => storedReleases(url), PATIENT).toHaveLength(count)
  }
  for (const founder of founders) {
    await kms('leave --hours 1', founder)
    await kms('deregister', founder)
    await founder.stop()
    // Clients count this founder until then, so the next could not leave.
    await waitForFinality(devnet.chain.url)
  }
  expect((await readMembers(devnet.contracts)).sort()).toEqual(addresses)

  // Nothing is left in memory either, and the posts of the downtime's start are pruned.
  await Promise.all(programs.map((program) => program.stop()))
  await Promise.all(newcomers.map(serve))
  await devnet.provider.prune()
  for (const { url } of newcomers) {
    await expect.poll(async () => (await fetch(`${url}/health/ready`)).status, PATIENT).toBe(200)
    expect(await activeMembers(url)).toEqual(addresses)
  }
  expect(await boot(devnet.app.initdata, DEMO_SECRET.name)).toEqual(before)
  const [mnemonic, token] = await boot(firstPod, 'TOKEN')
  expect(token).toBe('kept')

  // The developer's commands take the current release from the new operators.
  await run(app, 'release status --check')
  app.files['pod.yaml'] = podOf(2)
  expect((await app.prepare()).code).toBe(0)
  await run(app, 'release upgrade')
  expect(await boot(firstPod, 'TOKEN')).toEqual([mnemonic, token])
}, 600_000)
