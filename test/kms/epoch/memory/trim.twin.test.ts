/** What the caches keep while an epoch is open, and what goes. */
import { expect, it } from 'vitest'
import { contextOf, trimCache } from '../../../../kms/epoch/memory/cache.ts'
import { fetchBlob } from '../../../../kms/epoch/memory/fetch-blobs.ts'
import type { Hash32, OperatorSet } from '../../../../sdk/chain/types.ts'
import { attemptIdOf } from '../../../../sdk/protocol/terms.ts'
import { DOMAIN } from '../kit.ts'
import { attemptOf, openMembers, proceed } from '../members.ts'

const name = (n: number): Hash32 => `0x${n.toString(16).padStart(64, '0')}`

it('the cache retains only what an open attempt or a winner needs', async () => {
  const { world, members } = await openMembers({ reshareSeconds: 2 })
  const [a] = members
  const { cache } = a
  const { state, view, setView: look } = cache.runtime
  const isOpen = () =>
    state().attempts.some(({ dealings }) => dealings.length > 0) && state().log.nextEpoch === 1
  await proceed(world, members, isOpen)
  const attempt = attemptOf(a)
  const [winner] = state().log.winners
  if (winner === undefined) throw new Error('no key')
  const { attemptId } = attempt
  const known = await contextOf(cache, attempt)
  expect(await contextOf(cache, attempt)).toBe(known)
  const clear = [
    cache.acceptedMessages,
    cache.contexts,
    cache.verdicts,
    cache.seenAttempts,
    cache.shares,
    cache.setLookups,
  ]
  for (const map of clear) map.clear()

  cache.acceptedMessages.set(name(1), attemptId).set(name(2), name(9))
  cache.contexts.set(attemptId, known).set(name(9), known)
  cache.shares.set(winner.hash, 1n).set(name(9), 2n)
  const verdict = { attemptId, verdict: { verdict: 'badShare' as const } }
  const dealt = [
    attempt.dealings[0]?.hash ?? '0x',
    winner.output.dealings[0]?.hash ?? '0x',
  ] as const
  for (const hash of [...dealt, name(9)]) cache.verdicts.set(hash, verdict)
  const asked = (age: number) => new Map([[name(age), { at: world.clock - age, notFound: true }]])
  const { attemptMs } = world.options
  cache.setLookups
    .set(name(1), asked(attemptMs - 1))
    .set(name(2), asked(attemptMs))
    .set(name(3), asked(-attemptMs))
  cache.seenAttempts.set(name(0), 0)
  for (let n = 1; n <= 256; n++) cache.seenAttempts.set(name(n), 1)
  // A winner that is not final yet refers to a set, too.
  const pending = {
    ...winner,
    output: { ...winner.output, configBlock: { ...winner.output.configBlock, hash: name(500) } },
  }
  look({ ...view(), pending: { ...view().pending, winners: [pending] } })
  const [set] = cache.sets.values()
  cache.sets.set(name(500), set as OperatorSet)
  for (let n = 1; n <= 20; n++) cache.sets.set(name(n), set as OperatorSet)
  const courts: ReadonlySet<Hash32>[] = []
  cache.complaintVerifier = {
    ...cache.complaintVerifier,
    size: () => 1,
    retain: (ids) => void courts.push(ids),
  }

  trimCache(cache)
  expect([...cache.acceptedMessages.keys()]).toEqual([name(1)])
  expect([...cache.contexts.keys()]).toEqual([attemptId])
  expect([...cache.shares.keys()]).toEqual([winner.hash])
  expect([...cache.verdicts.keys()]).toEqual([...dealt])
  expect([...cache.setLookups.keys()]).toEqual([name(1)])
  expect([cache.seenAttempts.size, cache.seenAttempts.has(name(0))]).toEqual([256, false])
  for (const hash of [name(500), attempt.terms.configBlock.hash, winner.output.configBlock.hash])
    expect(cache.sets.has(hash)).toBe(true)
  expect([...cache.sets.keys()].filter((hash) => hash < name(100))).toHaveLength(16)
  const decided = [winner, pending].map(({ output }) => attemptIdOf(DOMAIN, output))
  expect(courts).toEqual([new Set([attemptId, ...decided])])
  cache.seenAttempts.set(name(300), 1)
  trimCache(cache)
  expect([cache.seenAttempts.size, cache.seenAttempts.has(name(1))]).toEqual([256, false])
  cache.complaintVerifier = { ...cache.complaintVerifier, size: () => 0 }
  trimCache(cache)
  expect(courts).toHaveLength(2)
})

it('a blob comes from the store, else from the first peer that serves bytes with its hash', async () => {
  const { members } = await openMembers()
  const [a, b, c, d] = members
  const bytes = Uint8Array.of(1, 2, 3)
  await c.cache.runtime.deps.store.commit([{ type: 'putBlob', bytes }])
  const [hash = '0x'] = c.sim.medium.blobs.keys()
  b.sim.medium.blobs.set(hash, Uint8Array.of(9))
  const infos = [a, d, b, c].map(({ sim }) => sim.identity.info)
  const gone = { ...infos[0], address: `0x${'ee'.repeat(20)}` } as (typeof infos)[0]
  expect(await fetchBlob(a.cache, hash, [gone as never, ...infos])).toEqual(bytes)
  expect(await fetchBlob(c.cache, hash, [])).toEqual(bytes)
  await expect(fetchBlob(a.cache, hash, infos.slice(0, 3))).rejects.toMatchObject({
    code: 'BODY_UNAVAILABLE',
  })
})
