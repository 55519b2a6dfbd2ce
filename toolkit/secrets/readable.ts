/** The sealed values of a folder, for the checks that compare them with something else. @module */
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { type Io, UsageError } from '../io.ts'
import { nameOfEntry } from './entries.ts'
import { unlockSecrets } from './store.ts'
import type { SecretsFiles } from './transaction.ts'

/** By the secret's name. */
export type SealedValues = ReadonlyMap<string, string>

/** Has no value if the user cannot open the secrets, as in a CI job without a secrets key. */
export async function readSealedValues(
  io: Io,
  files: Omit<SecretsFiles, 'config'>,
  { appId, operators }: EigenxConfig,
): Promise<SealedValues> {
  const app = { appId, masterPublicKey: operators.masterPublicKey ?? '' }
  const opened = await unlockSecrets(io, files.release, { ...files, app }).catch((error) => {
    if (error instanceof UsageError || isEigenxError(error)) return undefined
    throw error
  })
  return new Map(
    Object.entries(opened?.vault.content.values ?? {}).map(([entry, stored]) => [
      nameOfEntry(entry),
      entry.includes('/') ? Buffer.from(stored, 'base64').toString() : stored,
    ]),
  )
}
