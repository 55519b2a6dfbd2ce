import { describe, expect, it } from 'vitest'
import { type AuditedDecision, compactDecision } from '../../../kms/audit/audit-log.ts'
import { coverageMark, recordedSince, servingSince } from '../../../kms/audit/coverage.ts'
import { createRefusals } from '../../../kms/audit/refusals.ts'
import { MAX_LISTED, type Write } from '../../../kms/store/store.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import { A, NON_MEMBER, winnerOf } from '../epoch/rules/kit.ts'
import { APP } from '../kit.ts'
import { OPERATOR, openBook, sign } from './kit.ts'

const GRANT: AuditedDecision = {
  ...{ requestId: '1', caller: '127.0.0.1', route: 'secrets', app: APP, method: 'eigenx-snp' },
  ...{ verdict: 'granted', status: 200, marks: [], checks: [], findings: [], durationMs: 3 },
}
const REFUSAL: AuditedDecision = { ...GRANT, verdict: 'refused', code: 'EVIDENCE_INVALID' }
const appAt = (i: number) => `0x${i.toString(16).padStart(40, '0')}`
const iso = (ms: number) => new Date(ms).toISOString()

describe('completeness of the grant history', () => {
  it('the history is complete since the store was created, across restarts', async () => {
    const medium = createMemoryMedium()
    await (await openBook({ medium, clock: () => 1000 })).close()
    const [kept, restored] = await Promise.all([
      openBook({ medium, clock: () => 9000 }),
      openBook({ clock: () => 9000 }),
    ])
    expect((await kept.historyOf(APP)).completeSince).toBe(iso(1000))
    expect((await restored.historyOf(APP)).completeSince).toBe(iso(9000))
  })

  it('a grant without a receipt resets completeSince, which survives a restart', async () => {
    const medium = createMemoryMedium()
    let now = 1000
    const signer = { operator: OPERATOR, sign: () => Promise.reject(new Error('down')) }
    const book = await openBook({ medium, signer, clock: () => now })
    now = 5000
    expect(book.write(GRANT)).toBeUndefined()
    expect((await book.historyOf(APP)).completeSince).toBe(iso(5000))
    await book.close()
    const again = await openBook({ medium, signer: { ...signer, sign }, clock: () => 9000 })
    expect((await again.historyOf(APP)).completeSince).toBe(iso(5000))
  })

  it.each(['crashed', 'stopped during an outage'])(
    'the history is complete only since the restart if the operator %s',
    async (end) => {
      const medium = createMemoryMedium()
      let isDown = false
      const store = openMemoryStore(medium, () => {
        if (isDown) throw new Error('down')
      })
      const before = await openBook({ store, clock: () => 1000 })
      isDown = true
      expect(before.write(GRANT)).toBeDefined()
      if (end !== 'crashed') await before.close()
      const after = await openBook({ medium, clock: () => 5000 })
      expect(await after.historyOf(APP)).toMatchObject({ receipts: [], completeSince: iso(5000) })
      await after.close()
      const later = await openBook({ medium, clock: () => 9000 })
      expect((await later.historyOf(APP)).completeSince).toBe(iso(5000))
    },
  )

  describe('with replicas', () => {
    const MINUTE = 60_000
    async function startReplicas() {
      const medium = createMemoryMedium()
      const world = { now: 0, isDown: false }
      const open = (replica: string) => {
        const store = openMemoryStore(medium, () => {
          if (world.isDown) throw new Error('down')
        })
        return openBook({ store, replica, clock: () => world.now })
      }
      const [a, b] = [await open('a'), await open('b')]
      const run = async (minutes: number, ...running: (typeof a)[]) => {
        for (let minute = 0; minute < minutes; minute++) {
          world.now += MINUTE
          for (const replica of running) await replica.publishHead()
        }
        return Date.parse((await a.historyOf(APP)).completeSince) / MINUTE
      }
      return { world, a, b, run }
    }

    it('completeSince stops advancing once a silent replica is presumed dead', async () => {
      const { a, b, run } = await startReplicas()
      expect([await run(10, a, b), await run(4, a), await run(10, a)]).toEqual([0, 14, 14])
    })

    it('the history is incomplete while a replica is silent, but not once it returns or stops cleanly', async () => {
      const { world, a, b, run } = await startReplicas()
      world.isDown = true
      await run(10, a, b)
      world.isDown = false
      expect([await run(1, a), await run(1, a, b)]).toEqual([11, 0])
      await b.close()
      expect(await run(10, a)).toBe(0)
    })
  })

  it('the history starts at the oldest receipt if older ones were dropped, or if it predates an upgrade', () => {
    const started = (at: number) => [
      (coverageMark('start', at) as Write & { bytes: Uint8Array }).bytes,
    ]
    const receipt = JSON.stringify({ record: JSON.stringify({ time: iso(5000) }) })
    const receipts = (count: number) => Array(count).fill(receipt)
    expect(recordedSince(started(1000), receipts(MAX_LISTED - 1), 9000)).toBe(1000)
    expect(recordedSince(started(1000), receipts(MAX_LISTED), 9000)).toBe(5000)
    expect(recordedSince(started(8000), receipts(1), 9000)).toBe(5000)
  })

  it('the history is complete only since the operator has held a share, however old its store is', async () => {
    const winner = winnerOf(1)
    const { activateAt, configBlock } = winner.output
    const output = { ...winner.output, configBlock: { ...configBlock, timestamp: activateAt - 30 } }
    const ringWith = (admitted: number) => ({
      outputs: [{ ...winner, output, tenures: new Map([[A, admitted]]) }],
      ...{ shares: new Map(), retainedSince: 0 },
    })
    expect(servingSince(ringWith(0), A, 900_000)).toBe(0)
    expect(servingSince(ringWith(100), A, 900_000)).toBe(130_000)
    expect(servingSince(ringWith(0), NON_MEMBER, 900_000)).toBe(900_000)
    const book = await openBook({ clock: () => 1000, servingSince: () => 7000 })
    expect((await book.historyOf(APP)).completeSince).toBe(iso(7000))
  })
})

describe('refusals', () => {
  it('are counted by code, and never reach the store', async () => {
    const store = openMemoryStore(createMemoryMedium())
    const lists: string[] = []
    const commit: typeof store.commit = (writes) => {
      lists.push(...writes.flatMap((write) => (write.type === 'append' ? write.list : [])))
      return store.commit(writes)
    }
    const book = await openBook({ store: { ...store, commit } })
    book.write(GRANT)
    for (const app of [APP, APP, appAt(1)]) book.write({ ...REFUSAL, app })
    book.write({ ...REFUSAL, code: 'APP_NOT_RUNNING', reason: 'r'.repeat(9999) })
    expect((await book.historyOf(APP)).refusals).toMatchObject([
      { code: 'APP_NOT_RUNNING', count: 1, reason: 'r'.repeat(256) },
      { code: 'EVIDENCE_INVALID', count: 2 },
    ])
    expect(lists).toEqual(['grant-coverage', 'audit-heartbeats', `grants/${APP}`])
  })

  it('of unauthenticated clients are bounded, and do not displace those of attested pods', () => {
    const refusals = createRefusals()
    const add = (change: object) => refusals.add(compactDecision({ ...REFUSAL, ...change }), iso(0))
    add({ machine: 'mine' })
    for (let i = 0; i <= 2048; i++) add({ app: appAt(i) })
    add({})
    expect(refusals.of(appAt(0))).toEqual([])
    expect(refusals.of(APP).map(({ machine }) => machine)).toEqual(['mine', undefined])
  })
})
