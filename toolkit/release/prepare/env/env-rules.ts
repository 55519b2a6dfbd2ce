/** The lines of a `.env` file that a pod must not get as secrets. Pure. @module */
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { toHex } from '../../../../sdk/bytes.ts'
import { isMnemonic } from '../../../../sdk/crypto/mnemonic.ts'
import { evmAccount } from '../../../../sdk/crypto/wallets.ts'
import { powerOf } from '../../../assessment/variables.ts'
import { isMnemonicName } from '../../../secrets/entries.ts'
import { isKnownMnemonic } from '../../../secrets/known-mnemonics.ts'

type Variables = Readonly<Record<string, string>>

/** Our commands and EigenCompute's take the owner's key from these. */
export const OWNER_KEY_VARIABLES: readonly string[] = ['ECLOUD_PRIVATE_KEY', 'EIGENX_PRIVATE_KEY']
const CREDENTIALS: readonly string[] = [
  ...OWNER_KEY_VARIABLES,
  'EIGENX_KEYSTORE_PASSWORD',
  'EIGENX_KEYSTORE_PASSWORD_FILE',
  'EIGENX_SECRETS_KEY',
]

/** The addresses, in lower case, of the private keys that a value holds in hex. */
export function accountsIn(value = ''): string[] {
  return [...value.matchAll(/\b(?:0x)?([0-9a-f]{64})\b/gi)]
    .map(([, hex = '']) => Buffer.from(hex, 'hex'))
    .filter((key) => secp256k1.utils.isValidSecretKey(key))
    .map((key) => toHex(keccak_256(secp256k1.getPublicKey(key, false).subarray(1)).subarray(12)))
}

const PHRASE_ACCOUNTS = 10

/**
 * The first addresses, in lower case, of a value that is a seed phrase. The app's wallet and publicly
 * known phrases have rules of their own.
 */
function accountsOfPhrase(name: string, value = ''): string[] {
  const phrase = (value.toLowerCase().match(/[a-z]+/g) ?? []).join(' ')
  if (isMnemonicName(name) || isKnownMnemonic(phrase) || !isMnemonic(phrase)) return []
  return Array.from({ length: PHRASE_ACCOUNTS }, (_, at) =>
    evmAccount(phrase, at).address.toLowerCase(),
  )
}

/**
 * The variables with this tool's own credentials. The owner's key counts under any name, because
 * deployment scripts often keep that key in PRIVATE_KEY.
 * @param owners - Addresses that own the app, as far as they are known.
 */
export function findCredentials(values: Variables, owners: readonly string[]): string[] {
  const accounts = new Set([
    ...owners.map((owner) => owner.toLowerCase()),
    ...OWNER_KEY_VARIABLES.flatMap((name) => accountsIn(values[name])),
  ])
  return Object.keys(values).filter(
    (name) =>
      CREDENTIALS.includes(name) ||
      (accounts.size > 0 &&
        [...accountsIn(values[name]), ...accountsOfPhrase(name, values[name])].some((one) =>
          accounts.has(one),
        )),
  )
}

/** Whether `inspect` fails a release that seals this variable. */
export const isRuntimeSetting = (name: string): boolean => powerOf(name) === 'loads'

export const explainCredential = (name: string): string =>
  `${name} is a credential that controls the app’s releases or secrets, so no pod should get it.`

export const explainSettings = (names: readonly string[]): string =>
  `A runtime can load code through such a setting, so "inspect" fails a release that seals one. If the app needs the setting, write ENV ${names[0]}=… in the Dockerfile, or { name: ${names[0]}, value: "…" } in pod.yaml. Both are public.`
