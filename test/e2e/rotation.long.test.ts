/** Follows the incident-response page through a key rotation, with real operators and pods. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { type Client, createClient } from '../../sdk/index.ts'
import { openStorage } from '../../sdk/storage.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../kit/devnet.ts'
import { type Checkout, checkout, podOf } from '../toolkit/release/kit.ts'

const page = readFileSync(
  new URL('../../docs/how-to/incident-response.md', import.meta.url),
  'utf8',
)
const section = page.split(/^## /m).find((part) => part.startsWith('An app key')) ?? ''
// The test boots the pods itself, so it runs the steps of `deploy` that need no cluster.
const commands = [...section.matchAll(/^ +eigenx-tee (.+)$/gm)].flatMap(([, line = '']) =>
  line.startsWith('deploy') ? ['release prepare', line.replace('deploy', 'release publish')] : line,
)

const folder = mkdtempSync(join(tmpdir(), 'eigenx-rotation-'))
const keyFile = join(folder, 'key.hex')
let devnet: Devnet
beforeAll(async () => {
  writeFileSync(keyFile, devKey(2), { mode: 0o600 })
  devnet = await startDevnet({ operators: 2, ownContracts: true, bootstrap: true })
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(2))
  vi.stubEnv('EIGENX_RPC_URLS', devnet.contracts.rpcUrl)
}, 120_000)
afterAll(async () => {
  vi.unstubAllEnvs()
  rmSync(folder, { recursive: true })
  await devnet.stop()
})

const filesOf = async (client: Client) =>
  (await openStorage(client, { name: 'data' })).folder(folder)

async function readLedger(client: Client): Promise<string> {
  const stream = await (await filesOf(client)).get('ledger')
  return stream ? text(stream) : ''
}

async function follow(app: Checkout, lines: readonly string[]): Promise<void> {
  for (const line of lines) {
    const { code, said } = await app.run(line.replace('~/.config/eigenx-tee/owner.key', keyFile))
    expect(code, `${line}: ${said}`).toBe(0)
  }
}

async function inPod<T>(initdata: unknown, work: (client: Client) => Promise<T>): Promise<T> {
  const pod = await devnet.machine.boot({ initdata: parseInitdata(Buffer.from(String(initdata))) })
  return work(createClient({ endpoint: pod.socketPath })).finally(() => pod.stop())
}

test('the app gets a new key and keeps its data, and the old pod gets nothing new', async () => {
  const toml = (devnet.app.initdata.data['eigenx.toml'] ?? '')
    .replace(/^(app_id|app_controller) = .*\n/gm, '')
    .replace('[operators]\n', `$&app_controller = "${devnet.contracts.appController}"\n`)
  const appId = (await checkout({ 'eigenx.toml': toml }).run('release app-id')).text
  const app = checkout({
    'eigenx.toml': `${appId}\n${toml}`,
    'pod.yaml': podOf(1),
    'old-password.txt': 'leaked\n',
    'new-password.txt': 'fresh\n',
  })
  const publishing = commands.slice(-2)
  await follow(app, ['secrets set DB_PASSWORD old-password.txt --app-only'])
  await follow(app, [publishing[0] ?? '', 'release publish release/'])
  const initdata = () => app.files['release/initdata.toml']
  const compromised = initdata()

  const oldMnemonic = await inPod(compromised, async (client) => {
    await (await filesOf(client)).set('ledger', 'balance: 7')
    const mnemonic = await client.getMnemonic()
    expect(commands).toHaveLength(4)
    await follow(app, commands)
    // A helper asks the operators again at most every ten seconds.
    const refusal = () => client.refresh().then(() => '', String)
    await expect.poll(refusal, { timeout: 30_000, interval: 500 }).toContain('RELEASE_MISMATCH')
    expect(await client.getSecret('DB_PASSWORD')).toBe('leaked')
    return mnemonic
  })

  const newMnemonic = await inPod(initdata(), async (client) => {
    expect(await client.getGenerations()).toEqual([1, 0])
    expect(await client.getSecret('DB_PASSWORD')).toBe('fresh')
    expect(await client.generation(0).getMnemonic()).toBe(oldMnemonic)
    await (await filesOf(client)).set('ledger', await readLedger(client))
    return client.getMnemonic()
  })
  expect(newMnemonic).not.toBe(oldMnemonic)

  const rollback = await app.run('release rollback release/ --to 0 --change-wallet --json')
  expect(JSON.parse(rollback.text).missingFlags).toEqual([
    '--weaken-pin EIGENX_TEE_KEY_GENERATIONS',
  ])

  app.files['eigenx.toml'] = String(app.files['eigenx.toml']).replace('[1, 0]', '[1]')
  await follow(app, publishing)
  await inPod(initdata(), async (client) => {
    expect(await client.getMnemonic()).toBe(newMnemonic)
    await expect(client.generation(0).getMnemonic()).rejects.toThrow('this pod holds 1, not 0')
    expect(await readLedger(client)).toBe('balance: 7')
  })
}, 240_000)
