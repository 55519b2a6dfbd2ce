/** Upgrades that keep the release before valid for a while, on a real chain. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  formatPreviousPin,
  MAX_WINDOW_SECONDS,
  PREVIOUS_RELEASE,
  parsePreviousPin,
} from '../../../sdk/chain/previous-release.ts'
import { type ChainReader, createChainReader } from '../../../sdk/chain/reader.ts'
import { readAppDecision } from '../../../sdk/chain/release.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { chooseApp } from '../../../toolkit/sim/app.ts'
import {
  appCall,
  createApp,
  type Devnet,
  deployDevnet,
  devKey,
  releaseStruct,
  submit,
} from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, callNode, finalise, inOneBlock, startAnvil } from '../../kit/anvil.ts'
import { coordinateApp, upgradeApp } from '../../kit/contracts.ts'

const HOUR = 3600
let anvil: Anvil
let devnet: Devnet
let reader: ChainReader

beforeAll(async () => {
  anvil = await startAnvil()
  devnet = await deployDevnet({ rpcUrl: anvil.url })
  reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: 31337, timeoutMs: 60_000 })
})
afterAll(async () => {
  reader.close()
  await anvil.stop()
})

const imageOf = (letter: string) => `sha256:${letter.repeat(64)}`

/** Which releases a pod may be of, or the refusal of all. */
async function served(app: Address): Promise<string> {
  try {
    const { release, previous } = await readAppDecision(reader, devnet, app)
    const before = await previous?.()
    return [release, before].map((one) => one?.imageDigest.at(-1) ?? '').join('')
  } catch (error) {
    if (isEigenxError(error)) return error.code
    throw error
  }
}

const confirm = (app: Address) => coordinateApp(devnet, app, 'confirmUpgrade')

/** Publishes a release that keeps the one of a block valid for so long. */
async function upgrade(app: Address, letter: string, block: bigint, seconds: number) {
  const until = (await reader.latestBlock()).timestamp + seconds
  const publicEnv = { [PREVIOUS_RELEASE]: formatPreviousPin({ block, until }) }
  await upgradeApp(devnet, app, { imageDigest: imageOf(letter), publicEnv })
}

/** The app with release a, and the block in which that became current. */
async function createA() {
  const app = await createApp(devnet, { release: { imageDigest: imageOf('a') } })
  return { app, since: (await reader.latestBlock()).number }
}

describe('an upgrade with a window', () => {
  it('serves the old release until the new one is final, and then both', async () => {
    const { app, since } = await createA()
    await upgrade(app, 'b', since, HOUR)
    await finalise(anvil.url)
    expect(await served(app)).toBe('a')
    await confirm(app)
    expect(await served(app)).toBe('a')
    await finalise(anvil.url)
    expect(await served(app)).toBe('ba')
  })

  it('can follow another one, and roll back', async () => {
    const { app, since } = await createA()
    await upgrade(app, 'b', since, HOUR)
    await confirm(app)
    const sinceB = (await reader.latestBlock()).number
    await upgrade(app, 'a', sinceB, HOUR)
    await confirm(app)
    await finalise(anvil.url)
    expect(await served(app)).toBe('ab')
  })

  it('ends at once when the app publishes again, confirmed or not', async () => {
    const { app, since } = await createA()
    await upgrade(app, 'b', since, HOUR)
    await confirm(app)
    await finalise(anvil.url)
    await upgradeApp(devnet, app, { imageDigest: imageOf('b') })
    expect(await served(app)).toBe('b')
    await confirm(app)
    expect(await served(app)).toBe('RELEASE_AMBIGUOUS')
  })
})

describe('a release with a previous-release pin', () => {
  const after = async (seconds: number, block: (since: bigint) => bigint | Promise<bigint>) => {
    const { app, since } = await createA()
    await upgrade(app, 'b', await block(since), seconds)
    await confirm(app)
    const early = await served(app)
    await finalise(anvil.url)
    return [early, await served(app)]
  }
  it.each<[string, number, (since: bigint) => bigint | Promise<bigint>]>([
    ['a time that is over', 0, (since) => since],
    ['a block in which nothing became current', HOUR, (since) => since - 1n],
    ['a block that is not there yet', HOUR, (since) => since + 1000n],
    ['its own block', HOUR, (since) => since + 1n],
    ['the release of another app', HOUR, async () => (await createA()).since],
  ])('serves no previous release if the pin names %s', async (_name, seconds, block) => {
    expect(await after(seconds, block)).toEqual(['RELEASE_AMBIGUOUS', 'b'])
  })

  it('does not serve a previous release that was never confirmed', async () => {
    const { app } = await createA()
    await upgradeApp(devnet, app, { imageDigest: imageOf('e') })
    await upgrade(app, 'b', (await reader.latestBlock()).number, HOUR)
    await confirm(app)
    await finalise(anvil.url)
    expect(await served(app)).toBe('b')
  })

  it('does not serve an unconfirmed upgrade from the app’s creation block as previous release', async () => {
    const { salt, appId: app } = await chooseApp(devnet)
    await inOneBlock(anvil.url, () =>
      submit(anvil.url, devKey(1), [
        appCall(devnet, 'createEmptyApp', [salt]),
        appCall(devnet, 'upgradeApp', [app, releaseStruct({ imageDigest: imageOf('e') })]),
        appCall(devnet, 'startApp', [app]),
      ]),
    )
    await upgrade(app, 'b', (await reader.latestBlock()).number, HOUR)
    await confirm(app)
    await finalise(anvil.url)
    expect(await served(app)).toBe('b')
  })

  // Last, since it moves the chain's time.
  it('a distant deadline keeps the old release valid for a week at most', async () => {
    const { app, since } = await createA()
    await upgrade(app, 'b', since, 1000 * HOUR)
    await confirm(app)
    await finalise(anvil.url)
    expect(await served(app)).toBe('ba')
    await callNode(anvil.url, 'evm_increaseTime', [MAX_WINDOW_SECONDS])
    await finalise(anvil.url)
    expect(await served(app)).toBe('b')
  })
})

describe('the previous-release pin', () => {
  it('is a block and a time in UTC', () => {
    const pin = { block: 21_345_678n, until: Date.UTC(2027, 0, 15, 10) / 1000 }
    expect(formatPreviousPin(pin)).toBe('21345678=2027-01-15T10:00:00Z')
    expect(parsePreviousPin('21345678=2027-01-15T10:00:00Z')).toEqual(pin)
  })
  it.each([
    '',
    '21345678',
    '=2027-01-15T10:00:00Z',
    '0=2027-01-15T10:00:00Z',
    '021=2027-01-15T10:00:00Z',
    '-1=2027-01-15T10:00:00Z',
    '0x1=2027-01-15T10:00:00Z',
    '21345678=2027-01-15',
    '21345678=2027-13-15T10:00:00Z',
    '21345678=2027-01-15T10:00:00+01:00',
    '21345678=2027-01-15T10:00:00Z=1',
    ' 21345678=2027-01-15T10:00:00Z',
    '9'.repeat(100_000),
  ])('%.40s is malformed', (text) => {
    expect(parsePreviousPin(text)).toBeUndefined()
  })
})
