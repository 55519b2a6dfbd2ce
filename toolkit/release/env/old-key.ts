/** What `secrets reseal` does not protect: the earlier ciphertext stays on chain and in git. @module */
import type { Io } from '../../io.ts'
import { warnUser } from '../../notices.ts'
import { isMnemonicName } from '../../secrets/entries.ts'
import { listEntries } from '../../secrets/listing.ts'
import type { SealTarget, VaultIndex } from '../../secrets/vault.ts'
import { readEarlierInitdata } from '../prepare/output.ts'

/** @param folder - The release folder. */
export async function warnOfOldKey(
  io: Io,
  folder: string,
  before: VaultIndex,
  after: VaultIndex,
): Promise<void> {
  const key = nameOldKey(await targetOf(io, folder, before), after.target)
  const names = listEntries(after.summary.entries, after.references).map(({ name }) => name)
  if (key === undefined || names.length === 0) return
  const wallets = names.filter(isMnemonicName)
  const funds = wallets.length > 0 ? `move the funds of ${wallets.join(', ')}, ` : ''
  warnUser(
    io,
    `${key} still opens ${names.join(', ')}, on chain and in git. If that key has leaked, ${funds}replace each secret at its source, and run "secrets set".`,
  )
}

/** A vault of the first format does not record its key, but the prepared release does. */
async function targetOf(
  io: Io,
  folder: string,
  { target, summary }: VaultIndex,
): Promise<SealTarget> {
  const prepared =
    summary.updatedAt === 0 ? (await readEarlierInitdata(io, folder)).config : undefined
  const masterPublicKey = prepared?.operators.masterPublicKey ?? target.masterPublicKey
  return { ...target, appId: prepared?.appId ?? target.appId, masterPublicKey }
}

function nameOldKey(before: SealTarget, after: SealTarget): string | undefined {
  if (before.masterPublicKey !== after.masterPublicKey) return 'the old master key'
  if (before.appId !== after.appId) return `the key of the app ${before.appId}`
  const { generation = 0 } = before
  return generation === (after.generation ?? 0) ? undefined : `key generation ${generation}`
}
