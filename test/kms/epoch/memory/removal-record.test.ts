import { expect, it } from 'vitest'
import { loadRemovals, removalWrites } from '../../../../kms/epoch/memory/removal-record.ts'
import { createMemoryMedium, openMemoryStore } from '../../../kit/memory-store.ts'
import { stateOf, winnerOf } from '../rules/kit.ts'

it('a restart restores each winner’s removals, and the time before which removals are unknown', async () => {
  const store = openMemoryStore(createMemoryMedium())
  const inHead = stateOf([winnerOf(0), winnerOf(1), winnerOf(2)]).log
  const { log } = stateOf([
    winnerOf(0),
    { ...winnerOf(1), removals: { times: [], unknownUntil: 700 } },
    { ...winnerOf(2), removals: { times: [800, 900], unknownUntil: 700 } },
  ])
  await store.commit(removalWrites(inHead, log))
  expect(await loadRemovals(store, inHead)).toEqual(log)
})
