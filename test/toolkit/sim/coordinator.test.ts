import { expect, it, onTestFinished } from 'vitest'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import { createApp, deployDevnet, devAddress } from '../../../toolkit/sim/contracts/deploy.ts'
import { confirmOtherApps } from '../../../toolkit/sim/coordinator.ts'
import { startAnvil } from '../../kit/anvil.ts'
import { upgradeApp } from '../../kit/contracts.ts'

it('the simulator confirms an upgrade of the user’s app, except on its own registries', async () => {
  const anvil = await startAnvil()
  const reader = createChainReader({
    rpcUrls: [anvil.url],
    quorum: 1,
    chainId: 31337,
    timeoutMs: 60_000,
  })
  const stop = new AbortController()
  onTestFinished(async () => {
    stop.abort()
    reader.close()
    await anvil.stop()
  })
  const devnet = await deployDevnet({ rpcUrl: anvil.url })
  const app = await createApp(devnet, { release: { imageDigest: `sha256:${'a'.repeat(64)}` } })
  await upgradeApp(devnet, app, { imageDigest: `sha256:${'b'.repeat(64)}` })
  const readPending = async () => (await readAppReleases(reader, devnet, app)).pending
  await confirmOtherApps({ ...devnet, avs: devnet.allocationManager }, devAddress(0), stop.signal)
  expect(await readPending()).toBeDefined()
  void confirmOtherApps(devnet, devAddress(0), stop.signal)
  await expect.poll(readPending, { timeout: 60_000 }).toBeUndefined()
})
