/**
 * The secrets of a release folder on disk. `secrets.jwe` is the source and `encryptedEnv.hex` a copy
 * of its ciphertext. A folder may also have `encryptedEnv.hex` alone, from `eigenx-tee encrypt`.
 * @module
 */
import { join } from 'node:path'
import { bytesToHex, parseHex } from '../../../sdk/bytes.ts'
import { MAX_IBE_PLAINTEXT_BYTES } from '../../../sdk/crypto/ibe.ts'
import { isMnemonic } from '../../../sdk/crypto/mnemonic.ts'
import { type Io, makeOutputFolder, readIfThere, UsageError, writeOutput } from '../io.ts'
import { fingerprint } from '../release-info.ts'
import { readDeveloperKey } from './keys.ts'
import { verificationKeyOf } from './references.ts'
import {
  encodeVault,
  encryptedEnvOf,
  environmentOf,
  mnemonicOf,
  type OpenVault,
  openVault,
  parseVaultIndex,
  summariseUnindexed,
  type VaultIndex,
} from './vault.ts'

const VAULT = 'secrets.jwe'
const SEALED = 'encryptedEnv.hex'
const FILE = { field: 'a file of encrypted secrets', maxBytes: 4 * MAX_IBE_PLAINTEXT_BYTES }
/** Magic, version, ephemeral key, nonce and tag of the IBE envelope. */
const ENVELOPE_BYTES = 128

export type StoredSecrets = {
  /** Hex; empty if there are no secrets. */
  encryptedEnv: string
  jwe?: string | undefined
  index?: VaultIndex | undefined
  /** What the ciphertext holds, if that can be known. */
  listing?: Pick<VaultIndex, 'summary' | 'references' | 'verificationKey'> | undefined
  /** Possible only in a vault without an index. */
  hasInvalidMnemonic?: boolean
}

/** Serialises the commands that write a release folder. */
export async function withFolderLock<T>(
  io: Io,
  folder: string,
  work: () => Promise<T>,
): Promise<T> {
  await makeOutputFolder(io, folder)
  return io.withLock(join(folder, '.eigenx'), work)
}

/**
 * @param keyFile - Used only to list a vault that has no index.
 * @throws UsageError; EigenxError CONFIG_INVALID
 */
export async function readSecrets(
  io: Io,
  folder: string,
  keyFile?: string,
): Promise<StoredSecrets> {
  // In this order, a concurrent writer can only make the copy older than the vault.
  const copy = parseHex((await readIfThere(io, join(folder, SEALED), FILE))?.trim() ?? '')
  const jwe = (await readIfThere(io, join(folder, VAULT), FILE))?.trim()
  if (copy === undefined) throw new UsageError(`${join(folder, SEALED)} is not hex`)
  const encryptedEnv = bytesToHex(copy)
  if (jwe === undefined) return { encryptedEnv }
  const index = parseVaultIndex(jwe, join(folder, VAULT))
  if (index !== undefined) {
    const own = [...index.history, index.summary.revision]
    if (copy.length > 0 && !own.includes(fingerprint(encryptedEnv))) throw foreignCopy(folder)
    if (fingerprint(encryptedEnvOf(index)) !== index.summary.revision)
      throw new UsageError(`${join(folder, VAULT)} is damaged: restore it from version control`)
    return { encryptedEnv: encryptedEnvOf(index), jwe, index, listing: index }
  }
  const developer = await readDeveloperKey(io, keyFile)
  const vault = developer && (await openVault(jwe, undefined, developer))
  if (vault === undefined) return { encryptedEnv, jwe }
  // Only the app can decrypt the copy, so its length is all that can be compared.
  const expected = environmentOf(vault.key, vault.content).length + ENVELOPE_BYTES
  if (copy.length > 0 && copy.length !== expected) return { encryptedEnv, jwe }
  const listing = {
    summary: summariseUnindexed(vault.content, encryptedEnv),
    references: vault.content.references,
    verificationKey: verificationKeyOf(vault.key),
  }
  const words = mnemonicOf(vault.content)
  return {
    encryptedEnv,
    jwe,
    listing,
    hasInvalidMnemonic: words !== undefined && !isMnemonic(words),
  }
}

/**
 * @returns `undefined` if the folder has no secrets.
 * @throws UsageError if it has some that this key cannot read, which a change would lose
 */
export async function unlockSecrets(
  io: Io,
  folder: string,
  { jwe, index, encryptedEnv, listing }: StoredSecrets,
  keyFile?: string,
): Promise<OpenVault | undefined> {
  if (jwe === undefined && encryptedEnv === '') return undefined
  if (jwe === undefined)
    throw new UsageError(
      `${join(folder, SEALED)} holds secrets, but ${VAULT} is missing. Restore it, or delete ${SEALED} and set every secret again.`,
    )
  const developer = await readDeveloperKey(io, keyFile)
  const vault = developer && (await openVault(jwe, index, developer))
  if (vault === undefined)
    throw new UsageError(
      `${join(folder, VAULT)}: your key does not open it. Pass the right one with --key or EIGENX_SECRETS_KEY, or have a teammate run "secrets add-recipient" with the output of your "secrets public-key".`,
    )
  if (listing === undefined) throw foreignCopy(folder)
  return vault
}

/** The vault goes first: readers ignore a copy that an interruption left behind it. */
export async function writeSecrets(
  io: Io,
  folder: string,
  vault: OpenVault & { index: VaultIndex },
): Promise<void> {
  await writeOutput(io, join(folder, VAULT), `${await encodeVault(vault)}\n`)
  await writeSealedCopy(io, folder, vault.index)
}

export const writeSealedCopy = (io: Io, folder: string, index: VaultIndex): Promise<void> =>
  writeOutput(io, join(folder, SEALED), `0x${encryptedEnvOf(index)}\n`)

const foreignCopy = (folder: string): Error =>
  new UsageError(
    `${join(folder, SEALED)} was not made from this ${VAULT}. Delete the one whose secrets you do not want.`,
  )
