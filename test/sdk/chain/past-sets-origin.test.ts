import { expect, it } from 'vitest'
import { blockKeyOf, resolveByPastSets } from '../../../sdk/chain/past-sets.ts'
import type { BlockRef, OperatorInfo } from '../../../sdk/chain/types.ts'
import { EMPTY_LOG } from '../../../sdk/protocol/log.ts'
import { CONFIG_BLOCK, DOMAIN, entryOf, GENESIS, hashOf, INFOS } from '../protocol/kit.ts'

const setAt = (block: BlockRef, operators: readonly OperatorInfo[] = INFOS) => ({
  avs: DOMAIN.avs,
  operatorSetId: DOMAIN.operatorSetId,
  block,
  operators,
})
const blockAt = (number: bigint) => ({ ...CONFIG_BLOCK, number, hash: hashOf(`block ${number}`) })

it.each([
  ['its signers', INFOS, 1],
  ['other operators', INFOS.slice(1), 0],
])(
  'a first output is verified at its own block, which has %s, never by samples',
  async (_, then, winners) => {
    const earlier = blockAt(CONFIG_BLOCK.number - 1n)
    const log = await resolveByPastSets({
      domain: DOMAIN,
      start: EMPTY_LOG,
      events: { entries: [entryOf(GENESIS, 1_010)], complaints: [] },
      operatorSet: setAt(blockAt(CONFIG_BLOCK.number + 100n)),
      known: new Map([[blockKeyOf(earlier), setAt(earlier)]]),
      readSetAt: async (block) => setAt(block, then),
    })
    expect(log.winners).toHaveLength(winners)
  },
)
