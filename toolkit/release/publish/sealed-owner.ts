/** `secrets import` may not know the app's owner, but a command that publishes does. @module */
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { printable } from '../../../sdk/node/printable.ts'
import { type Io, UsageError } from '../../io.ts'
import { holdsKeyOf } from '../../secrets/account-keys.ts'
import type { SecretsFiles } from '../../secrets/edit.ts'
import { isMnemonicName, nameOfEntry } from '../../secrets/entries.ts'
import { unlockSecrets } from '../../secrets/store.ts'

/**
 * Finds nothing if the user cannot open the secrets, as in a CI job without a secrets key.
 * @returns What to tell the user if a secret holds the private key or seed phrase of one of `owners`.
 */
export async function findSealedOwner(
  io: Io,
  files: Omit<SecretsFiles, 'config'>,
  { appId, operators }: EigenxConfig,
  owners: readonly string[],
): Promise<string | undefined> {
  if (owners.length === 0) return undefined
  const app = { appId, masterPublicKey: operators.masterPublicKey ?? '' }
  const opened = await unlockSecrets(io, files.release, { ...files, app }).catch((error) => {
    if (error instanceof UsageError || isEigenxError(error)) return undefined
    throw error
  })
  for (const [entry, stored] of Object.entries(opened?.vault.content.values ?? {})) {
    const value = entry.includes('/') ? Buffer.from(stored, 'base64').toString() : stored
    // The name does not count: an app may hold another account's ECLOUD_PRIVATE_KEY on purpose.
    if (!holdsKeyOf(value, owners)) continue
    const name = printable(nameOfEntry(entry))
    const ofWallet = isMnemonicName(name)
      ? ', which changes the app’s wallet, and delete its line in .env'
      : ''
    return `the secret ${name} holds the key that controls the app’s releases. Run "secrets rm ${name}"${ofWallet}. If a release had the key, or the app needs it, give the app another owner with "release transfer".`
  }
  return undefined
}
