/** The lines of a `.env` file that a pod must not get as secrets. Pure. @module */
import { powerOf } from '../../assessment/variables.ts'
import { accountsIn, holdsKeyOf } from '../../secrets/account-keys.ts'
import { isMnemonicName } from '../../secrets/entries.ts'

type Variables = Readonly<Record<string, string>>

/** Our commands and EigenCompute's take the owner's key from these. */
export const OWNER_KEY_VARIABLES: readonly string[] = ['ECLOUD_PRIVATE_KEY', 'EIGENX_PRIVATE_KEY']
const CREDENTIALS: readonly string[] = [
  ...OWNER_KEY_VARIABLES,
  'EIGENX_KEYSTORE_PASSWORD',
  'EIGENX_KEYSTORE_PASSWORD_FILE',
  'EIGENX_SECRETS_KEY',
]

/**
 * The variables with this tool's own credentials. The owner's key counts under any name, because
 * deployment scripts often keep that key in PRIVATE_KEY.
 * @param owners - Addresses that own the app, as far as they are known.
 */
export function findCredentials(values: Variables, owners: readonly string[]): string[] {
  const accounts = [...owners, ...OWNER_KEY_VARIABLES.flatMap((name) => accountsIn(values[name]))]
  // The app's wallet has rules of its own.
  const isWallet = (name: string, value: string): boolean =>
    isMnemonicName(name) && accountsIn(value).length === 0
  return Object.entries(values).flatMap(([name, value]) =>
    CREDENTIALS.includes(name) || (!isWallet(name, value) && holdsKeyOf(value, accounts))
      ? name
      : [],
  )
}

/** Whether `inspect` fails a release that seals this variable. */
export const isRuntimeSetting = (name: string): boolean => powerOf(name) === 'loads'

export const explainCredential = (name: string): string =>
  `${name} is a credential that controls the app’s releases or secrets, so no pod should get it.`

export const explainSettings = (names: readonly string[]): string =>
  `A runtime can load code through such a setting, so "inspect" fails a release that seals one. If the app needs the setting, write ENV ${names[0]}=… in the Dockerfile, or { name: ${names[0]}, value: "…" } in pod.yaml. Both are public.`
