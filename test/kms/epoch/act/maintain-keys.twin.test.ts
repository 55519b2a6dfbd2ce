import { expect, it } from 'vitest'
import { keyWaitSeconds, maintainKeys } from '../../../../kms/epoch/act/maintain-keys.ts'
import { rotateEncryptionKey } from '../../../../kms/epoch/memory/own-keys.ts'
import { parseEncryptionKey } from '../../../../sdk/protocol/terms.ts'
import { announcementOf } from '../byzantine/keys.ts'
import { openMembers, proceed } from '../members.ts'
import { THIEF_KEY } from '../thief.ts'

async function begin() {
  const { world, members } = await openMembers({ keyRotationSeconds: 1000 })
  const [{ cache, sim, hear, look }] = members
  await look()
  const reportLost = async (sequence: number, key: Uint8Array = THIEF_KEY) => {
    await hear(await announcementOf(sim, key, sequence))
    await maintainKeys(cache)
    return parseEncryptionKey(cache.keys.recordBytes)
  }
  return { world, members, cache, sim, reportLost }
}

it('a report of a lost key replaces a loaded key, and then only renumbers the new one', async () => {
  const { cache, sim, reportLost } = await begin()
  const loaded = cache.keys.record
  expect(await reportLost(Number.MAX_SAFE_INTEGER)).toEqual(loaded)
  const { encryptionKey } = await reportLost(4e9)
  expect(encryptionKey).not.toEqual(loaded.encryptionKey)
  expect(await reportLost(5e9, loaded.encryptionKey)).toMatchObject({
    encryptionKey,
    sequence: 5e9 + 1,
  })
  const stored = [...sim.medium.secrets.values()].filter(
    ({ name }) => name.kind === 'encryption-key',
  )
  expect(stored.map(({ name }) => Number(name.id))).toEqual([loaded.sequence, 5e9 + 1])
})

it('the key of an operator without a share expires, even if it is renumbered at every poll', async () => {
  const { world, reportLost } = await begin()
  const { encryptionKey } = await reportLost(4e9)
  world.clock += 999_000
  expect((await reportLost(5e9)).encryptionKey).toEqual(encryptionKey)
  world.clock += 1_000
  expect((await reportLost(6e9)).encryptionKey).not.toEqual(encryptionKey)
})

it('a stored key with an impossible number gets one that peers can parse', async () => {
  const { world, cache } = await begin()
  world.clock += 10_000
  cache.keys = await rotateEncryptionKey(cache.runtime.deps, cache.keys, Number.MAX_SAFE_INTEGER)
  const { record, recordBytes } = cache.keys
  expect(() => parseEncryptionKey(recordBytes)).toThrow()
  await maintainKeys(cache)
  expect(parseEncryptionKey(cache.keys.recordBytes).encryptionKey).toEqual(record.encryptionKey)
})

it('a new key’s wait grows without a reshare, and a forged record does not restart it', async () => {
  const { world, members, cache, reportLost } = await begin()
  const { state } = cache.runtime
  await proceed(
    world,
    members,
    () => state().finalTime > (state().log.winners[0]?.output.vetoBy ?? 2e9),
  )
  world.clock += 5_000_000
  for (let poll = 0; poll < 2; poll++) await maintainKeys(cache)
  expect(keyWaitSeconds(cache)).toBe(0)
  for (const hours of [1, 2, 3]) {
    world.clock += 3_600_000
    await reportLost(hours * 4e9)
    expect(keyWaitSeconds(cache)).toBe(hours * 3600)
  }
})
