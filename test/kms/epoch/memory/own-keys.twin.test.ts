/** This operator's encryption keys: when there is a new one, and when an old one can go. */
import { describe, expect, it } from 'vitest'
import {
  type EncryptionKeys,
  encryptionKeyName,
  eraseEncryptionKeys,
  isRotationDue,
  loadEncryptionKeys,
  repairKeyNumbers,
  retiredKeys,
  rotateEncryptionKey,
  waitingSince,
} from '../../../../kms/epoch/memory/own-keys.ts'
import type { NodeState } from '../../../../kms/epoch/rules/state.ts'
import { toHex } from '../../../../sdk/bytes.ts'
import { isEncryptionKeyOf } from '../../../../sdk/protocol/terms.ts'
import type { Output } from '../../../../sdk/protocol/types.ts'
import { createWorld, DOMAIN, nodeAt } from '../kit.ts'
import { attemptOf, stateOf, TERMS, winnerOf } from '../rules/kit.ts'
import { depsOf } from '../sim-ports.ts'

function begin() {
  const world = createWorld({ seed: 1, n: 1 })
  const { identity, medium } = nodeAt(world, 0)
  return { world, identity, medium, deps: depsOf(world, nodeAt(world, 0)) }
}
const nameOf = ({ record }: EncryptionKeys) => toHex(record.encryptionKey)

describe('stored encryption keys', () => {
  it('are the same after a restart, the newest announced, and erased ones are gone', async () => {
    const { world, identity, medium, deps } = begin()
    const first = await loadEncryptionKeys(deps)
    expect(first.record.sequence).toBe(world.clock / 1000)
    expect(isEncryptionKeyOf(DOMAIN, identity.info, first.record)).toBe(true)
    const second = await rotateEncryptionKey(deps, first, 0)
    expect(second.record.sequence).toBe(first.record.sequence + 1)
    const third = await rotateEncryptionKey(deps, second, 2e9)
    expect(third.record.sequence).toBe(2e9 + 1)
    expect(await loadEncryptionKeys(deps)).toEqual(third)
    const left = await eraseEncryptionKeys(deps, third, [nameOf(first), '0x', nameOf(second)])
    expect([...left.secrets.keys()]).toEqual([nameOf(third)])
    expect(medium.secrets.size).toBe(1)
    expect(await loadEncryptionKeys(deps)).toEqual(left)
  })

  it('keep their secrets and their order when impossible numbers are repaired', async () => {
    const { deps, medium } = begin()
    const first = await loadEncryptionKeys(deps)
    const highest = await rotateEncryptionKey(deps, first, Number.MAX_SAFE_INTEGER - 1)
    const beyond = await rotateEncryptionKey(deps, highest)
    const repaired = await repairKeyNumbers(deps, await loadEncryptionKeys(deps))
    const numbers = [first, highest, beyond].map(
      (key) => repaired.secrets.get(nameOf(key))?.sequence,
    )
    expect(numbers).toEqual([0, 1, 2].map((i) => first.record.sequence + i))
    expect(medium.secrets.size).toBe(3)
    expect(await loadEncryptionKeys(deps)).toEqual(repaired)
  })

  it.each<[string, number[], string]>([
    ['no scalar', new Array(32).fill(255), '5'],
    ['too short', [1], '5'],
    ['of no number', [1, ...new Array(31).fill(0)], 'x'],
    ['of the number 0', [1, ...new Array(31).fill(0)], '0'],
  ])('are refused if one is %s', async (_name, value, id) => {
    const { deps } = begin()
    const name = { ...encryptionKeyName(5), id }
    await deps.store.commit([{ type: 'putSecret', name, value: Uint8Array.from(value) }])
    await expect(loadEncryptionKeys(deps)).rejects.toMatchObject({ code: 'STORE_CORRUPT' })
  })
})

describe('key rotation', () => {
  async function keys() {
    const { deps, identity } = begin()
    const old = await loadEncryptionKeys(deps)
    const current = await rotateEncryptionKey(deps, old, 0)
    const dealtTo = ({ record }: EncryptionKeys): Pick<Output, 'members'> => ({
      members: [
        { address: `0x${'00'.repeat(20)}`, encryptionKey: old.record.encryptionKey },
        { address: identity.info.address, encryptionKey: record.encryptionKey },
      ],
    })
    return { deps, old, current, dealtTo }
  }

  it('is due when the announced key is old enough, unless it waits to replace another', async () => {
    const { old, current, dealtTo } = await keys()
    const { sequence } = current.record
    const isDue = (state: NodeState, seconds: number, rotation = 100) =>
      isRotationDue(
        current,
        state,
        { keyRotationSeconds: rotation, attemptMs: 10_000 },
        1000 * (sequence + seconds),
      )
    const used = stateOf([winnerOf(0, dealtTo(current))])
    expect([isDue(used, 99.9), isDue(used, 100), isDue(used, 1e9, 0)]).toEqual([false, true, false])
    expect(isDue(stateOf([winnerOf(0, dealtTo(old))]), 1e9)).toBe(false)
    const left = stateOf([winnerOf(0, { members: [] })])
    expect([isDue(left, 159), isDue(left, 160), isDue(left, 160, 200)]).toEqual([
      false,
      true,
      false,
    ])
    expect(isDue(stateOf([winnerOf(0, dealtTo(current))], { finalTime: 0 }), 100)).toBe(false)
  })

  it('is due for a key that is dated in the future, and counts from a known creation time', async () => {
    const { current, dealtTo } = await keys()
    const used = stateOf([winnerOf(0, dealtTo(current))])
    const now = current.record.sequence - 1_000
    const isDue = (createdAt?: number) =>
      isRotationDue(
        current,
        used,
        { keyRotationSeconds: 100, attemptMs: 10_000 },
        1000 * now,
        createdAt,
      )
    expect([undefined, now + 1, now, now - 99, now - 100].map(isDue)).toEqual([
      true,
      true,
      false,
      false,
      true,
    ])
  })

  it('waits until a settled output deals to the announced key, if the operator has a share', async () => {
    const { old, current, dealtTo } = await keys()
    const { sequence } = current.record
    const winners = [old, current].map((key, i) => winnerOf(i, { ...dealtTo(key), vetoBy: i }))
    const since = (state: NodeState) => waitingSince(current, state, 100, sequence + 500, undefined)
    const states = [0, 1, 2].map((finalTime) => stateOf(winners, { finalTime }))
    expect(states.map(since)).toEqual([undefined, sequence, undefined])
    const absent = { address: current.record.operator, encryptionKey: new Uint8Array(32) }
    for (const members of [[], [absent]])
      expect(since(stateOf([winnerOf(0, { members })]))).toBeUndefined()
  })

  it('dates the wait after a restart by the first key that waited, or by when that key was due', async () => {
    const { deps, old, current, dealtTo } = await keys()
    const { sequence } = old.record
    const state = stateOf([winnerOf(0, dealtTo(old))])
    const since = async (from: Pick<EncryptionKeys, 'secrets'>, known?: number) =>
      waitingSince(
        await rotateEncryptionKey(deps, from, sequence + 400),
        state,
        100,
        sequence + 500,
        known,
      )
    expect(await since(current)).toBe(current.record.sequence)
    expect(await since(old)).toBe(sequence + 100)
    expect(await since(old, sequence + 7)).toBe(sequence + 7)
    expect(await since({ secrets: new Map() })).toBe(sequence + 500)
  })

  it('erases an older key once nothing references it', async () => {
    const { deps, old, current, dealtTo } = await keys()
    const [before, after] = [winnerOf(0, dealtTo(old)), winnerOf(1, dealtTo(current))]
    const isRetired = (state: NodeState, pending = state.log) =>
      retiredKeys(current, state, pending)
    expect(isRetired(stateOf([after]))).toEqual([nameOf(old)])
    const attempt = attemptOf('x', { terms: { ...TERMS, ...dealtTo(old) } })
    const open = stateOf([after])
    for (const [state, pending] of [
      [stateOf([before])],
      [stateOf([before, after]), stateOf([after]).log],
      [stateOf([after], { attempts: [attempt] })],
      [open, { ...open.log, winners: [after, winnerOf(2, dealtTo(old))] }],
      [stateOf([])],
      [stateOf([after], { finalTime: 0 })],
    ] as const)
      expect(isRetired(state, pending)).toEqual([])
    // While an older one is in use, those between the two may still be dealt to.
    const newest = await rotateEncryptionKey(deps, current, 0)
    const inUse = stateOf([before])
    expect(retiredKeys(newest, inUse, inUse.log)).toEqual([])
    // Rotation at every epoch: the announced key is never the one in use.
    expect(retiredKeys(newest, open, open.log)).toEqual([nameOf(old)])
  })
})
