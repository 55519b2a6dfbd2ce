/** Web3 keystores (Secret Storage version 3), as geth, Foundry and ethers write them. @module */

import * as Keystore from 'ox/Keystore'
import * as z from 'zod'
import { concatBytes, tryJson } from '../../sdk/bytes.ts'
import { readJsonDocument } from '../../sdk/node/documents.ts'

/** n·r·p, twice that of geth's default. */
const MAX_SCRYPT_COST = 2 ** 22
const MAX_PBKDF2_ROUNDS = 2 ** 21

/** ethers also accepts a `0x` prefix and upper case. */
const hex = (bytes: string): z.ZodType<string> =>
  z
    .string()
    .regex(new RegExp(`^(?:0x)?(?:[0-9a-f]{2}){${bytes}}$`, 'i'))
    .transform((text) => text.toLowerCase().replace('0x', ''))
const count = z.int().min(1)
/** Only the first 32 bytes are used, and they do not depend on `dklen`. */
const Derivation = z.object({
  dklen: z
    .int()
    .min(32)
    .transform(() => 32),
  salt: hex('1,128'),
})
const Cipher = z.object({
  cipher: z.literal('aes-128-ctr'),
  cipherparams: z.object({ iv: hex('16') }),
  // Early versions of geth dropped leading zero bytes of the key.
  ciphertext: hex('30,32'),
  mac: hex('32'),
})
const Crypto = z.discriminatedUnion('kdf', [
  Cipher.extend({
    kdf: z.literal('scrypt'),
    kdfparams: Derivation.extend({ n: count, r: count, p: count }).refine(
      ({ n, r, p }) => n * r * p <= MAX_SCRYPT_COST,
      `n·r·p exceeds ${MAX_SCRYPT_COST}`,
    ),
  }),
  Cipher.extend({
    kdf: z.literal('pbkdf2'),
    kdfparams: Derivation.extend({
      c: count.max(MAX_PBKDF2_ROUNDS),
      prf: z.literal('hmac-sha256'),
    }),
  }),
])
/** ethers writes `Crypto`. */
const File = z.object({ crypto: Crypto.optional(), Crypto: Crypto.optional() })

/** @returns `undefined` for anything else, or for a key derivation above the limits. */
export function parseKeystore(text: string): Keystore.Keystore | undefined {
  const { data } = File.safeParse(tryJson(text))
  const crypto = data?.crypto ?? data?.Crypto
  return crypto && { crypto, id: '', version: 3 }
}

/** Why `parseKeystore` refused the text. */
export function describeKeystoreProblem(text: string): string {
  const name = 'Crypto' in Object(tryJson(text)) ? 'Crypto' : 'crypto'
  return readJsonDocument(z.object({ [name]: Crypto }), text).problem ?? 'crypto is not valid'
}

/**
 * @param given - A password, or the text of a password file. Tools interpret it differently: geth
 * uses a file's first line, Foundry trims its end, and ethers applies Unicode NFKC.
 * @returns `undefined` for a wrong password.
 */
export function openKeystore(keystore: Keystore.Keystore, given: string): Uint8Array | undefined {
  const [firstLine = ''] = given.split(/[\r\n]/)
  const forms = [firstLine, given.replace(/\n$/, ''), given.trimEnd(), given]
  for (const password of new Set(forms.flatMap((form) => [form, form.normalize('NFKC')]))) {
    const key = decrypt(keystore, password)
    if (key !== undefined) return concatBytes(new Uint8Array(32 - key.length), key)
  }
  return undefined
}

function decrypt(keystore: Keystore.Keystore, password: string): Uint8Array | undefined {
  try {
    return Keystore.decrypt(keystore, Keystore.toKey(keystore, { password }), { as: 'Bytes' })
  } catch {
    return undefined
  }
}
