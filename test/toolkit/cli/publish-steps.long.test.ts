/** A release from the prepared folder to what operators serve, over a real node. */
import { decodeFunctionData } from 'viem'
import { describe, expect, it, vi } from 'vitest'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import { appAddress, readAppDecision } from '../../../sdk/chain/release.ts'
import { appControllerAbi } from '../../../sdk/viem.ts'
import { devAddress, devKey, send } from '../../../toolkit/sim/contracts/deploy.ts'
import { runCli } from '../../kit/cli.ts'
import { coordinateApp } from '../../kit/contracts.ts'
import { anvil, devnet, eigenxToml, prepare, run, useChain } from './publish-kit.ts'

useChain()

const PATIENCE = { timeout: 20_000 }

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
      return out[0]?.endsWith('The release in the folder "release" is pending.')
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
    expect([again.code, again.out[0]]).toEqual([
      0,
      `done  app ${appOf(app)} already has this release`,
    ])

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
