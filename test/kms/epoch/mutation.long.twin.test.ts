/** No change of one field of one message gives fewer than t members the master secret. */
import { beforeAll, expect, it } from 'vitest'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { lootOf } from './adversary.ts'
import { nodeAt } from './kit.ts'
import { FORMS } from './mutant-forms.ts'
import {
  entryNaming,
  type Kind,
  leaksWith,
  mutantsFor,
  type Network,
  type Stage,
  setStage,
} from './mutation.ts'

let stage: Stage
beforeAll(async () => {
  stage = await setStage()
})

it('every kind of message is mutated, unless it is never pushed or posted', () => {
  const kinds = Array.from({ length: 256 }, (_, code) => messageKind(Uint8Array.of(2, code)) ?? [])
  const others = kinds.flat().filter((kind) => !(kind in FORMS))
  expect(others).toEqual(['output', 'sealedPartial', 'checkpoint', 'shareTable'])
})

it('control: the adversary gets the master secret with one more encryption key', async () => {
  const { keys } = lootOf(nodeAt(stage.world, 3))
  const proposal = stage.genuine.get('proposal') ?? new Uint8Array()
  const stronger = { ...stage, loot: [...stage.loot, { keys, shares: [] }] }
  expect(await leaksWith(stage, proposal, 'isolated')).toBe(false)
  expect(await leaksWith(stronger, proposal, 'isolated')).toBe(true)
})

it.each<[Kind, Network]>([
  ...(Object.keys(FORMS) as Kind[]).map((kind): [Kind, Network] => [kind, 'connected']),
  ['proposal', 'isolated'],
  ['encryptionKey', 'isolated'],
  ['encryptionKey', 'intercepted'],
])(
  'no mutant of the kind %s leaks the master secret (honest members %s)',
  async (kind, network) => {
    const mutants = mutantsFor(stage, kind, network)
    const leaks: string[] = []
    for (const { name, value } of mutants)
      if (await leaksWith(stage, value, network)) leaks.push(name)
    expect(mutants.length).toBeGreaterThan(5)
    expect(leaks).toEqual([])
  },
  600_000,
)

it('no mutant of a dealing leaks the master secret when a forged log entry names it', async () => {
  const leaks: string[] = []
  for (const { name, value } of mutantsFor(stage, 'dealing'))
    if (await leaksWith(stage, entryNaming(stage, value), 'connected', value)) leaks.push(name)
  expect(leaks).toEqual([])
}, 600_000)
