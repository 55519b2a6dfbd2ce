/** What operators signed about their audit logs, as the others keep it. */
import { expect, it } from 'vitest'
import {
  auditHeadsList,
  MIN_RETENTION_SECONDS,
  olderAuditHeadsList,
} from '../../../kms/epoch/receive/audit-heads.ts'
import { MAX_LISTED } from '../../../kms/store/store.ts'
import {
  type AuditHead,
  auditHeadStatement,
  encodeAuditHead,
  parseAuditHead,
} from '../../../sdk/protocol/audit.ts'
import { openMemoryStore } from '../../kit/memory-store.ts'
import { bootAll, createWorld, DOMAIN, nodeAt, runUntil } from './kit.ts'
import { openMembers } from './members.ts'
import { clockOf } from './world.ts'

it('an audit head is stored once, only if its operator signed it, and at most one a minute', async () => {
  const world = createWorld({ seed: 5, n: 4 })
  await bootAll(world)
  await runUntil(world, () => false, 2)
  const [keeper, said, other] = [nodeAt(world, 0), nodeAt(world, 1), nodeAt(world, 2)]
  const now = Math.floor(clockOf(world, keeper) / 1000)
  const operator = said.identity.info.address
  const show = async (changes: Partial<AuditHead> = {}, signer = said, cut = 0) => {
    const hash = `0x${'0a'.repeat(32)}` as const
    const head = { operator, records: 7, hash, receiptKey: hash, signedAt: now, ...changes }
    const signature = await signer.identity.signer.sign(auditHeadStatement(DOMAIN, head))
    const bytes = encodeAuditHead({ ...head, signature })
    return keeper.node?.handler.receive(bytes.subarray(0, bytes.length - cut))
  }
  const kept = () => openMemoryStore(keeper.medium).listed(auditHeadsList(operator))

  expect(await show({}, other)).toBe('refused')
  expect(await show({ operator: `0x${'0b'.repeat(20)}` })).toBe('refused')
  expect(await show({}, said, 1)).toBe('refused')
  expect(await show({ signedAt: now + 7200 })).toBe('later')
  expect(await show({ records: 0 })).toBe('accepted')
  expect(await kept()).toHaveLength(0)

  expect(await show()).toBe('accepted')
  // Anybody may repeat it, and its operator may sign as much as it likes.
  expect(await show()).toBe('accepted')
  expect(await show({ signedAt: now - 100, records: 3 })).toBe('accepted')
  expect(await show({ signedAt: now + 59, records: 8 })).toBe('later')
  expect(await kept()).toHaveLength(1)
  expect(await show({ signedAt: now + 60, records: 8 })).toBe('accepted')
  expect(await kept()).toHaveLength(2)
  // The newest one counts, and clocks may differ by an hour.
  expect(await show({ signedAt: now + 119, records: 9 })).toBe('later')
  expect(await show({ signedAt: now + 3601, records: 9 })).toBe('later')
  expect(await show({ signedAt: now + 3600, records: 9 })).toBe('accepted')
  expect(await kept()).toHaveLength(3)
})

it('a flood of new audit heads evicts no recent head, and an old one only into the older list', async () => {
  const world = createWorld({ seed: 5, n: 4 })
  await bootAll(world)
  await runUntil(world, () => false, 2)
  const [keeper, sender] = [nodeAt(world, 0), nodeAt(world, 1)]
  const now = Math.floor(clockOf(world, keeper) / 1000)
  const operator = sender.identity.info.address
  const hash = `0x${'0a'.repeat(32)}` as const
  const signed = async (signedAt: number) => {
    const head = { operator, records: 7, hash, receiptKey: hash, signedAt }
    const signature = await sender.identity.signer.sign(auditHeadStatement(DOMAIN, head))
    return encodeAuditHead({ ...head, signature })
  }
  const store = openMemoryStore(keeper.medium)
  const datesIn = async (list: string) =>
    (await store.listed(list)).map((bytes) => parseAuditHead(bytes).signedAt)
  const old = now - MIN_RETENTION_SECONDS - 7200
  const recent = now - 16 * 3600
  const dates = [old, old + 60, old + 3600]
  const filler = await signed(recent)
  const heads = [...(await Promise.all(dates.map(signed))), ...Array(MAX_LISTED - 3).fill(filler)]
  const list = auditHeadsList(operator)
  await store.commit(heads.map((bytes) => ({ type: 'append', list, bytes })))

  const flood = await Promise.all([1, 2, 3, 4, 5].map((hours) => signed(recent + 3600 * hours)))
  const results = await Promise.all(flood.map((bytes) => keeper.node?.handler.receive(bytes)))
  expect(results).toEqual(['accepted', 'accepted', 'accepted', 'later', 'later'])
  expect((await datesIn(list))[0]).toBe(recent)
  expect(await datesIn(olderAuditHeadsList(operator))).toEqual([old, old + 3600])
})

it('audit heads get "later" until the operator set is known', async () => {
  const { world, members } = await openMembers()
  const [keeper, said] = members
  const hash = `0x${'0a'.repeat(32)}` as const
  const signedAt = Math.floor(world.clock / 1000)
  const head = { operator: said.address, records: 7, hash, receiptKey: hash, signedAt }
  const signature = await said.sim.identity.signer.sign(auditHeadStatement(DOMAIN, head))
  const bytes = encodeAuditHead({ ...head, signature })
  expect(await keeper.hear(bytes)).toBe('later')
  await keeper.look()
  expect(await keeper.hear(bytes)).toBe('accepted')
})
