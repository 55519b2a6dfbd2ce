/** `secrets import` may not know the app's owner, but `deploy` does. @module */
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { printable } from '../../../sdk/node/printable.ts'
import { type Io, UsageError } from '../../io.ts'
import type { SecretsFiles } from '../../secrets/edit.ts'
import { isMnemonicName, nameOfEntry } from '../../secrets/entries.ts'
import { unlockSecrets } from '../../secrets/store.ts'
import { findCredentials } from '../prepare/env/env-rules.ts'
import { readOwners } from '../prepare/env/owners.ts'

/**
 * Checks nothing if the user cannot open the secrets, as in a CI job without a secrets key.
 * @param signer - Unknown in a dry run.
 * @throws UsageError if a secret holds the signer's private key or seed phrase
 */
export async function refuseSealedOwner(
  io: Io,
  files: SecretsFiles,
  { appId, operators }: EigenxConfig,
  signer: string | undefined,
): Promise<void> {
  const app = { appId, masterPublicKey: operators.masterPublicKey ?? '' }
  const opened = await unlockSecrets(io, files.release, { ...files, app }).catch((error) => {
    if (error instanceof UsageError || isEigenxError(error)) return undefined
    throw error
  })
  const owners = signer === undefined ? await readOwners(io, files.config) : [signer]
  for (const [entry, stored] of Object.entries(opened?.vault.content.values ?? {})) {
    const value = entry.includes('/') ? Buffer.from(stored, 'base64').toString() : stored
    // The name does not count: an app may hold another account's ECLOUD_PRIVATE_KEY on purpose.
    if (findCredentials({ value }, owners).length === 0) continue
    const name = printable(nameOfEntry(entry))
    const ofWallet = isMnemonicName(name)
      ? ', which changes the app’s wallet, and delete its line in .env'
      : ''
    throw new UsageError(
      `the secret ${name} holds the key that controls the app’s releases, so nothing was published. Run "secrets rm ${name}"${ofWallet}. If a release had the key, or the app needs it, give the app another owner with "release transfer".`,
    )
  }
}
