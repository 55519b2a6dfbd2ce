/**
 * I18: no erasure takes the key from the honest operators. They always hold a threshold of shares
 * of an output from which the set can continue: the newest genuine one, or an earlier one that a
 * recovery accepts. Shares are counted on the disks, and only after an operator has erased one, so
 * a disk that a test destroys is not blamed on the product.
 */
import { encodeShareTable } from '../../../kms/epoch/recovery/messages.ts'
import type { Write } from '../../../kms/store/store.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import type { SimNode, World } from './world.ts'

/** More outputs than an operator retains. */
const RECENT = 24

export function noteErasures({ witness }: World, sim: SimNode, writes: readonly Write[]): void {
  for (const write of writes)
    if (write.type === 'eraseSecret' && write.name.kind === 'share')
      witness.erased.add(`${sim.identity.info.address} ${write.name.id}`)
}

export function assertSurvival(world: World, fail: (what: string) => never): void {
  const { erased } = world.witness
  if (erased.size === 0) return
  const honest = world.nodes.filter(
    ({ identity, tamper }) => tamper === undefined && !world.coalition.has(identity.info.address),
  )
  const holds = ({ medium }: SimNode, hash: Hash32): boolean =>
    [...medium.secrets.values()].some(({ name, value }) =>
      name.kind === 'recovery' ? offers(value, hash) : name.kind === 'share' && name.id === hash,
    )
  /** `kms recover` keeps backed-up shares in its request, each with its output's table. */
  const offers = (request: Uint8Array, hash: Hash32): boolean => {
    const output = world.witness.settled.get(hash)
    const table = output && bytesToHex(encodeShareTable(output))
    return table !== undefined && new TextDecoder().decode(request).includes(table)
  }
  const held = (sim: SimNode, hash: Hash32): boolean =>
    erased.has(`${sim.identity.info.address} ${hash}`) || holds(sim, hash)
  if (!canContinue(world, honest, holds) && canContinue(world, honest, held))
    fail(`I18: the honest operators lost the key by erasing ${[...erased].join(', ')}`)
  erased.clear()
}

function canContinue(
  { witness }: World,
  honest: readonly SimNode[],
  holds: (sim: SimNode, hash: Hash32) => boolean,
): boolean {
  const latest = witness.history.at(-1)?.output
  if (latest === undefined) return true
  const members = new Set<Address>(latest.members.map(({ address }) => address))
  const dealers = honest.filter(({ identity }) => members.has(identity.info.address))
  return witness.history
    .slice(-RECENT)
    .toReversed()
    .some(
      ({ hash, output }) =>
        dealers.filter((sim) => holds(sim, hash)).length >=
        Math.max(output.threshold, latest.threshold),
    )
}
