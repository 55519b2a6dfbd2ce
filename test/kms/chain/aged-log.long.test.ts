import { describe, expect, it, onTestFinished } from 'vitest'
import type { LogProgress } from '../../../sdk/chain/follow-log.ts'
import { readHeldKey } from '../../../sdk/chain/held-key.ts'
import { createLogStream } from '../../../sdk/chain/log-stream.ts'
import { RATE_LIMITED } from '../../../sdk/chain/provider.ts'
import { unavailable } from '../../../sdk/chain/quorum.ts'
import type { ChainReader } from '../../../sdk/chain/reader.ts'
import { epochSetId } from '../../../sdk/protocol/digest.ts'
import { lastWinner } from '../../../sdk/protocol/log.ts'
import { encodeCertifiedBody } from '../../../sdk/protocol/output.ts'
import { NO_OUTPUT } from '../../../sdk/protocol/terms.ts'
import { AGED_CONTRACTS, type AgedChain, startAgedChain } from '../../kit/aged-chain.ts'
import {
  type Follower,
  followAsClient,
  openFollower,
  POLL_MS,
  readerOf,
} from '../../kit/aged-follower.ts'
import {
  AGED_DOMAIN,
  blockAt,
  blockOfEpoch,
  createAgedLog,
  EPOCHS_A_YEAR,
  epochAt,
} from '../../kit/aged-log.ts'

const FIVE_YEARS = 5 * EPOCHS_A_YEAR
const log = createAgedLog()
const strangers = createAgedLog({ signers: 2, secret: 99n })

async function chainAt(
  epoch: number,
  settings: Partial<AgedChain> = {},
  blocks = 170,
): Promise<AgedChain> {
  const chain = await startAgedChain(log, blockOfEpoch(epoch) + blocks)
  onTestFinished(chain.stop)
  return Object.assign(chain, settings)
}

const settled = ({ node }: Follower): string | undefined => node.keyRing().outputs.at(-1)?.hash

async function expectBothToReach(chain: AgedChain, epoch: number): Promise<void> {
  const follower = await openFollower(chain)
  await follower.node.tick()
  expect(settled(follower)).toBe(log.winner(epoch).hash)
  expect(lastWinner((await followAsClient(chain)).log)?.hash).toBe(log.winner(epoch).hash)
}

describe('an operator without an archive node', () => {
  it.each([5, 60, 100, 170])(
    'joins a five-year-old set %i blocks after an entry',
    async (blocks) => {
      const chain = await chainAt(FIVE_YEARS, { isArchive: false }, blocks)
      const { node } = await openFollower(chain)
      await node.tick()
      expect(node.status().latest?.epoch).toBe(FIVE_YEARS)
      expect(chain.calls).toBeLessThan(40)
    },
  )

  it.each([1, 14_000])('catches up after missing %i epochs', async (missed) => {
    const chain = await chainAt(10, { isArchive: false })
    const follower = await openFollower(chain)
    await follower.node.tick()
    chain.now += missed * 2_220_000
    await follower.node.tick().catch(() => follower.node.tick())
    expect(settled(follower)).toBe(log.winner(10 + missed).hash)
    expect(chain.calls).toBeLessThan(80)
  })

  it.each([0, 1])(
    'skips an entry that names a pruned block, signed by %i members',
    async (genuine) => {
      const chain = await chainAt(10, { isArchive: false })
      const follower = await openFollower(chain)
      await follower.node.tick()
      const { output, hash, certificate } = log.winner(11, {
        configBlock: blockAt(blockOfEpoch(10)),
      })
      const signatures = [
        ...certificate.signatures.slice(0, genuine),
        ...log.winner(10).certificate.signatures.slice(genuine),
      ]
      const body = encodeCertifiedBody({ output, certificate: { signatures } })
      chain.junk.push({ block: chain.latest() + 1, epoch: 11, hash, body })
      chain.endorsing = undefined
      for (const blocks of [20, 165]) {
        chain.now += blocks * 12_000
        await follower.node.tick()
      }
      expect(settled(follower)).toBe(log.winner(11).hash)
    },
  )

  const strangersOrigin = (block: number) => ({
    ...strangers.winner(0, { configBlock: blockAt(block - 500) }),
    epoch: 0,
    block,
  })

  it.each([100, 5000])(
    'gets its key although a non-member posted an origin %i blocks before the DKG',
    async (ago) => {
      const junk = [strangersOrigin(blockOfEpoch(0) - ago)]
      const chain = await chainAt(0, { isArchive: false, endorsing: undefined, junk }, -10)
      const founder = await openFollower(chain)
      for (let step = 0; step < 18; step++) {
        await founder.node.tick()
        chain.now += 120_000
      }
      expect(settled(founder)).toBe(log.winner(0).hash)
    },
  )

  it('joins with its pinned key although a non-member’s origin came first', async () => {
    const chain = await chainAt(10, {
      isArchive: false,
      junk: [strangersOrigin(blockOfEpoch(0) - 1)],
    })
    const follower = await openFollower(chain, log.mpk)
    await follower.node.tick()
    expect(settled(follower)).toBe(log.winner(10).hash)
  })

  it('does not skip the origin of a key that today’s operators have reshared', async () => {
    const successors = createAgedLog({ signers: 3 })
    const reshare = { ...successors.winner(9), epoch: 9, block: blockOfEpoch(9) + 1 }
    const settings = { isArchive: false, endorsing: undefined, registeredAt: () => successors }
    const follower = await openFollower(await chainAt(10, { ...settings, junk: [reshare] }))
    await expect(follower.node.tick()).rejects.toThrow('cannot be read')
  })

  it('joins, and returns from a short outage, although the events are pruned', async () => {
    const chain = await chainAt(10, { isArchive: false })
    chain.oldestEvent = chain.final()
    const follower = await openFollower(chain)
    await follower.node.tick()
    expect(settled(follower)).toBe(log.winner(10).hash)
    chain.now += 2_220_000
    chain.oldestEvent = chain.final()
    await expect(follower.node.tick()).rejects.toThrow('gaps')
    await follower.node.tick()
    expect(settled(follower)).toBe(log.winner(11).hash)
  })

  it('does not skip a genuine entry whose block is pruned', async () => {
    const chain = await chainAt(10, { isArchive: false })
    const follower = await openFollower(chain)
    await follower.node.tick()
    chain.endorsing = undefined
    chain.now += 2_220_000
    await expect(follower.node.tick()).rejects.toThrow('cannot be read')
    chain.isArchive = true
    await follower.node.tick()
    expect(settled(follower)).toBe(log.winner(11).hash)
  })
})

describe('a checkpoint of another key', () => {
  const takeover = {
    endorsing: strangers,
    registeredAt: (block: number) => (block > blockOfEpoch(10) ? strangers : log),
  }
  const planted = [{ ...strangers.winner(0), epoch: 0, block: blockOfEpoch(0) - 1 }]

  it('is ignored after the registrar has replaced every operator', async () => {
    await expectBothToReach(await chainAt(10, takeover), 10)
  })

  it('is ignored when its origin was planted before the real one', async () => {
    await expectBothToReach(await chainAt(10, { ...takeover, junk: planted }), 10)
  })

  it('is ignored without an archive node when its origin came second', async () => {
    const junk = [{ ...strangers.winner(0), epoch: 0, block: blockOfEpoch(0) + 1 }]
    const follower = await openFollower(await chainAt(10, { ...takeover, junk, isArchive: false }))
    await expect(follower.node.tick()).rejects.toThrow('cannot be read')
    expect(settled(follower)).toBeUndefined()
  })

  it('is ignored without an archive node when only a third of the registry signed it', async () => {
    const registry = { ...log, members: [...createAgedLog({ n: 5 }).members, ...strangers.members] }
    const settings = { ...takeover, junk: planted, isArchive: false, registeredAt: () => registry }
    const follower = await openFollower(await chainAt(10, settings))
    await expect(follower.node.tick()).rejects.toThrow('cannot be read')
    expect(settled(follower)).toBeUndefined()
  })

  it('is ignored without old events by an operator that knows the key, or if few signed it', async () => {
    const registry = { ...log, members: [...createAgedLog({ n: 5 }).members, ...strangers.members] }
    for (const [settings, key] of [
      [takeover, log.mpk],
      [{ ...takeover, registeredAt: () => registry }, undefined],
    ] as const) {
      const chain = await chainAt(10, { ...settings, isArchive: false })
      chain.oldestEvent = chain.final()
      const follower = await openFollower(chain, key)
      // It asks for a checkpoint at up to three polls before it tries to replay.
      for (let poll = 0; poll < 3; poll++) await follower.node.tick().catch(() => undefined)
      await expect(follower.node.tick()).rejects.toThrow('gaps')
      expect(follower.node.status().latest).toBeUndefined()
    }
  })

  it('is not accepted by a command, unlike one with the first origin’s key or the pinned key', async () => {
    const basisOn = async (settings: Partial<AgedChain>, pin?: Uint8Array) => {
      const chain = await chainAt(10, { ...settings, isArchive: false })
      return (await readHeldKey(readerOf(chain), { ...AGED_CONTRACTS, ...AGED_DOMAIN }, pin))?.basis
    }
    expect(await basisOn(takeover)).toBe('none')
    expect(await basisOn(takeover, log.mpk)).toBe('none')
    expect(await basisOn({})).toBe('origin')
    expect(await basisOn({}, log.mpk)).toBe('expected')
    expect(await basisOn({ endorsing: undefined }, log.mpk)).toBeUndefined()
  })

  it('is ignored by a command despite a planted origin, if only a third of the registry signed it', async () => {
    const registry = { ...log, members: [...createAgedLog({ n: 5 }).members, ...strangers.members] }
    const settings = { ...takeover, junk: planted, isArchive: false, registeredAt: () => registry }
    const reader = readerOf(await chainAt(10, settings))
    expect(await readHeldKey(reader, { ...AGED_CONTRACTS, ...AGED_DOMAIN })).toBeUndefined()
  })

  it('never reaches a client that cannot verify the origin', async () => {
    const chain = await chainAt(10, { ...takeover, junk: planted, isArchive: false })
    await expect(followAsClient(chain)).rejects.toThrow('cannot be read')
  })
})

it('an operator requests a checkpoint again instead of replaying when the first responses are unusable', async () => {
  const chain = await chainAt(200, { endorsing: createAgedLog({ secret: 99n }) })
  const follower = await openFollower(chain)
  await follower.node.tick()
  chain.endorsing = log
  await follower.node.tick()
  expect(settled(follower)).toBe(log.winner(200).hash)
  expect(chain.calls).toBeLessThan(40)
})

it('unusable checkpoint responses delay a replay by at most three polls', async () => {
  const follower = await openFollower(
    await chainAt(25, { endorsing: createAgedLog({ secret: 99n }) }),
  )
  for (let poll = 0; poll < 4; poll++) await follower.node.tick()
  expect(settled(follower)).toBe(log.winner(25).hash)
})

it('an unpinned client reads a five-year-old log in a few calls, and then only what is new', async () => {
  const chain = await chainAt(FIVE_YEARS)
  const memory: LogProgress = {}
  expect((await followAsClient(chain, memory)).log).toEqual(log.stateAt(chain.final()))
  expect(chain.calls).toBeLessThan(25)
  chain.endorsing = undefined
  chain.now += 2_220_000
  const results = await Promise.all([1, 2].map(() => followAsClient(chain, memory)))
  for (const result of results) expect(lastWinner(result.log)).toEqual(log.winner(FIVE_YEARS + 1))
})

it('more than 64 MiB of junk stops neither a client nor an operator that replays', async () => {
  const body = new Uint8Array(65_536)
  const junk = Array.from({ length: 1025 }, (_, i) => ({
    block: blockOfEpoch(1) + 1 + (i >> 5),
    epoch: 2,
    hash: NO_OUTPUT,
    body,
  }))
  await expectBothToReach(await chainAt(2, { junk, endorsing: undefined }), 2)
}, 240_000)

it('an operator replays a long log over several polls', async () => {
  const follower = await openFollower(await chainAt(390, { endorsing: undefined }))
  await expect(follower.node.tick()).rejects.toThrow('Catching up')
  await expect(follower.node.tick()).rejects.toThrow('Catching up')
  await follower.node.tick()
  expect(settled(follower)).toBe(log.winner(390).hash)
}, 240_000)

it('a stream delivers every entry once and in order, although every fifth request fails', async () => {
  const direct = readerOf(await chainAt(40))
  let requests = 0
  const flaky =
    <A, R>(ask: (argument: A) => Promise<R>) =>
    async (argument: A): Promise<R> => {
      if (++requests % 5 === 0) throw unavailable('a test', 1, 0, [RATE_LIMITED])
      return ask(argument)
    }
  const reader: ChainReader = {
    ...direct,
    logs: flaky(direct.logs),
    blockByHash: flaky(direct.blockByHash),
  }
  const source = { ...AGED_DOMAIN, set: epochSetId(AGED_DOMAIN) }
  const stream = createLogStream(source, { pages: 2, posts: 8, bytes: 10_000 })
  const epochs: number[] = []
  let from = 0n
  for (let step = 0; step < 60; step++) {
    const slice = await stream.read(reader, from).catch(() => undefined)
    if (slice === undefined) continue
    expect(slice.entries.length).toBeLessThanOrEqual(12)
    epochs.push(...slice.entries.map(({ epoch }) => epoch))
    if (slice.partial === undefined) break
    if (slice.partial.through !== undefined) from = slice.partial.through.number + 1n
  }
  expect(epochs).toEqual(Array.from({ length: 41 }, (_, epoch) => epoch))
})

it('an idle operator sees finality at the next poll and a post within a block, on 14,000 calls a day', async () => {
  const chain = await chainAt(10, { isArchive: false })
  const { node, membership } = await openFollower(chain)
  const polls = 370
  for (let poll = -64; poll < polls; poll++) {
    if (poll === 0) chain.calls = 0
    await node.tick()
    expect(node.status().latest?.epoch).toBeGreaterThanOrEqual(epochAt(chain.latest() - 1))
    expect((await membership.current()).block).toEqual(blockAt(chain.final()))
    chain.now += POLL_MS
  }
  expect((chain.calls * 86_400_000) / (polls * POLL_MS)).toBeLessThan(14_000)
})
