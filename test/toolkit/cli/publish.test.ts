/** A release from the prepared folder to what operators serve, over a real node. */
import { decodeFunctionData } from 'viem'
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import { appAddress, readAppDecision } from '../../../sdk/chain/release.ts'
import { appControllerAbi } from '../../../sdk/viem.ts'
import {
  type Devnet,
  deployDevnet,
  devAddress,
  devKey,
  send,
} from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, callNode, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { type CliResult, runCli } from '../../kit/cli.ts'
import { coordinateApp } from '../../kit/contracts.ts'

let anvil: Anvil
let devnet: Devnet
beforeAll(async () => {
  anvil = await startAnvil()
  devnet = await deployDevnet({ rpcUrl: anvil.url })
})
beforeEach(() => vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1)))
afterAll(async () => {
  vi.unstubAllEnvs()
  await anvil.stop()
})

const PATIENCE = { timeout: 20_000 }

type Files = Record<string, string | Uint8Array>

const pod = (argument: string) => `apiVersion: v1
kind: Pod
metadata: { name: wallet }
spec:
  containers:
    - name: wallet
      image: registry.example.com/wallet@sha256:${'ab'.repeat(32)}
      command: ["/usr/bin/wallet", "${argument}"]
`
const eigenxToml = (appLine: string) => `${appLine}
[chain]
chain_id = 31337
rpc_urls = ["${anvil.url}"]
[operators]
avs_address = "${devnet.avs}"
allocation_manager = "${devnet.allocationManager}"
key_registrar = "${devnet.keyRegistrar}"
app_controller = "${devnet.appController}"
master_public_key = "${'ab'.repeat(96)}"
`

/** The chain goes on while a command waits for it. */
async function run(argv: readonly string[], files: Files = {}): Promise<CliResult> {
  let isOver = false
  const running = runCli(argv, files).finally(() => {
    isOver = true
  })
  while (!isOver) {
    await mineBlocks(anvil.url, 1)
    await Promise.race([running, new Promise((resolve) => setTimeout(resolve, 50))])
  }
  return running
}

/** As a developer does it: the id first, then the folder. */
async function prepare(argument: string, appLine: string): Promise<Files> {
  const { code, files } = await runCli(
    ['release', 'prepare', 'pod.yaml', '--config', 'eigenx.toml', '--out', 'release'],
    { 'pod.yaml': pod(argument), 'eigenx.toml': eigenxToml(appLine) },
  )
  expect(code).toBe(0)
  const release = JSON.parse(String(files.get('release/release.json')))
  // What the app may show the world, a developer adds by hand.
  release.publicEnv.ARGUMENT = argument
  return {
    ...Object.fromEntries(files),
    'release/release.json': JSON.stringify(release),
    'release/encryptedEnv.hex': '0xAABB\n',
  }
}

async function newApp(): Promise<string> {
  const { out, err } = await run(['release', 'app-id'], { 'eigenx.toml': eigenxToml('') })
  expect(err).toEqual([])
  return out[0] ?? ''
}

const appOf = (appLine: string) => appAddress(/"(.*)"/.exec(appLine)?.[1] ?? '')

/** The served release, and the one before it. */
async function served(appLine: string) {
  const reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: 31337 })
  const { release, previous } = await readAppDecision(reader, devnet, appOf(appLine))
  const before = await previous?.()
  reader.close()
  return [release, before].map((one) => one?.publicEnv.ARGUMENT)
}

describe('a release', () => {
  it('a release is published, upgraded and rolled back, and each command can be repeated', async () => {
    const app = await newApp()
    const [a, b] = [await prepare('a', app), await prepare('b', app)]
    const first = await run(['release', 'publish'], a)
    expect([first.code, first.out[0]]).toEqual([
      0,
      `sent  app ${appOf(app)} registered, with this release`,
    ])
    expect(await served(app)).toEqual(['a', undefined])
    expect((await run(['release', 'publish'], a)).out[0]).toMatch(/^done/)

    // A new release waits for the platform.
    const upgrading = run(['release', 'upgrade'], b)
    await vi.waitUntil(async () => {
      const { out } = await runCli(['release', 'status'], b)
      return out[0]?.endsWith('The release in release is pending.')
    }, PATIENCE)
    const { out, code } = await runCli(['release', 'status'], b)
    expect(code).toBe(0)
    expect(out[1]).toContain(`confirmUpgrade): ${devAddress(0)}`)
    expect(await served(app)).toEqual(['a', undefined])
    await coordinateApp(devnet, appOf(app), 'confirmUpgrade')
    const upgraded = await upgrading
    expect(upgraded.code).toBe(0)
    expect(upgraded.err.join('\n')).toContain('An admin of the AppController has to confirm it')
    expect(upgraded.out.join('\n')).toMatch(/The release before stays valid until \d{4}-/)
    expect(await served(app)).toEqual(['b', 'a'])

    const back = run(['release', 'rollback'], b)
    await vi.waitUntil(async () => {
      const { out } = await runCli(['release', 'status'], a)
      return out[0]?.endsWith('is pending.')
    }, PATIENCE)
    await coordinateApp(devnet, appOf(app), 'confirmUpgrade')
    expect((await back).code).toBe(0)
    expect(await served(app)).toEqual(['a', 'b'])
    const again = await run(['release', 'rollback'], b)
    expect([again.code, again.out[0]]).toEqual([0, `done  release published for app ${appOf(app)}`])

    // Nobody has to confirm it for the window to end.
    const ending = run(['release', 'upgrade', '--keep-previous', '0'], a)
    await vi.waitUntil(async () => (await served(app))[1] === undefined, PATIENCE)
    await coordinateApp(devnet, appOf(app), 'confirmUpgrade')
    expect((await ending).code).toBe(0)
    expect((await run(['release', 'upgrade', '--keep-previous', '0'], a)).out[0]).toMatch(/^done/)
  })

  it('publish --from prints the transaction without sending it, and detects when it was sent', async () => {
    const app = await newApp()
    const files = await prepare('a', app)
    const argv = ['release', 'publish', '--from', devAddress(1)]
    const { out, code } = await run(argv, files)
    expect(code).toBe(0)
    const { chainId, meta, transactions } = JSON.parse(out.join())
    expect([chainId, meta.createdFromSafeAddress]).toEqual(['31337', devAddress(1)])
    const [{ to, data }] = transactions
    expect(to).toBe(devnet.appController)
    const call = decodeFunctionData({ abi: appControllerAbi, data })
    expect([call.functionName, call.args]).toMatchObject([
      'createApp',
      [{}, { encryptedEnv: '0xaabb' }],
    ])
    expect(await newApp()).toBe(app)
    await send(anvil.url, devKey(1), transactions)
    const after = await run(argv, files)
    expect(after.out[0]).toMatch(/^done/)
    expect(after.out.join(' ')).toMatch(/is in effect\. .* not confirmed/)
  })
})

describe('refused before anything is sent:', () => {
  const stranger = `app_id = "0x${'77'.repeat(20)}"`
  const change = (path: string, by: (text: string) => string) => async (files: Files) => ({
    ...files,
    [path]: by(String(files[path])),
  })
  it.each<[string, (files: Files) => Promise<Files>, string[], RegExp]>([
    ['an app that the account cannot register', async (f) => f, [], /app-id/],
    ['release.json of another shape', change('release/release.json', () => '{}'), [], /as it was/],
    ['secrets that are no hex', change('release/encryptedEnv.hex', () => 'xyz'), [], /not hex/],
    [
      'a pin that is a typing error',
      change('release/release.json', (text) => text.replace('EIGENX_TEE_', 'eigenx_tee_')),
      [],
      /unknown key/,
    ],
    [
      'the document of another release',
      async (files) => {
        const other = await prepare('other', stranger)
        return { ...files, 'release/initdata.toml': other['release/initdata.toml'] ?? '' }
      },
      [],
      /no pod of it would get a key/,
    ],
    [
      'more than a transaction takes',
      change('release/encryptedEnv.hex', () => 'ab'.repeat(130_000)),
      [],
      /fit into a transaction/,
    ],
    ['a week and an hour', async (f) => f, ['--keep-previous', '169'], /0 to 168/],
    [
      'another contract',
      async (f) => f,
      ['--app-controller', `0x${'12'.repeat(20)}`],
      /AppController/,
    ],
    ['no contract', async (f) => f, ['--app-controller', 'x'], /0x and 40 hex digits/],
    ['half a Web3Signer', async (f) => f, ['--web3signer', 'http://127.0.0.1:1'], /128 hex/],
    ['no folder', async () => ({}), [], /cannot read release/],
  ])('%s', async (_name, changed, options, expected) => {
    const before = await callNode(anvil.url, 'eth_getTransactionCount', [devAddress(1), 'latest'])
    const files = await changed(await prepare('a', stranger))
    const { code, err } = await run(['release', 'publish', ...options], files)
    expect(code).toBeGreaterThan(0)
    expect(code).toBeLessThan(3)
    expect(err.join('\n')).toMatch(expected)
    const after = await callNode(anvil.url, 'eth_getTransactionCount', [devAddress(1), 'latest'])
    expect(after).toBe(before)
  })

  it('publish without a valid signing key is a usage error', async () => {
    vi.stubEnv('ECLOUD_PRIVATE_KEY', '0x12')
    const { code, err } = await run(['release', 'publish'], await prepare('a', stranger))
    expect([code, err.join()]).toEqual([2, expect.stringContaining('name the account')])
  })
})
