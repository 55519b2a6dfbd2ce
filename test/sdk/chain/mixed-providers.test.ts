/** Each reader of old events or headers, with every mix of three RPC providers. */
import { encodeAbiParameters, hexToBytes, keccak256, numberToHex, parseAbiParameters } from 'viem'
import { afterAll, expect, test, vi } from 'vitest'
import { createHistoryProbe } from '../../../kms/chain/history.ts'
import { createReleaseKeeper, type ReleaseKeeper } from '../../../kms/releases/keeper.ts'
import { openReleaseStore } from '../../../kms/releases/store.ts'
import { watchReleases } from '../../../kms/releases/watch.ts'
import {
  APP_CREATED_TOPIC,
  UPGRADE_CONFIRMED_TOPIC,
} from '../../../sdk/chain/abi/app-controller.ts'
import {
  COMPLAINT_POSTED_TOPIC,
  OVERFLOW_MARKER,
  OVERFLOW_POSTED_TOPIC,
} from '../../../sdk/chain/abi/epoch-log.ts'
import {
  APP_REGISTRY_V1_ADDRESS,
  APP_REGISTRY_V2_ADDRESS,
} from '../../../sdk/chain/abi/registries.ts'
import { findAppsOf, readAppHistory } from '../../../sdk/chain/app-history.ts'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { readLogEntries } from '../../../sdk/chain/epoch-log.ts'
import { createSpan, readPageAfter } from '../../../sdk/chain/log-pages.ts'
import { differsByPruning } from '../../../sdk/chain/omitted-events.ts'
import { mayLackHistory } from '../../../sdk/chain/pruned.ts'
import type { ChainReader } from '../../../sdk/chain/reader.ts'
import { type ReleaseContext, readAppDecision, readReleaseOf } from '../../../sdk/chain/release.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { addressTopic, type ChainLog } from '../../../sdk/chain/wire.ts'
import { refusalAsNothing } from '../../../sdk/errors.ts'
import * as http from '../../../sdk/http/node-http.ts'
import { epochSetId } from '../../../sdk/protocol/digest.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import { APP, APP_TOPIC, hash, logOf, upgradeV15 } from './fixtures.ts'
import {
  blockAt,
  type Chain,
  connect,
  countOf,
  createChain,
  HEAD,
  MIXES,
  type Mix,
  ORDERED_MIXES,
} from './provider-mix.ts'

const OWNER: Address = `0x${'0a'.repeat(20)}`
const CONTRACT = logOf({}).address
const word = (value: number) => numberToHex(value, { size: 32 })

const CREATED = logOf({ topics: [APP_CREATED_TOPIC, addressTopic(OWNER), APP_TOPIC] })
const UPGRADED = upgradeV15()
/** Release 0 is in the transaction that creates the app. */
const published = (id: number): ChainLog => ({
  ...UPGRADED,
  data: `${word(id)}${UPGRADED.data.slice(66)}`,
  transactionHash: hash(id + 1),
})
const confirmed = (block: number): ChainLog =>
  logOf({ topics: [UPGRADE_CONFIRMED_TOPIC, APP_TOPIC], data: word(block) })

type Blocks = Record<number, ChainLog[]>
type Contract = Chain & { address: Address }

function deploy(
  address: Address,
  blocks: Blocks,
  views: Parameters<typeof createChain>[1],
): Contract {
  const events = Object.entries(blocks).flatMap(([height, logs]) => {
    const { number: blockNumber, hash: blockHash } = blockAt(Number(height))
    return logs.map((log, logIndex) => ({ ...log, address, blockNumber, blockHash, logIndex }))
  })
  return { address, ...createChain(events, views) }
}

const appViews = (currentBlock: number, pendingBlock = 0) => ({
  getAppCreator: () => OWNER,
  getAppStatus: () => 1,
  getAppLatestReleaseBlockNumber: () => currentBlock,
  getAppPendingReleaseBlockNumber: () => pendingBlock,
})

const UPGRADE: Blocks = { 10: [CREATED, published(0)], 20: [published(1)], 30: [confirmed(20)] }
const RECORDS = [
  { hash: keccak256(published(0).data), id: 0n, publishedBlock: 10, confirmedBlock: 10 },
  { hash: keccak256(published(1).data), id: 1n, publishedBlock: 20, confirmedBlock: 30 },
]
const CONTROLLER = deploy(CONTRACT, UPGRADE, appViews(20))
const V1 = deploy(APP_REGISTRY_V1_ADDRESS, UPGRADE, appViews(20))
const V2 = deploy(APP_REGISTRY_V2_ADDRESS, UPGRADE, {
  ...appViews(20),
  getAppReleaseCount: () => 2n,
  getAppRelease: (_, id: bigint) => RECORDS[Number(id)],
  getAppReleaseAt: (_, block: bigint) =>
    RECORDS.findLast((record) => record.publishedBlock <= block),
})
const TWO_RELEASES = [CREATED, published(0), published(1)]
const CONFIRMED_AT_ONCE = deploy(
  CONTRACT,
  { 10: [...TWO_RELEASES, confirmed(10), published(2)] },
  appViews(10, 10),
)

const DOMAIN = { chainId: 1, avs: OWNER, operatorSetId: 0, epochLog: CONTRACT }
const SOURCE = { epochLog: CONTRACT, set: epochSetId(DOMAIN) }
const complaint = (previousBlock: bigint): ChainLog =>
  logOf({
    topics: [COMPLAINT_POSTED_TOPIC, SOURCE.set, word(1)],
    data: encodeAbiParameters(parseAbiParameters('address, uint64, bytes'), [
      OWNER,
      previousBlock,
      '0x',
    ]),
  })
const OVERFLOW = parseAbiParameters('bool, uint64, bytes32, bytes32, address, bytes')
const overflow = (page: number): ChainLog =>
  logOf({
    topics: [OVERFLOW_POSTED_TOPIC, SOURCE.set, word(page)],
    data: encodeAbiParameters(OVERFLOW, [false, 1n, word(0), word(0), OWNER, '0x']),
  })
const EPOCH_LOG = deploy(
  CONTRACT,
  {
    10: [complaint(0n), complaint(OVERFLOW_MARKER), overflow(1), overflow(2)],
    1005: [complaint(10n)],
  },
  { heads: () => [10n, 1005n, 4n] },
)

/** The first peer offers the older release as the current one. */
const PEERS = ['older', 'current']
const peerRequests = vi.spyOn(http, 'requestBytes').mockImplementation(async ({ url }) => ({
  status: 200,
  body: hexToBytes(published(PEERS.findIndex((peer) => url.startsWith(peer))).data),
}))
afterAll(() => peerRequests.mockRestore())

type Context = ReleaseContext & { contract: Contract }
const placeOf = (block: number | bigint) => ({ app: APP, blockHash: blockAt(block).hash }) as const

async function startKeeper(
  { reader, contracts }: Context,
  peers: string[] = [],
): Promise<ReleaseKeeper> {
  const store = await openReleaseStore(openMemoryStore(createMemoryMedium()))
  const log = { warn: () => undefined }
  return createReleaseKeeper({
    ...contracts,
    reader,
    store,
    log,
    peers: async () => peers,
    isAllowed: () => true,
  })
}

/** The reader of an operator that has stored all events. */
async function withStore(context: Context): Promise<Context> {
  const { store, withStored } = await startKeeper(context)
  const isStored = (log: ChainLog) => context.contract !== V2 || log.topics === UPGRADED.topics
  const events = context.contract.events.filter(isStored)
  for (const block of new Set(events.map((log) => log.blockNumber)))
    await store.save(
      placeOf(block),
      events.filter((log) => log.blockNumber === block),
    )
  return { ...context, reader: withStored }
}

const grant = async ({ reader, contracts }: Context): Promise<bigint> =>
  (await readAppDecision(reader, contracts, APP)).release.rmsReleaseId
const grantStored = async (context: Context): Promise<bigint> => grant(await withStore(context))

async function copy(context: Context, block: number): Promise<string[] | undefined> {
  const { keep, store } = await startKeeper(context)
  await keep(placeOf(block), { urls: PEERS })
  return (await store.load(placeOf(block)))?.map(({ data }) => data)
}

/** @returns The releases that had the key, unless the history admits a gap. */
async function listHolders(context: Context): Promise<bigint[] | 'gaps'> {
  const { releases, completeness } = await readAppHistory(context)
  if (completeness === 'gaps' || releases.some(({ release }) => release === 'missing'))
    return 'gaps'
  return releases.filter(({ wasCurrent }) => wasCurrent).map(({ id }) => id)
}

function asPruned(error: unknown): 'pruned' {
  if (!mayLackHistory(error)) throw error
  return 'pruned'
}

type Row = {
  name: string
  contract: Contract
  read(context: Context): Promise<unknown>
  right: unknown
  /** What the reader may return instead, unless two providers are archive nodes. */
  withoutArchives?: unknown
}
/** An EigenxError, or no result. */
const REFUSED = 'refused'

const REGISTRIES = Object.entries({ AppController: CONTROLLER, 'version 1': V1, 'version 2': V2 })
const ROWS: Row[] = [
  ...REGISTRIES.flatMap(([registry, contract]): Row[] => [
    { name: `a stored release of ${registry}`, contract, read: grantStored, right: 1n },
    {
      name: `a stored previous release of ${registry}`,
      contract,
      read: async (context) => (await readReleaseOf(await withStore(context), 10n))?.rmsReleaseId,
      right: 0n,
    },
    {
      name: `the history of ${registry}`,
      contract,
      read: listHolders,
      right: [0n, 1n],
      withoutArchives: 'gaps',
    },
    {
      name: `a command’s view of ${registry}`,
      contract,
      read: async ({ reader, contracts }) => {
        const { current, unavailable } = await readAppReleases(reader, contracts, APP)
        return unavailable ? 'unavailable' : current?.rmsReleaseId
      },
      right: 1n,
      withoutArchives: 'unavailable',
    },
  ]),
  {
    name: 'a release that only peers have',
    contract: V2,
    read: async (context) =>
      grant({ ...context, reader: (await startKeeper(context, PEERS)).withStored }),
    right: 1n,
  },
  {
    name: 'a joining operator’s copy',
    contract: V2,
    read: (context) => copy(context, 20),
    right: [published(1).data],
  },
  {
    name: 'a copy that no hash verifies',
    contract: V1,
    read: (context) => copy(context, 10),
    right: [CREATED.data, published(0).data],
    withoutArchives: REFUSED,
  },
  {
    name: 'a new release, for a watcher that is behind',
    contract: deploy(V2.address, { 990: [published(0)], 1900: [published(1)] }, {}),
    read: async (context) => {
      const keeper = await startKeeper(context)
      await watchReleases(keeper)(1990n)
      return (await keeper.store.load(placeOf(1900)))?.[0]?.data
    },
    right: published(1).data,
  },
  {
    name: 'two releases in a block, the second pending',
    contract: deploy(CONTRACT, { 10: TWO_RELEASES }, appViews(10, 10)),
    read: grantStored,
    right: 0n,
  },
  {
    name: 'two releases in a block, the second confirmed long ago',
    contract: deploy(CONTRACT, { 10: TWO_RELEASES, 30: [confirmed(10)] }, appViews(10)),
    read: grantStored,
    right: 1n,
    withoutArchives: REFUSED,
  },
  {
    name: 'two releases in a block, the second replaced by a pending one',
    contract: deploy(CONTRACT, { 10: TWO_RELEASES, 30: [published(2)] }, appViews(10, 30)),
    read: grantStored,
    right: 0n,
    withoutArchives: REFUSED,
  },
  {
    name: 'three releases in a block, the last confirmed recently',
    contract: deploy(
      CONTRACT,
      { 10: [...CONFIRMED_AT_ONCE.events], 3000: [confirmed(10)] },
      appViews(10),
    ),
    read: grantStored,
    right: 2n,
  },
  {
    name: 'three stored releases in a block',
    contract: CONFIRMED_AT_ONCE,
    read: grantStored,
    right: 1n,
  },
  {
    name: 'three releases in a block',
    contract: CONFIRMED_AT_ONCE,
    read: grant,
    right: 1n,
    withoutArchives: REFUSED,
  },
  {
    name: 'a previous release among three in a block',
    contract: CONFIRMED_AT_ONCE,
    read: async (context) => (await readReleaseOf(context, 10n))?.rmsReleaseId,
    right: 1n,
    withoutArchives: REFUSED,
  },
  {
    name: 'an account’s apps',
    contract: V2,
    read: async ({ reader }) => (await findAppsOf(reader, V2.address, OWNER, HEAD)).apps,
    right: [APP],
    withoutArchives: [],
  },
  {
    name: 'the EpochLog, backwards',
    contract: EPOCH_LOG,
    read: ({ reader }) =>
      readLogEntries(reader, SOURCE, 0n).then((log) => log.complaints.length, asPruned),
    right: 4,
    withoutArchives: 'pruned',
  },
  {
    name: 'the EpochLog, forwards',
    contract: EPOCH_LOG,
    read: ({ reader }) => countPosts(reader).catch(asPruned),
    right: 4,
    withoutArchives: 'pruned',
  },
  {
    name: 'the probe of kms doctor',
    contract: EPOCH_LOG,
    read: ({ reader }) => createHistoryProbe(reader, Object({ avs: OWNER }), DOMAIN)(),
    right: 'complete',
    withoutArchives: { lacks: 'events', block: 10n },
  },
  {
    name: 'a header by number',
    contract: V2,
    read: ({ reader }) => reader.blockByNumber(10n),
    right: blockAt(10),
  },
  {
    name: 'a header by hash',
    contract: V2,
    read: ({ reader }) => reader.blockByHash(blockAt(10).hash),
    right: blockAt(10),
  },
]

async function countPosts(reader: ChainReader): Promise<number> {
  const access = { reader, source: SOURCE, span: createSpan() }
  let [count, cursor] = [0, { next: 10n, lastPost: 0n }]
  while (cursor.next <= 1005n) {
    const page = await readPageAfter(access, cursor, 1005n)
    count += page.posts.length
    cursor = page.cursor
  }
  return count
}

/** Also asserts that no alarm names an honest provider. */
async function readThrough(
  { contract, read }: Pick<Row, 'contract' | 'read'>,
  mix: Mix,
): Promise<unknown> {
  const { reader, accused } = await connect(contract, mix)
  const contracts = { appController: contract.address }
  const context: Context = { reader, contract, contracts, app: APP, block: HEAD, latest: HEAD }
  const result = await read(context).catch(refusalAsNothing())
  expect(
    accused.filter((kind) => kind !== 'lying'),
    mix.join(),
  ).toEqual([])
  return result ?? REFUSED
}

test.each(ROWS)('every mix of providers: $name', async (row) => {
  const { right, withoutArchives = right } = row
  for (const mix of MIXES) {
    const result = await readThrough(row, mix)
    const allowed = [right]
    if (countOf(mix, 'archive') < 2) allowed.push(withoutArchives)
    if (countOf(mix, 'down', 'lying') >= 2) allowed.push(REFUSED)
    expect(allowed, mix.join()).toContainEqual(result)
  }
})

test.each(ROWS)('a Byzantine provider that joins an empty list: $name', async (row) => {
  const { right, withoutArchives = right } = row
  // The first run hides nothing, and counts the requests.
  for (let hidden = -1, total = 0; hidden < total; hidden++) {
    let requests = 0
    const hides = (): boolean => requests++ === hidden
    const result = await readThrough(row, ['archive', 'empty list', { hides }])
    expect([right, withoutArchives, REFUSED], `request ${hidden}`).toContainEqual(result)
    if (hidden < 0) total = requests
  }
})

test('a confirmation that is hidden from every search does not select the older release', async () => {
  const contract = deploy(CONTRACT, { 10: TWO_RELEASES, 30: [confirmed(10)] }, appViews(10))
  const hides = ([first]: readonly ChainLog[]): boolean => first?.blockNumber === 30n
  const mix: Mix = ['archive', 'empty list', { hides }]
  expect(await readThrough({ contract, read: grantStored }, mix)).toBe(REFUSED)
})

const ALL_POSTS = { address: CONTRACT, topics: [], in: { fromBlock: 0n, toBlock: HEAD.number } }

test('in any order of responses, the alarm names exactly an outvoted provider that lies', async () => {
  for (const mix of ORDERED_MIXES) {
    const { reader, accused } = await connect(EPOCH_LOG, mix)
    const agreed = await reader.logs(ALL_POSTS).catch(refusalAsNothing())
    expect(accused, mix.join()).toEqual(agreed && mix.includes('lying') ? ['lying'] : [])
  }
})

test.each([
  ['empty list', 'keep old events'],
  ['lying', 'replace it'],
] as const)(
  'without a quorum, the hint for an archive beside "%s" says "%s"',
  async (kind, advice) => {
    const { reader } = await connect(EPOCH_LOG, ['archive', kind, 'down'])
    const hint = expect.stringContaining(advice)
    await expect(reader.logs(ALL_POSTS)).rejects.toMatchObject({ code: 'CHAIN_DISAGREES', hint })
  },
)

test.each([
  ['the oldest block', 2, 4, HEAD.number, true],
  ['a block of the last day', 2, 4, 7000n, false],
  ['a part of a block', 1, 4, HEAD.number, false],
  ['the newest block', 0, 3, HEAD.number, false],
])('only pruning excuses a provider that omits events: %s', (_, start, end, final, isExcused) => {
  expect(differsByPruning(V1.events.slice(start, end), V1.events, final)).toBe(isExcused)
})
