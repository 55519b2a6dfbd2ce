/**
 * Backs up what an operator cannot get back from the chain or from peers: its encryption keys, its
 * shares with their certified outputs, and an imported share that has not been reshared yet.
 * @module
 */
import { lowerHex } from '../../sdk/bytes.ts'
import { groupOf } from '../../sdk/crypto/group.ts'
import { doubtfulLinks } from '../../sdk/protocol/repudiation.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { readImportedShare } from '../epoch/import/share.ts'
import { parseHead } from '../epoch/memory/head-record.ts'
import { encryptionKeyName } from '../epoch/memory/own-keys.ts'
import type { Store } from '../store/store.ts'
import {
  type Backup,
  domainName,
  type EncryptTo,
  encryptBackup,
  type KeyBackup,
  MAX_ENTRIES,
  unusableBackup,
} from './backup-file.ts'
import type { BackupOwner, DomainStore } from './restore.ts'

export { type BackupKey, MAX_BACKUP_BYTES } from './backup-file.ts'
export { type BackupOwner, type DomainStore, restoreBackup } from './restore.ts'

export const BACKUP_KEY_BYTES = 32

/**
 * Limit for the shares of all keys. A certified output of the largest set has 34 kB, stored as hex.
 */
const MAX_SHARES_CHARS = 3 * 1024 * 1024

/** @returns The encrypted file. @throws as {@link readBackup} */
export async function createBackup(
  store: Store,
  owner: BackupOwner,
  key: EncryptTo,
  tenants: readonly DomainStore[] = [],
): Promise<Uint8Array> {
  return encryptBackup(await readBackup(store, owner, tenants), key)
}

/** @throws EigenxError STORE_CORRUPT, STORE_UNAVAILABLE; REQUEST_INVALID for an empty store */
export async function readBackup(
  store: Store,
  { operator, domain }: BackupOwner,
  tenants: readonly DomainStore[] = [],
): Promise<Backup> {
  const maxChars = MAX_SHARES_CHARS / (1 + tenants.length)
  const master = await readKeyBackup(store, domain, maxChars)
  if (master.encryptionKeys.length === 0 && master.imported === undefined)
    throw unusableBackup('this operator has nothing to back up yet')
  const others = await Promise.all(
    tenants.map((tenant) => readKeyBackup(tenant.store, tenant.domain, maxChars)),
  )
  return {
    operator: lowerHex(operator),
    ...master,
    ...(others.length > 0 && { platforms: others }),
  }
}

/** The newest keys and shares that fit in a file, oldest first. The store may be in use. */
export async function readKeyBackup(
  store: Store,
  domain: Domain,
  maxChars = MAX_SHARES_CHARS,
): Promise<KeyBackup> {
  const group = groupOf(domain)
  const found = await readImportedShare(group, store)
  return {
    domain: domainName(domain),
    encryptionKeys: await newestEncryptionKeys(store),
    shares: await newestShares(store, maxChars),
    ...(found && { imported: { share: group.serializeScalar(found.share), mpk: found.mpk } }),
  }
}

async function newestEncryptionKeys(store: Store): Promise<KeyBackup['encryptionKeys']> {
  const names = await store.secretNames('encryption-key')
  const sequences = names.map((name) => Number(name.id))
  const keys: KeyBackup['encryptionKeys'] = []
  for (const sequence of sequences.sort((a, b) => b - a).slice(0, MAX_ENTRIES)) {
    // A running operator may have erased it since it was listed.
    const secret = await store.secret(encryptionKeyName(sequence))
    if (secret !== undefined) keys.push({ sequence, secret })
  }
  return keys.reverse()
}

async function newestShares(store: Store, maxChars: number): Promise<KeyBackup['shares']> {
  const head = await store.head()
  const state = head && (await parseHead(head, (hash) => store.blob(hash)))
  const winners = state?.log.winners ?? []
  // Shares of forged outputs must not displace the last genuine one.
  const predecessors = doubtfulLinks(winners).map(({ previous }) => previous)
  const shares: (KeyBackup['shares'][number] & { epoch: number })[] = []
  let chars = 0
  for (const { hash, output, body } of new Set([...predecessors, ...winners.toReversed()])) {
    const share = await store.secret({ kind: 'share', epoch: output.epoch, id: hash })
    if (share === undefined) continue
    chars += 2 * (body.length + share.length)
    if (shares.length === MAX_ENTRIES || chars > maxChars) break
    shares.push({ epoch: output.epoch, body, share })
  }
  return shares.sort((a, b) => a.epoch - b.epoch).map(({ body, share }) => ({ body, share }))
}
