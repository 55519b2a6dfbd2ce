/** Turns backups into a recovery request (docs/explanation/recovery.md). @module */
import { equalBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import type { Output } from '../../sdk/protocol/types.ts'
import { MAX_OFFERED_EPOCHS } from '../epoch/recovery/messages.ts'
import { canRecoverFrom, isMemberOf } from '../epoch/recovery/plan.ts'
import { requestWrite } from '../epoch/recovery/request.ts'
import type { Store, Write } from '../store/store.ts'
import { readKeyBackup } from './backup.ts'
import { unusableBackup } from './backup-file.ts'
import {
  type Entropy,
  isInUse,
  mergeSaved,
  newEncryptionKey,
  restoreWrites,
  type SavedKey,
  verifyKey,
} from './restore.ts'

export type RecoveryInput = Entropy & {
  operator: Address
  saved: SavedKey
  /** The latest output in the log. */
  latest: Output
  /** Offer only this epoch. */
  epoch?: number | undefined
}

/**
 * The store may be empty or in use. Nothing in it is lost, and its own shares are offered too.
 * @returns What to commit, and the offered epochs, oldest first.
 * @throws EigenxError REQUEST_INVALID if this operator has nothing usable to offer
 */
export async function prepareRecovery(
  store: Store,
  input: RecoveryInput,
): Promise<{ writes: Write[]; epochs: number[] }> {
  const { operator, saved, latest } = input
  const { domain } = saved
  if (!isMemberOf(latest, operator))
    throw unusableBackup(`this operator is not a member of the latest epoch, ${latest.epoch}`)
  const held = verifyKey({ operator, domain }, await readKeyBackup(store, domain))
  const all = mergeSaved(domain, [saved, held])
  const shares = usableShares(all.shares, input).slice(-MAX_OFFERED_EPOCHS)
  const offered = shares.map(({ output, share }) => ({ table: output, share }))
  return {
    writes: [
      ...((await isInUse(store)) ? [] : restoreWrites(saved)),
      newEncryptionKey(all, input),
      requestWrite(latest.epoch, offered),
    ],
    epochs: shares.map(({ output }) => output.epoch),
  }
}

/** The shares from which the set could recover. @throws EigenxError REQUEST_INVALID if none */
export function usableShares(
  shares: SavedKey['shares'],
  { latest, epoch }: Pick<RecoveryInput, 'latest' | 'epoch'>,
): SavedKey['shares'] {
  const chosen = shares.filter(({ output }) => epoch === undefined || output.epoch === epoch)
  if (chosen.length === 0)
    throw unusableBackup(`it holds no share${epoch === undefined ? '' : ` of epoch ${epoch}`}`)
  const sameKey = chosen.filter(({ output }) => equalBytes(output.mpk, latest.mpk))
  if (sameKey.length === 0)
    throw unusableBackup('its shares belong to another master key than the one in the epoch log')
  const usable = sameKey.filter(({ output }) => canRecoverFrom(output, latest))
  if (usable.length === 0)
    throw unusableBackup(`too few members of its epochs are members of epoch ${latest.epoch}`)
  return usable
}
