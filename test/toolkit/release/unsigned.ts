/** Writes `secrets.jwe` as versions before 0.4.0 did. test/upgrade opens their genuine files. @module */
import { Encrypter } from 'age-encryption'
import { CompactEncrypt } from 'jose'
import { openSigned, parseSecretsFile } from '../../../toolkit/secrets/file.ts'
import { readDeveloperKey, SECRETS_KEY, type VaultKey } from '../../../toolkit/secrets/keys.ts'
import { KNOWN_TEAMS } from '../../../toolkit/secrets/known-teams.ts'
import { verificationKeyOf } from '../../../toolkit/secrets/references.ts'
import type { IndexedVault } from '../../../toolkit/secrets/vault.ts'
import { type Checkout, type Files, readerOf } from './kit.ts'

export const VAULT = 'release/secrets.jwe'

export const keyIn = (files: Files): VaultKey => JSON.parse(String(files[SECRETS_KEY]))

/** The file's only version, opened with the checkout's key. */
export async function vaultIn(files: Files): Promise<IndexedVault> {
  const [version] = parseSecretsFile(String(files[VAULT]), VAULT).signed
  const developer = await readDeveloperKey(readerOf(files))
  const vault = version && developer && (await openSigned(version, developer))
  if (vault === undefined) throw new Error('the key does not open the file')
  return vault
}

export async function encodeUnsigned(
  { content: { values, references }, index }: IndexedVault,
  key: VaultKey,
  { recipients, hasIndex = true }: { recipients?: readonly string[]; hasIndex?: boolean } = {},
): Promise<string> {
  const { keys, unsigned: _, lineage, ...rest } = index
  const encrypter = new Encrypter()
  for (const recipient of recipients ?? []) encrypter.addRecipient(recipient)
  const team = recipients && {
    recipients,
    wrappedKey: Buffer.from(await encrypter.encrypt(JSON.stringify(key))).toString('base64'),
  }
  const [verificationKey = verificationKeyOf(key)] = Object.values(keys)
  const header = { eigenx: { version: 1, ...rest, verificationKey, team }, eigenx_lineage: lineage }
  const jwe = await new CompactEncrypt(Buffer.from(JSON.stringify({ values, references })))
    .setProtectedHeader({ alg: 'dir', enc: 'A256GCM', ...(hasIndex && header) })
    .encrypt(Buffer.from(key.storage, 'hex'))
  return `${jwe}\n`
}

/** As on a machine that has the key, but has never used these secrets. */
export function forgetTeams(files: Files): void {
  for (const path of Object.keys(files)) if (path.startsWith(KNOWN_TEAMS)) delete files[path]
}

/** @param options.storage - The key of a shared file. */
export async function makeUnsigned(
  { files }: Checkout,
  options: { recipients?: readonly string[]; storage?: string; hasIndex?: boolean } = {},
): Promise<void> {
  const own = keyIn(files)
  const key = { ...own, storage: options.storage ?? own.storage }
  files[VAULT] = await encodeUnsigned(await vaultIn(files), key, options)
  forgetTeams(files)
}

/** Rewrites the vault without its index, as 30861f9 stored it. */
export const dropIndex = (own: Checkout): Promise<void> => makeUnsigned(own, { hasIndex: false })
