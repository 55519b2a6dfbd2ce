/**
 * Verifies decrypted backups and fills an empty store from them.
 *
 * Restoring an old backup is safe: each share is checked against its output, and only the log says
 * which output is active. An old share is erased or serves its own version, never a newer one.
 * @module
 */
import { equalBytes, lowerHex } from '../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { groupOf } from '../../sdk/crypto/group.ts'
import type { Rng } from '../../sdk/crypto/scalars.ts'
import { unlessRefused } from '../../sdk/errors.ts'
import { outputHash, parseCertifiedBody } from '../../sdk/protocol/output.ts'
import {
  parseRistrettoScalar,
  randomRistrettoScalar,
  serializeRistrettoScalar,
} from '../../sdk/protocol/ristretto.ts'
import type { Domain, Output } from '../../sdk/protocol/types.ts'
import { importedShareWrite } from '../epoch/import/share.ts'
import { encodeHead } from '../epoch/memory/head-record.ts'
import { encryptionKeyName } from '../epoch/memory/own-keys.ts'
import { EMPTY_STATE } from '../epoch/rules/state.ts'
import type { Store, Write } from '../store/store.ts'
import {
  type Backup,
  type DecryptWith,
  decryptBackup,
  domainName,
  type KeyBackup,
  MAX_ENTRIES,
  unusableBackup,
} from './backup-file.ts'

export type BackupOwner = { operator: Address; domain: Domain }
/** The store of one threshold key. */
export type DomainStore = { store: Store; domain: Domain }

/** The verified content of backups of one threshold key, oldest first. Secret. */
export type SavedKey = {
  domain: Domain
  encryptionKeys: KeyBackup['encryptionKeys']
  shares: readonly { output: Output; hash: Hash32; share: Uint8Array }[]
  imported: Write | undefined
}

/**
 * Fills empty stores from one file. Nothing is written unless all of it is valid.
 * @returns What was restored of the master key.
 * @throws EigenxError REQUEST_INVALID for a wrong key, a damaged file, another operator's backup, a
 * store in use, or a delegation key that is not among `tenants`.
 */
export async function restoreBackup(
  store: Store,
  { operator, domain }: BackupOwner,
  key: DecryptWith,
  file: Uint8Array,
  tenants: readonly DomainStore[] = [],
): Promise<{ encryptionKeys: number; epochs: readonly number[]; imported: boolean }> {
  const stores = [...tenants, { store, domain }]
  const domains = stores.map((one) => one.domain)
  const saved = verifyBackup(await decryptBackup(file, key), operator, domains)
  await restoreStores(stores, saved)
  const master = mergeSaved(domain, saved)
  return {
    encryptionKeys: master.encryptionKeys.length,
    epochs: master.shares.map(({ output }) => output.epoch),
    imported: master.imported !== undefined,
  }
}

export type Entropy = { rng: Rng; nowSeconds: number }

/**
 * @param rotate - Adds a new encryption key. Needed for files that anyone could have encrypted.
 * @throws EigenxError REQUEST_INVALID, before any write, if one of the stores to fill is in use
 */
export async function restoreStores(
  stores: readonly DomainStore[],
  saved: readonly SavedKey[],
  rotate?: Entropy,
): Promise<void> {
  const targets = stores.filter(({ domain }) => saved.some((key) => key.domain === domain))
  for (const { store } of targets)
    if (await isInUse(store))
      throw unusableBackup('the store is in use; restore into a new one, or run `kms recover`')
  for (const { store, domain } of targets) {
    const key = mergeSaved(domain, saved)
    await store.commit([...restoreWrites(key), ...(rotate ? [newEncryptionKey(key, rotate)] : [])])
  }
}

export async function isInUse(store: Store): Promise<boolean> {
  const record =
    (await store.head()) ??
    (await store.secretNames('encryption-key'))[0] ??
    (await store.secretNames('imported-share'))[0]
  return record !== undefined
}

export function restoreWrites({ encryptionKeys, shares, imported }: SavedKey): Write[] {
  const newest = shares.slice(-MAX_ENTRIES)
  const head = encodeHead({
    ...EMPTY_STATE,
    shares: newest.map(({ hash, output }) => ({
      output: hash,
      epoch: output.epoch,
      status: 'held',
    })),
  })
  return [
    ...encryptionKeys.slice(-MAX_ENTRIES).map(
      ({ sequence, secret }): Write => ({
        type: 'putSecret',
        name: encryptionKeyName(sequence),
        value: secret,
      }),
    ),
    ...newest.map(
      ({ hash, output, share }): Write => ({
        type: 'putSecret',
        name: { kind: 'share', epoch: output.epoch, id: hash },
        value: share,
      }),
    ),
    ...(imported === undefined ? [] : [imported]),
    { type: 'setHead', head },
  ]
}

/** A new encryption key, which supersedes all saved ones. */
export function newEncryptionKey(
  { encryptionKeys }: SavedKey,
  { rng, nowSeconds }: Entropy,
): Write {
  const sequence = Math.max(nowSeconds, (encryptionKeys.at(-1)?.sequence ?? 0) + 1)
  const value = serializeRistrettoScalar(randomRistrettoScalar(rng))
  return { type: 'putSecret', name: encryptionKeyName(sequence), value }
}

/** Everything that these backups hold of one threshold key, without duplicates. */
export function mergeSaved(domain: Domain, saved: readonly SavedKey[]): SavedKey {
  const own = saved.filter((key) => key.domain === domain)
  const keys = new Map(own.flatMap((key) => key.encryptionKeys).map((key) => [key.sequence, key]))
  // A renumbered key must be stored once, or erasing it would leave a copy.
  const sorted = [...keys.values()].sort((a, b) => a.sequence - b.sequence)
  const encryptionKeys = sorted.filter(
    (key) => sorted.findLast(({ secret }) => equalBytes(secret, key.secret)) === key,
  )
  const shares = new Map(own.flatMap((key) => key.shares).map((share) => [share.hash, share]))
  return {
    domain,
    encryptionKeys,
    shares: [...shares.values()].sort((a, b) => a.output.epoch - b.output.epoch),
    imported: own.findLast((key) => key.imported !== undefined)?.imported,
  }
}

/** @param domains - Of the operator's keys. @throws EigenxError REQUEST_INVALID */
export function verifyBackup(
  backup: Backup,
  operator: Address,
  domains: readonly Domain[],
): SavedKey[] {
  const named = new Map(domains.map((domain) => [domainName(domain), domain]))
  if (backup.operator !== lowerHex(operator) || !named.has(backup.domain))
    throw unusableBackup(
      'it belongs to another operator or operator set, or to a missing [[delegation]]',
    )
  return [backup, ...(backup.platforms ?? [])].map((key) => {
    const domain = named.get(key.domain)
    if (domain === undefined)
      throw unusableBackup('it has a delegation key for which operator.toml has no [[delegation]]')
    return verifyKey({ operator, domain }, key)
  })
}

/** @throws EigenxError REQUEST_INVALID */
export function verifyKey(
  owner: BackupOwner,
  { encryptionKeys, shares, imported }: KeyBackup,
): SavedKey {
  if (encryptionKeys.some(({ secret }) => parseRistrettoScalar(secret) === undefined))
    throw unusableBackup('an encryption key is invalid')
  return {
    domain: owner.domain,
    encryptionKeys,
    shares: shares.map((entry) => verifyShare(owner, entry)),
    imported: imported && verifyImported(owner.domain, imported),
  }
}

function verifyShare(
  { operator, domain }: BackupOwner,
  { body, share }: KeyBackup['shares'][number],
): SavedKey['shares'][number] {
  const { parseScalar, publicShareOf } = groupOf(domain)
  const verified = unlessRefused(() => {
    const { output } = parseCertifiedBody(body)
    const index = output.members.findIndex(({ address }) => address === lowerHex(operator))
    const expected = output.publicShares[index]
    return expected && equalBytes(expected, publicShareOf(parseScalar(share))) ? output : undefined
  })
  if (verified === undefined) throw unusableBackup('a share does not match its output')
  return { output: verified, hash: outputHash(domain, verified), share }
}

function verifyImported(domain: Domain, { share, mpk }: NonNullable<KeyBackup['imported']>): Write {
  const group = groupOf(domain)
  const write = unlessRefused(() => {
    group.parsePoint(mpk)
    return importedShareWrite(group, group.parseScalar(share), mpk)
  })
  if (write === undefined) throw unusableBackup('the imported share is invalid')
  return write
}
