/**
 * Follows docs/how-to/move-to-a-new-network.md with two sets of real operators, and simulated pods. The
 * team's operators run from its values without Helm. Encrypted storage stands in for the volume.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { parse as parseToml } from 'smol-toml'
import { createWalletClient, http } from 'viem'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { parse as parseYaml } from 'yaml'
import { leave } from '../../kms/commands/membership-actions.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { type Client, createClient } from '../../sdk/index.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { openStorage } from '../../sdk/storage.ts'
import { toViemAccount } from '../../sdk/viem.ts'
import { SIMULATED_MEASUREMENT } from '../../toolkit/sim/amd.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { waitForGenesis } from '../../toolkit/sim/genesis.ts'
import { findFreePorts, isFree, type Operator, startOperator } from '../../toolkit/sim/operators.ts'
import { callNode } from '../kit/anvil.ts'
import { ROOT } from '../kit/child.ts'
import { DEVNET_START_MS } from '../kit/devnet.ts'
import { readSteps } from '../kit/walkthrough.ts'
import { type Checkout, checkout, committed, podOf, WORDS } from '../toolkit/release/kit.ts'

const STEPS = readSteps(readFileSync(join(ROOT, 'docs/how-to/move-to-a-new-network.md'), 'utf8'))
const commands = STEPS.filter(({ kind }) => kind === 'type').flatMap((step) =>
  step.text.replaceAll('\\\n', ' ').trim().split('\n'),
)
const nextCommand = () => (commands.shift() ?? expect.fail()).replace(/^eigenx-tee /, '')
const SAFE_WALLET = `0x${'5a'.repeat(20)}` as const

const cleanup = createCleanup()
const second = checkout({
  'guest/measurements.toml': `[[attestation.measurements]]\nvalue = "${SIMULATED_MEASUREMENT}"\nhardened_boot = true\n`,
})
let devnet: Devnet
let team: Operator[]
const overrides = { epoch: { exact_members: [] } }
const adoptMembers = (file: string) => {
  overrides.epoch.exact_members = Object(parseToml(String(second.files[file]))).epoch.exact_members
}

beforeAll(async () => {
  devnet = await startDevnet({ operators: 2, ownContracts: true, bootstrap: true })
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(2))
  vi.stubEnv('EIGENX_RPC_URLS', devnet.contracts.rpcUrl)
}, DEVNET_START_MS)
afterAll(async () => {
  vi.unstubAllEnvs()
  await cleanup.run()
  await devnet.stop()
})

async function must(folder: Checkout, line: string, stdin?: string): Promise<string> {
  const result = await folder.run(line, stdin)
  expect(result.code, `${line}: ${result.text}\n${result.said}`).toBe(0)
  return result.text
}

/** The start of four free ports that end in 1 to 4. */
async function findPortPrefix(): Promise<string> {
  const prefix = String(await findFreePorts(1)).slice(0, -1)
  const free = await Promise.all([1, 2, 3, 4].map((n) => isFree(Number(prefix + n))))
  return free.includes(false) ? findPortPrefix() : prefix
}

async function foundTeam(): Promise<void> {
  // A command of this kit cannot read a file that it wrote, so the contracts come first.
  await must(second, 'network create --name second')
  await must(
    second,
    nextCommand()
      .replace(/--key-file \S+/, '')
      .replace('~/.config/eigenx-tee/', '')
      .replace(/'https\S+/, `http://127.0.0.1:${await findPortPrefix()}{n}`)
      .replace('$BACKUPS', await identityToRecipient(await generateIdentity())),
  )
  adoptMembers('team/operator.toml')
  const { network, operators } = parseYaml(String(second.files['team/values.yaml']))
  const [, avs] = network.split(':')
  const environment = {
    cliPath: devnet.cliPath,
    contracts: { ...devnet.contracts, avs, allocationManager: avs, keyRegistrar: avs },
    // Sets the window for posts, which two sets on one machine need longer.
    operatorCount: 7,
    trust: await devnet.vendor.equip(devnet.folder),
    overrides,
    platform: false,
    cleanup,
  }
  team = await Promise.all(
    Object.values<Operator>(operators).map((seat, i) => {
      const own = { port: Number(new URL(seat.url).port), folder: join(devnet.folder, `team-${i}`) }
      return startOperator(environment, { ...seat, ...own, signingKey: `0x${seat.signingKey}` }, i)
    }),
  )
  await waitForGenesis(team)
  const update = nextCommand()
  await vi.waitFor(() => must(second, update), { timeout: 60_000, interval: 1000 })
}

async function inPod<T>(initdata: unknown, work: (client: Client) => Promise<T>): Promise<T> {
  const pod = await devnet.machine.boot({ initdata: parseInitdata(Buffer.from(String(initdata))) })
  return work(createClient({ endpoint: pod.socketPath })).finally(() => pod.stop())
}

const filesOf = async (client: Client) =>
  (await openStorage(client, { name: 'data' })).folder(join(devnet.folder, 'data'))

async function readLedger(client: Client): Promise<string> {
  const stream = await (await filesOf(client)).get('ledger')
  return stream ? text(stream) : ''
}

test('an app leaves its network with its funds and data, and without the exposed wallet', {
  timeout: DEVNET_START_MS,
}, async () => {
  const { rpcUrl, appController } = devnet.contracts
  const toml = (devnet.app.initdata.data['eigenx.toml'] ?? '')
    .replace(/^(app_id|app_controller) = .*\n/gm, '')
    .replace('[operators]\n', `$&app_controller = "${appController}"\n`)
  const appId = await must(checkout({ 'eigenx.toml': toml }), 'release app-id')
  const app = checkout({
    'eigenx.toml': `${appId}\n${toml}`,
    'pod.yaml': podOf(1),
    'new-password.txt': 'fresh\n',
    'old.toml': readFileSync(join(devnet.folder, 'operator-1/operator.toml')),
  })
  const initdata = () => app.files['release/initdata.toml']
  await must(app, 'network export --config old.toml')
  await must(app, 'secrets set MNEMONIC', WORDS[1])
  await must(app, 'secrets set DB_PASSWORD --app-only', 'leaked')
  await must(app, `secrets add-recipient ${await identityToRecipient(await generateIdentity())}`)
  await must(app, 'release prepare')
  await must(app, 'release publish')
  const [oldNetwork = '', oldInitdata] = [app.files['network.toml'], initdata()]

  await foundTeam()

  const dump = await inPod(oldInitdata, async (client) => {
    await (await filesOf(client)).set('ledger', 'balance: 7')
    const account = await toViemAccount(client)
    await callNode(rpcUrl, 'anvil_setBalance', [account.address, '0xde0b6b3a7640000'])
    const wallet = createWalletClient({ account, transport: http(rpcUrl) })
    await wallet.sendTransaction({ to: SAFE_WALLET, value: 7n, chain: null })
    return readLedger(client)
  })

  expect(nextCommand()).toBe('cp -n network.toml network.old.toml')
  expect(nextCommand()).toBe('cp ../second/network.toml network.toml')
  app.files['network.toml'] = String(second.files['network.toml'])
  const rotated = await app.run(nextCommand())
  expect(rotated.text, rotated.said).toContain(
    STEPS.find(({ kind }) => kind === 'read')?.text.trim(),
  )
  expect(rotated.text).toContain('DB_PASSWORD')
  expect(rotated.said).not.toContain('warning')
  await must(app, nextCommand())
  // The steps of `deploy` that need no cluster. The second runs as a job without a secrets key.
  await must(app, 'release prepare --change-wallet')
  await must(
    checkout(committed(app)),
    nextCommand().replace('deploy --env-file .env', 'release publish'),
  )
  expect(commands).toEqual([])

  await expect(inPod(oldInitdata, (client) => client.getMnemonic())).rejects.toThrow(
    'RELEASE_MISMATCH',
  )
  const outdated = await checkout({ ...app.files, 'network.toml': oldNetwork }).run(
    'release rotate',
  )
  expect(outdated.said).toMatch(/STAYS.*used already/)

  await Promise.all(devnet.operators.map((operator) => operator.stop()))
  await inPod(initdata(), async (client) => {
    expect(await client.getGenerations()).toEqual([1])
    expect((await client.getMnemonic()).split(' ')).toHaveLength(24)
    expect(await client.getSecret('DB_PASSWORD')).toBe('fresh')
    expect(await readLedger(client).catch(() => '')).toBe('')
    await (await filesOf(client)).set('ledger', dump)
    expect(await readLedger(client)).toBe('balance: 7')
  })
  expect(await callNode(rpcUrl, 'eth_getBalance', [SAFE_WALLET, 'latest'])).toBe('0x7')
})

test('a team’s operator leaves without its account’s key', {
  timeout: DEVNET_START_MS,
}, async () => {
  const { address, folder } = team[3] ?? expect.fail()
  // This setting and --force below stand in for a fifth operator, who would join first.
  await must(second, 'network update --set development.few_operators=true')
  await must(second, `network members --remove ${address}`)
  adoptMembers('network.toml')
  await Promise.all(team.map((operator) => operator.restart()))
  await waitForGenesis(team)
  const config = join(folder, 'operator.toml')
  expect(
    await leave({ config, hours: '1', force: false, takeBack: false, check: false }),
  ).toContain('is active without this operator')
  await must(second, `network remove ${address} --force`)
  await expect
    .poll(() => must(second, 'network status'), { timeout: 60_000, interval: 1000 })
    .not.toContain(address)
})
