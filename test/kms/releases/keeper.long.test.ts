/** Stored releases, over a real node behind a provider that prunes. */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { hexToBytes, numberToHex } from 'viem'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { createReleaseKeeper, type KeeperDeps } from '../../../kms/releases/keeper.ts'
import { copyFromPeers, listReleases } from '../../../kms/releases/peers.ts'
import {
  MAX_STORED_BYTES,
  MAX_UNREQUESTED_BYTES,
  openReleaseStore,
  parsePlace,
  type ReleaseStore,
} from '../../../kms/releases/store.ts'
import { watchReleases } from '../../../kms/releases/watch.ts'
import { readAppHistory } from '../../../sdk/chain/app-history.ts'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { formatPreviousPin, PREVIOUS_RELEASE } from '../../../sdk/chain/previous-release.ts'
import { type ChainReader, createChainReader } from '../../../sdk/chain/reader.ts'
import { readAppDecision } from '../../../sdk/chain/release.ts'
import type { Address } from '../../../sdk/chain/types.ts'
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
import { deployOwnContracts } from '../../../toolkit/sim/contracts/own.ts'
import { type Anvil, finalise, inOneBlock, startAnvil } from '../../kit/anvil.ts'
import { coordinateApp, upgradeApp } from '../../kit/contracts.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import { type PruningProvider, startPruningProvider } from '../../kit/pruning-provider.ts'

let anvil: Anvil
let provider: PruningProvider
let reader: ChainReader
let registries: Record<'AppController' | 'version 1' | 'version 2', Devnet>
const connect = () =>
  createChainReader({ rpcUrls: [provider.url], quorum: 1, chainId: 31337, timeoutMs: 60_000 })
beforeAll(async () => {
  anvil = await startAnvil()
  provider = await startPruningProvider(anvil.url)
  reader = connect()
  const standIns = await deployDevnet({ rpcUrl: anvil.url })
  registries = {
    AppController: standIns,
    'version 1': await deployOwnContracts(standIns, [], 1),
    'version 2': await deployOwnContracts(standIns, []),
  }
})
beforeEach(() => {
  provider.oldEvents = 'omitted'
  provider.oldBlocks = 'refused'
  provider.servesHeaders = true
})
afterAll(async () => {
  reader.close()
  provider.stop()
  await anvil.stop()
})

/** A reader that has cached no header. */
function newReader(): ChainReader {
  const fresh = connect()
  onTestFinished(fresh.close)
  return fresh
}

const release = (id: number, publicEnv = {}) => ({
  imageDigest: `sha256:${String(id).padStart(64, '0')}`,
  publicEnv,
})

async function publish(devnet: Devnet): Promise<Address> {
  const app = await createApp(devnet, { release: release(0) })
  await finalise(anvil.url)
  return app
}

async function prune(): Promise<void> {
  await finalise(anvil.url)
  await provider.prune()
}

/** An operator's process. Another one with the same medium is a restart. */
async function operator(
  { appController }: Devnet,
  more: Partial<KeeperDeps> = {},
  medium = createMemoryMedium(),
) {
  const warn = vi.fn()
  const store = await openReleaseStore(openMemoryStore(medium))
  const deps = { reader, appController, store, peers: async () => [], isAllowed: () => true }
  const keeper = createReleaseKeeper({ ...deps, log: { warn }, ...more })
  return {
    ...keeper,
    medium,
    warn,
    watch: async () => watchReleases(keeper)((await reader.pinnedBlock()).number),
    serves: (app: Address) =>
      readAppDecision(keeper.withStored, { appController }, app)
        .then(async ({ release, previous }) =>
          [release, await previous?.()].flatMap((one) =>
            one ? Number(one.imageDigest.slice(7)) : [],
          ),
        )
        .catch((error) => error.code),
  }
}

async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

function peerOf(store: Pick<ReleaseStore, 'list' | 'load'>, change = (data: string) => data) {
  return listen(async ({ url = '' }, response) => {
    const place = parsePlace(url.slice('/v2/releases/'.length))
    const [event] = (place && (await store.load(place))) ?? []
    if (place === undefined)
      response.end(JSON.stringify({ releases: store.list(url.split('=')[1] ?? '') }))
    else response.end(hexToBytes(change(event?.data ?? '0x') as `0x${string}`))
  })
}

const visitPeers = (keeper: Parameters<typeof copyFromPeers>[0]) =>
  copyFromPeers(keeper, { intervalMs: 1000, now: () => 1, signal: new AbortController().signal })

describe.each(['AppController', 'version 1', 'version 2'] as const)('with %s', (name) => {
  it.each(['omitted', 'refused'] as const)(
    'a served release outlives its event, also as the previous one (old events are %s)',
    async (oldEvents) => {
      const devnet = registries[name]
      const upgrade = async (app: Address, id: number, env = {}) => {
        await upgradeApp(devnet, app, release(id, env))
        if (name === 'AppController') await coordinateApp(devnet, app, 'confirmUpgrade')
        const confirmed = await reader.latestBlock()
        await finalise(anvil.url)
        return confirmed
      }
      const app = await publish(devnet)
      const { number: block, timestamp } = await upgrade(app, 1)
      const first = await operator(devnet)
      expect(await first.serves(app)).toEqual([1])
      // The AppController's confirmation is in a block of its own.
      await expect.poll(() => first.store.list('')).toHaveLength(name === 'AppController' ? 2 : 1)
      await prune()
      provider.oldEvents = oldEvents
      provider.oldBlocks = oldEvents === 'omitted' ? 'null' : 'refused'
      const restarted = await operator(devnet, { reader: newReader() }, first.medium)
      expect(await restarted.serves(app)).toEqual([1])
      expect(await (await operator(devnet)).serves(app)).toBe(
        oldEvents === 'omitted' ? 'RELEASE_NOT_FOUND' : 'CHAIN_UNAVAILABLE',
      )
      // Commands can still see the app's state, to stop it.
      expect(await readAppReleases(reader, devnet, app)).toMatchObject({
        status: 'STARTED',
        unavailable: expect.any(Error),
      })
      const pin = formatPreviousPin({ block, until: timestamp + 3600 })
      await upgrade(app, 2, { [PREVIOUS_RELEASE]: pin })
      expect(await restarted.serves(app)).toEqual([2, 1])
    },
  )

  it('a release is stored when it becomes final, and a stored one never replaces a newer one', async () => {
    const devnet = registries[name]
    await prune()
    provider.oldEvents = 'refused'
    const [app, foreign] = [await publish(devnet), await publish(devnet)]
    const watching = await operator(devnet, { isAllowed: (one) => one === app })
    await watching.watch()
    await prune()
    provider.oldEvents = 'omitted'
    expect([await watching.serves(app), await watching.serves(foreign)]).toEqual([
      [0],
      'RELEASE_NOT_FOUND',
    ])
    await upgradeApp(devnet, app, release(1))
    if (name === 'AppController') await coordinateApp(devnet, app, 'confirmUpgrade')
    await finalise(anvil.url)
    await prune()
    expect(await watching.serves(app)).toBe('RELEASE_NOT_FOUND')
  })

  it('a joining operator takes a peer’s copy only if the registry has its hash', async () => {
    const devnet = registries[name]
    await prune()
    const app = await publish(devnet)
    const old = await operator(devnet, { isAllowed: (one) => one === app })
    await old.watch()
    await prune()
    const honest = await peerOf(old.store)
    // The same release with another image digest: it would decode.
    const forging = await peerOf(old.store, (data) =>
      data.replace(/0{64}(?=0{62}40)/, `${'0'.repeat(63)}7`),
    )
    const deceived = await operator(devnet, { peers: async () => [forging] })
    await visitPeers(deceived)()
    expect([await deceived.serves(app), deceived.store.list('')]).toEqual(['RELEASE_NOT_FOUND', []])
    const expected = name === 'version 2' ? [0] : 'RELEASE_NOT_FOUND'
    const peers = async () => [forging, honest]
    expect(await (await operator(devnet, { peers })).serves(app)).toEqual(expected)
    const joining = await operator(devnet, { peers })
    await visitPeers(joining)()
    expect(await (await operator(devnet, {}, joining.medium)).serves(app)).toEqual(expected)
    // With archive providers the peer's list is enough, whatever the registry.
    provider.isArchive = true
    await visitPeers(deceived)().finally(() => (provider.isArchive = false))
    expect(await deceived.serves(app)).toEqual([0])
  })
})

it('stores unrequested releases up to one limit, and requested ones up to another', async () => {
  const devnet = registries['version 2']
  const app = await publish(devnet)
  const { store } = await operator(devnet)
  let bytes = MAX_STORED_BYTES
  const full = await operator(devnet, { store: { ...store, bytes: () => bytes } })
  expect(await full.serves(app)).toEqual([0])
  await expect.poll(() => full.warn).toHaveBeenCalledOnce()
  bytes = MAX_UNREQUESTED_BYTES
  await full.watch()
  expect(store.list('')).toEqual([])
  await full.serves(app)
  await expect.poll(() => store.list('')).toHaveLength(1)
})

it('a release without a header is a gap in the app’s history, and the app can still be stopped', async () => {
  const contracts = registries['version 2']
  const app = await publish(contracts)
  await prune()
  provider.servesHeaders = false
  const fresh = newReader()
  const { latest, status, unavailable } = await readAppReleases(fresh, contracts, app)
  expect([status, unavailable?.hint]).toEqual([
    'STARTED',
    expect.stringContaining('history expiry'),
  ])
  const history = await readAppHistory({ reader: fresh, contracts, app, block: latest, latest })
  expect(history).toEqual({ releases: [], completeness: 'gaps' })
})

it('serves a release although the store fails', async () => {
  const devnet = registries['version 2']
  const app = await publish(devnet)
  const { store } = await operator(devnet)
  const save = () => Promise.reject(new Error('disk full'))
  const failing = await operator(devnet, { store: { ...store, save } })
  expect(await failing.serves(app)).toEqual([0])
  await expect.poll(() => failing.warn).toHaveBeenCalledOnce()
})

it('reads a long list in pages, and spends few RPC calls on one of invented releases', async () => {
  const devnet = registries['version 2']
  const { store } = await operator(devnet)
  for (let index = 1; index <= 2001; index++)
    await store.save({ app: devnet.avs, blockHash: numberToHex(index, { size: 32 }) }, [])
  const url = await peerOf(store)
  const listed = new Set<string>()
  for await (const { blockHash } of listReleases(url)) listed.add(blockHash)
  expect(listed.size).toBe(2001)
  const logs = vi.fn(async () => [])
  const step = visitPeers(
    await operator(devnet, { reader: { ...reader, logs }, peers: async () => [url] }),
  )
  await step()
  await step()
  expect(logs).toHaveBeenCalledTimes(8)
})

it.each(['', '{"releases":7}', `{"releases":["${'x'.repeat(200_000)}"]}`])(
  'refuses a malformed or oversized list (%#)',
  async (body) => {
    const url = await listen((_, response) => response.end(body))
    await expect(listReleases(url).next()).rejects.toMatchObject({ name: 'EigenxError' })
  },
)

describe('two releases in the block that created an app, after pruning', () => {
  it.each([
    ['the second was confirmed later', true, [2], 'RELEASE_AMBIGUOUS'],
    ['the second is still pending', false, [1], [1]],
  ])('%s', async (_, isConfirmed, before, after) => {
    const devnet = registries.AppController
    const { salt, appId } = await chooseApp(devnet)
    await inOneBlock(anvil.url, () =>
      submit(anvil.url, devKey(1), [
        appCall(devnet, 'createApp', [salt, releaseStruct(release(1))]),
        appCall(devnet, 'upgradeApp', [appId, releaseStruct(release(2))]),
      ]),
    )
    if (isConfirmed) await coordinateApp(devnet, appId, 'confirmUpgrade')
    await finalise(anvil.url)
    const { serves, store } = await operator(devnet)
    expect(await serves(appId)).toEqual(before)
    await expect.poll(() => store.list('').length).toBeGreaterThan(0)
    await prune()
    expect(await serves(appId)).toEqual(after)
    provider.oldEvents = 'refused'
    expect(await serves(appId)).toEqual(after)
  })
})

describe('a release of another fork', () => {
  async function publishAndPrune() {
    const devnet = registries['version 2']
    const app = await publish(devnet)
    const honest = await operator(devnet)
    await honest.serves(app)
    await expect.poll(() => honest.store.list('')).toHaveLength(1)
    const place = parsePlace(honest.store.list('')[0] ?? '') ?? expect.fail()
    const [event = expect.fail()] = (await honest.store.load(place)) ?? []
    await prune()
    return { devnet, app, place, event, url: await peerOf(honest.store) }
  }

  it('is not stored under the hash of a block that is not canonical, or not final', async () => {
    const { devnet, place, event, url } = await publishAndPrune()
    const block = (await reader.blockByHash(place.blockHash)) ?? expect.fail()
    const other = { ...place, blockHash: `0x${'0f'.repeat(32)}` } as const
    const sameHeight = {
      logs: async () => [],
      blockByHash: async () => ({ ...block, hash: other.blockHash }),
    }
    const notFinal = {
      pinnedBlock: async () => ({ ...(await reader.pinnedBlock()), number: block.number - 1n }),
    }
    const urls = [await peerOf({ list: () => [], load: async () => [event] })]
    const keeperWith = (changes: object) => operator(devnet, { reader: { ...reader, ...changes } })
    expect(await (await keeperWith(sameHeight)).keep(other, { urls })).toBe(false)
    expect(await (await keeperWith(notFinal)).keep(place, { urls })).toBe(false)
    expect(await (await keeperWith({})).keep(place, { urls: [url] })).toBe(true)
  })

  it('is not served if an earlier version has stored it', async () => {
    const { devnet, app, place, event, url } = await publishAndPrune()
    const { store, medium, serves } = await operator(devnet)
    await store.save(place, [{ ...event, data: `${event.data}00` }])
    expect(await serves(app)).toBe('RELEASE_NOT_FOUND')
    const withPeer = await operator(devnet, { peers: async () => [url] }, medium)
    expect(await withPeer.serves(app)).toEqual([0])
  })
})
