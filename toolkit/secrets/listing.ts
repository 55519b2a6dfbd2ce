/** What a folder's secrets offer to a pod, as far as that is known without their values. @module */

import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { activeGeneration } from '../../sdk/crypto/generation.ts'
import { generationOfEnvelope } from '../../sdk/crypto/ibe.ts'
import { UsageError } from '../io.ts'
import { type Delivery, isVariableName, MNEMONIC, nameOfEntry, referenceKey } from './entries.ts'
import { resolveReference } from './references.ts'
import type { StoredSecrets } from './store.ts'

export type ListedSecret = { name: string; delivery: Delivery; reference?: string }

export function listEntries(
  entries: Readonly<Record<string, string>>,
  references: Readonly<Record<string, string>>,
): ListedSecret[] {
  const known = new Map(Object.entries(references))
  return Object.keys(entries)
    .sort()
    .map((entry) => {
      const name = nameOfEntry(entry)
      const provider = name === entry ? 'eigenx' : 'kbs'
      const reference = known.get(referenceKey(name, provider))
      if (reference !== undefined) return { name, delivery: provider, reference }
      return { name: entry, delivery: isVariableName(entry) ? 'app-only' : 'resource' }
    })
}

export const listStored = ({ listing }: StoredSecrets): ListedSecret[] =>
  listEntries(listing?.summary.entries ?? {}, listing?.references ?? {})

/** @returns `undefined` if the secrets cannot be listed. */
export function hasEntry(
  { listing, encryptedEnv }: StoredSecrets,
  entry: string,
): boolean | undefined {
  if (listing === undefined) return encryptedEnv === '' ? false : undefined
  return Object.hasOwn(listing.keys, entry) || Object.hasOwn(listing.summary.entries, entry)
}

/** Whether the CDH could open a reference; `undefined` if the secrets cannot be listed. */
export async function opensReference(
  secrets: StoredSecrets,
  reference: string,
): Promise<boolean | undefined> {
  const keys = secrets.listing?.keys
  return hasEntry(secrets, (keys && (await resolveReference(reference, keys))) ?? '')
}

/** @throws UsageError if the secrets are sealed to another key than pods with `config` get */
export function checkTarget(folder: string, secrets: StoredSecrets, config: EigenxConfig): void {
  checkApp(folder, secrets, config)
  const [sealed, active] = [sealedGeneration(secrets), activeGeneration(config.keyGenerations)]
  if (secrets.encryptedEnv === '' || sealed === active) return
  const remedy = secrets.jwe === undefined ? `"encrypt --generation ${active}"` : '"secrets reseal"'
  throw new UsageError(
    `the secrets in ${folder} are sealed to key generation ${sealed}, but ${active} is first in key_generations: check eigenx.toml, or run ${remedy}`,
  )
}

export const sealedGeneration = ({ encryptedEnv }: StoredSecrets): number =>
  generationOfEnvelope(Buffer.from(encryptedEnv, 'hex'))

/** @throws UsageError if the secrets are sealed to another app or operator set than `config` names */
export function checkApp(folder: string, { index }: StoredSecrets, config: EigenxConfig): void {
  if (index === undefined) return
  const { appId, masterPublicKey } = index.target
  const other =
    appId !== config.appId
      ? `app ${appId}, not to ${config.appId} (letter case counts)`
      : (config.operators.masterPublicKey ?? masterPublicKey) !== masterPublicKey
        ? 'another master public key'
        : undefined
  if (other !== undefined)
    throw new UsageError(
      `the secrets in ${folder} are sealed to ${other}: check eigenx.toml, or run "secrets reseal" and "release prepare" to give them to this app`,
    )
}

export const describeConflicts = (names: readonly string[]): string =>
  `Two merged branches changed ${names.join(', ')} differently. Decide with "secrets set" or "secrets rm".`

/** @throws UsageError if no pod with `config` could start with these secrets */
export function checkUsable(folder: string, secrets: StoredSecrets, config: EigenxConfig): void {
  if (secrets.jwe !== undefined && secrets.encryptedEnv === '')
    throw new UsageError(`${folder} lacks encryptedEnv.hex: restore it, or run "secrets reseal"`)
  const conflicts = secrets.index?.lineage.conflicts ?? []
  if (conflicts.length > 0) throw new UsageError(describeConflicts(conflicts))
  if (secrets.hasInvalidMnemonic === true)
    throw new UsageError(
      `the secret ${MNEMONIC} in ${folder} is not a BIP-39 mnemonic: set it again`,
    )
  checkTarget(folder, secrets, config)
  const ignored = `${MNEMONIC}_${activeGeneration(config.keyGenerations)}`
  if (config.keyGenerations !== undefined && hasEntry(secrets, ignored) === true)
    throw new UsageError(
      `${folder} has a secret ${ignored}, which pods would ignore: the active generation's wallet is ${MNEMONIC}; rename it`,
    )
  const isImported = hasEntry(secrets, MNEMONIC)
  if (config.mnemonic !== undefined && isImported === (config.mnemonic === 'derived'))
    throw new UsageError(
      `eigenx.toml has mnemonic = "${config.mnemonic}", but ${folder} has ${isImported ? 'a' : 'no'} secret ${MNEMONIC}; ${isImported ? 'correct that line if needed, and run "release prepare" again' : `to keep the app’s wallet, run "secrets set ${MNEMONIC}" with the same mnemonic. Writing "derived" there gives the app another wallet`}`,
    )
}
