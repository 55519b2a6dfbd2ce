/** Backups, destroyed disks and `kms recover` for simulated operators. */
import { readKeyBackup } from '../../../kms/custody/backup.ts'
import { prepareRecovery } from '../../../kms/custody/recover.ts'
import { mergeSaved, type SavedKey, verifyKey } from '../../../kms/custody/restore.ts'
import type { Hash32 } from '../../../sdk/chain/types.ts'
import type { Output } from '../../../sdk/protocol/types.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import { kill, seededRng } from './kit.ts'
import type { SimNode, World } from './world.ts'

export async function backUp({ domain }: World, { identity, medium }: SimNode): Promise<SavedKey> {
  const content = await readKeyBackup(openMemoryStore(medium), domain)
  return verifyKey({ operator: identity.info.address, domain }, content)
}

function latestOf(world: World): { hash: Hash32; output: Output } {
  const latest = world.witness.history.at(-1)
  if (latest === undefined) throw new Error('no output yet')
  return latest
}

/** @param from - The invariants let the next output deal the shares of one of these. */
export function destroy(world: World, sims: readonly SimNode[], from: readonly Output[]): void {
  for (const sim of sims) {
    kill(sim)
    sim.medium = createMemoryMedium()
  }
  world.witness.destroyed.set(latestOf(world).hash, from)
}

/** Leaves the operator stopped. */
export async function requestRecovery(
  world: World,
  sim: SimNode,
  backups: readonly SavedKey[],
  epoch?: number,
  latest = latestOf(world).output,
): Promise<void> {
  kill(sim)
  const store = openMemoryStore(sim.medium)
  const operator = sim.identity.info.address
  const { writes } = await prepareRecovery(store, {
    operator,
    saved: mergeSaved(world.domain, backups),
    latest,
    epoch,
    rng: seededRng(world.seed, `recover/${operator}/${world.clock}`),
    nowSeconds: Math.floor(world.clock / 1000),
  })
  await store.commit(writes)
}
