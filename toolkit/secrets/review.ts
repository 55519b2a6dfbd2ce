/** Finds values that were probably not meant to be sealed, before they are. It never quotes one. @module */
import * as z from 'zod'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { REGISTRY_CREDENTIALS } from '../../policy/prepare/guest-config.ts'
import { parseUtf8, tryJson } from '../../sdk/bytes.ts'
import { printable } from '../../sdk/node/printable.ts'
import { parseLogins } from '../oci/accounts.ts'
import { describeExpiry } from '../oci/pull-checks.ts'
import { isDevnet, isKnownMnemonic } from './known-mnemonics.ts'

export type Concern = {
  message: string
  /** Sealing it can lose a secret or funds, so a file of many values is refused for it. */
  isHarmful: boolean
}

/** How tools that encrypt `.env` files write a value. */
const CIPHERTEXTS: Readonly<Record<string, RegExp>> = {
  SOPS: /^ENC\[[A-Z0-9_]+,data:/,
  dotenvx: /^encrypted:[\w+/=-]{40}/,
  'Ansible Vault': /^(?:!vault[\s|]*)?\$ANSIBLE_VAULT;/,
  ejson: /^EJ\[1:/,
  Jasypt: /^ENC\([\w+/=]{16,}\)$/,
  Vault: /^vault:v\d+:[\w+/=]{16}/,
  age: /^(?:-----BEGIN AGE ENCRYPTED FILE|age-encryption\.org\/v1)/,
  PGP: /^-----BEGIN PGP MESSAGE/,
}

/** @returns The tool that encrypted the text, if it is one of those. */
export const findEncryption = (text: string): string | undefined =>
  Object.keys(CIPHERTEXTS).find((tool) => CIPHERTEXTS[tool]?.test(text.trim()))

export function reviewSecret(
  name: string,
  value: Uint8Array,
  config: EigenxConfig,
): Concern | undefined {
  const harmful = (message: string): Concern => ({ message, isHarmful: true })
  const doubtful = (message: string): Concern => ({ message, isHarmful: false })
  const text = parseUtf8(value) ?? ''
  const tool = /^DOTENV_VAULT_/.test(name) ? 'dotenv-vault' : findEncryption(text)
  if (tool !== undefined)
    return harmful(`${name} is still encrypted with ${tool}, and the app would get the ciphertext.`)
  if (isKnownMnemonic(text) && /^[a-z\s]+$/.test(text) && !isDevnet(config))
    return harmful(`${name} is a publicly known mnemonic: anyone can spend from its wallet.`)
  if (/^(?:op:\/\/|sealed\.eyJ)/.test(text))
    return doubtful(`${name} is a reference to a secret, and the app would get it unresolved.`)
  if (name !== REGISTRY_CREDENTIALS) return undefined
  const fault = findCredentialsFault(value)
  if (fault !== undefined)
    return doubtful(
      `The guest cannot use ${name}: ${fault}. It needs JSON in UTF-8 such as {"auths":{"ghcr.io":{"auth":"BASE64 of user:password"}}}.`,
    )
  const expiries = [...parseLogins(text)].flatMap(
    ([host, { user }]) => describeExpiry(printable(host), user, name) ?? [],
  )
  return expiries.length > 0 ? doubtful(expiries.join(' ')) : undefined
}

const Logins = z.object({
  auths: z.record(z.string(), z.looseObject({ auth: z.string().optional() })),
})

/** image-rs requires `auth` in every entry, and runs no credential helper. */
function findCredentialsFault(value: Uint8Array): string | undefined {
  if (value[0] === 0xef || value.includes(0)) return 'it has a byte order mark, or is UTF-16'
  const logins = Object.values(Logins.safeParse(tryJson(value)).data?.auths ?? {})
  if (logins.length === 0) return 'it is not JSON with logins under "auths"'
  const hasLogin = ({ auth = '' }): boolean => /^[^:]+:./s.test(`${Buffer.from(auth, 'base64')}`)
  if (logins.every(hasLogin)) return undefined
  return 'an entry of "auths" has no user and password in "auth", as when Docker keeps them in a credential helper'
}
