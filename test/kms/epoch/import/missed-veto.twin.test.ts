/** A member is down during the import, and a dealer gives it an invalid share. */
import { expect, it } from 'vitest'
import { importedShareWrite, readImportedShare } from '../../../../kms/epoch/import/share.ts'
import { ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { messageKind } from '../../../../sdk/protocol/codec.ts'
import { openMemoryStore } from '../../../kit/memory-store.ts'
import { changedBy, dealsInstead, spoilShare } from '../byzantine/forge.ts'
import { collude } from '../coalition.ts'
import { evaluatePolynomial, GROUP, operatorX, publicShareOf } from '../group.ts'
import { boot, bootAll, createWorld, kill, nodeAt, runUntil } from '../kit.ts'
import { addressOf, newest, pass } from '../scenario-kit.ts'
import { ringOf } from '../world.ts'

it('an imported key survives a missed veto window, even if the dealer then stops', async () => {
  const world = createWorld({ seed: 1, n: 4, options: { genesis: false, admission: ADMISSION } })
  const [dealer, victim, honest] = [nodeAt(world, 0), nodeAt(world, 3), world.nodes.slice(1)]
  for (const sim of world.nodes) {
    const share = evaluatePolynomial([5n, 6n, 7n], operatorX(addressOf(sim)))
    await openMemoryStore(sim.medium).commit([importedShareWrite(GROUP, share, publicShareOf(5n))])
  }
  collude(world, [dealer])
  world.byzantine.add(addressOf(dealer))
  dealer.tamper = dealsInstead(dealer, (dealing) =>
    changedBy(dealer, dealing, { shares: spoilShare(dealing.shares, 3) }),
  )
  // The victim has announced its encryption key by then.
  victim.crashAt = (moment) => moment.at === 'push' && messageKind(moment.message) === 'dealing'
  await bootAll(world)
  expect(await runUntil(world, () => world.chain.entries().length > 0, 200)).toBe(true)
  await pass(world, 30)
  kill(dealer)
  await boot(world, victim)
  await pass(world, 30)
  expect(honest.map((sim) => ringOf(sim).shares.has(newest(world).hash))).toEqual([
    true,
    true,
    false,
  ])
  const kept = await Promise.all(
    honest.map(({ medium }) => readImportedShare(GROUP, openMemoryStore(medium))),
  )
  expect(kept.map(Boolean)).toEqual([true, true, true])
})
