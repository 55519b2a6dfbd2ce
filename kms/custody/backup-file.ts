/**
 * The backup file: JSON inside age (age-encryption.org/v1), encrypted to a passphrase or to X25519
 * recipients.
 * @module
 */
import { bech32 } from '@scure/base'
import * as z from 'zod'
import { toHex, tryJson } from '../../sdk/bytes.ts'
import { G2_BYTES } from '../../sdk/crypto/bls.ts'
import { type EigenxError, requestInvalid, storeCorrupt } from '../../sdk/errors.ts'
import { domainSeparator } from '../../sdk/protocol/digest.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { bytes, writeJson } from '../epoch/memory/json-fields.ts'
import { isBackupV1, openBackupV1 } from '../upgrade/backup-v1.ts'

export const MAX_BACKUP_BYTES = 4 * 1024 * 1024
/** Encryption keys, and shares, of one threshold key. */
export const MAX_ENTRIES = 64
/** scrypt work factor: N = 2^17, which uses 128 MiB. */
const PASSPHRASE_WORK = 17

/** Both encrypts and decrypts. Secret. */
export type BackupKey = { how: 'passphrase'; passphrase: string } | { how: 'key'; key: Uint8Array }
export type EncryptTo = BackupKey | { how: 'recipients'; recipients: readonly string[] }
/** Secret. */
export type DecryptWith = BackupKey | { how: 'identities'; identities: readonly string[] }

/** An operator's secrets of one threshold key: the master key or a delegation key. */
const KeyBackup = z.strictObject({
  domain: z.string(),
  encryptionKeys: z
    .array(z.strictObject({ sequence: z.int().positive(), secret: bytes(32) }))
    .max(MAX_ENTRIES),
  shares: z.array(z.strictObject({ body: bytes(), share: bytes(32) })).max(MAX_ENTRIES),
  imported: z.strictObject({ share: bytes(32), mpk: bytes(G2_BYTES) }).optional(),
})
export type KeyBackup = z.output<typeof KeyBackup>

const Backup = KeyBackup.extend({ operator: z.string(), platforms: z.array(KeyBackup).optional() })
export type Backup = z.output<typeof Backup>

/** This format has no `version` field. Later ones must have it. */
const Versioned = z.object({ version: z.int() })

export const domainName = (domain: Domain): string => toHex(domainSeparator(domain))

/** @throws EigenxError STORE_CORRUPT for content that could not be restored */
export async function encryptBackup(backup: Backup, key: EncryptTo): Promise<Uint8Array> {
  const content = writeJson(backup)
  if (!Backup.safeParse(tryJson(content)).success)
    throw storeCorrupt('encryption-key', 'The store holds an invalid encryption key or share.')
  const { Encrypter, identityToRecipient } = await import('age-encryption')
  const encrypter = new Encrypter()
  encrypter.setScryptWorkFactor(PASSPHRASE_WORK)
  if (key.how === 'passphrase') encrypter.setPassphrase(key.passphrase.normalize('NFKC'))
  else if (key.how === 'key') encrypter.addRecipient(await identityToRecipient(identityOf(key.key)))
  else for (const recipient of key.recipients) encrypter.addRecipient(recipient)
  return encrypter.encrypt(content)
}

/** @throws EigenxError REQUEST_INVALID */
export async function decryptBackup(file: Uint8Array, key: DecryptWith): Promise<Backup> {
  if (file.length > MAX_BACKUP_BYTES) throw unusableBackup('the file is not a backup')
  const json = tryJson(await (isBackupV1(file) ? openBackupV1 : decrypt)(file, key))
  const parsed = Backup.safeParse(json)
  if (parsed.success) return parsed.data
  const version = Versioned.safeParse(json).data?.version
  throw unusableBackup(
    version === undefined
      ? 'the file decrypts, but is not an operator backup'
      : `it has format ${version} and this version reads format 1; upgrade eigenx-tee`,
  )
}

async function decrypt(file: Uint8Array, key: DecryptWith): Promise<Uint8Array> {
  const { Decrypter } = await import('age-encryption')
  const decrypter = new Decrypter()
  try {
    if (key.how === 'passphrase') decrypter.addPassphrase(key.passphrase.normalize('NFKC'))
    else if (key.how === 'key') decrypter.addIdentity(identityOf(key.key))
    else for (const identity of key.identities) decrypter.addIdentity(identity)
    return await decrypter.decrypt(file)
  } catch {
    // The library's errors can quote the identity.
    throw unusableBackup('wrong key, or the file is damaged')
  }
}

/** An X25519 key in age's notation. */
function identityOf(key: Uint8Array): string {
  return bech32.encodeFromBytes('AGE-SECRET-KEY-', key).toUpperCase()
}

export function unusableBackup(reason: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid('backup', `The backup cannot be used: ${reason}.`)
}
