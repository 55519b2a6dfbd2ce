/**
 * A developer's key: age identities, which decrypt and sign `secrets.jwe`, and a key that signs sealed
 * references. None of them is ever written into a release folder.
 * @module
 */

import { hkdfSync, randomBytes } from 'node:crypto'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { p256 } from '@noble/curves/nist.js'
import { bech32 } from '@scure/base'
import { Decrypter, Encrypter, identityToRecipient } from 'age-encryption'
import * as z from 'zod'
import { toBase64Url, tryJson } from '../../sdk/bytes.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import {
  cleanRecipient,
  describeWrongKey,
  describeWrongRecipient,
} from '../../sdk/node/age-recipient.ts'
import { readJsonDocument } from '../../sdk/node/documents.ts'
import { createKeyPair } from '../../sdk/node/key-pair.ts'
import { type Io, makeOutputFolder, readIfThere, UsageError, writeOutput } from '../io.ts'
import { result, tellUser } from '../notices.ts'
import { shortenPath } from '../terminal.ts'
import type { Signer } from './signature.ts'

export const SECRETS_KEY = join(homedir(), '.config/eigenx-tee/secrets-key.json')

const KEY_VARIABLE = 'EIGENX_SECRETS_KEY'
const KEY_FILE = { field: 'a secrets key', maxBytes: 64 * 1024 }

export const VaultKey = z.strictObject({
  /** ES256 private JWK; signs sealed references. */
  signing: z.object({
    kty: z.literal('EC'),
    crv: z.literal('P-256'),
    x: z.string(),
    y: z.string(),
    d: z.string(),
  }),
  /** Hex. The seed of the age identity, and the AES-256 key of an unsigned `secrets.jwe`. */
  storage: z.string().regex(/^[0-9a-f]{64}$/),
})
export type VaultKey = z.infer<typeof VaultKey>
export type ReferenceKey = Pick<VaultKey, 'signing'>

export type DeveloperKey = {
  /** age identities, of which a key file may have several. */
  identities: readonly string[]
  /** Their public keys, `age1…`. */
  recipients: readonly string[]
  /** The first of them. */
  recipient: string
  /** Absent for a plain age identity. */
  own: VaultKey | undefined
}

/** From `path`, else `EIGENX_SECRETS_KEY`, else the default file. @throws UsageError */
export async function readDeveloperKey(io: Io, path?: string): Promise<DeveloperKey | undefined> {
  const variable = path === undefined ? readEnvironment(KEY_VARIABLE) : undefined
  if (variable) return parseDeveloperKey(variable, KEY_VARIABLE)
  const text = await readIfThere(io, path ?? SECRETS_KEY, KEY_FILE)
  return text === undefined ? undefined : parseDeveloperKey(text, path ?? SECRETS_KEY)
}

export async function ensureDeveloperKey(io: Io, path?: string): Promise<DeveloperKey> {
  const found = await readDeveloperKey(io, path)
  if (found !== undefined) return found
  const file = path ?? SECRETS_KEY
  await makeOutputFolder(io, dirname(file))
  return io.withLock(file, async () => {
    // A command in another project may have created it meanwhile.
    const created = await readDeveloperKey(io, file)
    if (created !== undefined) return created
    const text = `${JSON.stringify(newVaultKey())}\n`
    await writeOutput(io, file, text)
    tellUser(
      io,
      result(`Made ${shortenPath(file)}: back it up, you need it to change your secrets.`),
    )
    return parseDeveloperKey(text, file)
  })
}

export function newVaultKey(): VaultKey {
  const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
  return VaultKey.parse({
    signing: privateKey.export({ format: 'jwk' }),
    storage: randomBytes(32).toString('hex'),
  })
}

/** @param file - An age file in base64. @returns Its JSON; `undefined` if this key does not open it. */
export async function decryptWith({ identities }: DeveloperKey, file: string): Promise<unknown> {
  const decrypter = new Decrypter()
  for (const identity of identities) decrypter.addIdentity(identity)
  return tryJson(await decrypter.decrypt(Buffer.from(file, 'base64'), 'text').catch(() => ''))
}

/** The first identity of a key file that is on all of these lists. */
export function signerIn(
  { identities, recipients }: DeveloperKey,
  ...lists: readonly (readonly string[])[]
): Signer | undefined {
  return identities
    .map((identity, at) => ({ identity, recipient: recipients[at] ?? '' }))
    .find(({ recipient }) => lists.every((list) => list.includes(recipient)))
}

/** The key with which this developer signs sealed references. An age identity derives one. */
export function referenceKeyOf({ own }: DeveloperKey, { identity }: Signer): ReferenceKey {
  if (own !== undefined) return own
  const seed = hkdfSync('sha256', identity, '', 'eigenx-tee/reference-key/v1', 48)
  return { signing: jwkOf(p256.utils.randomSecretKey(new Uint8Array(seed))) }
}

/** Whether the public half belongs to the private one. */
export function isKeyPair({ signing }: ReferenceKey): boolean {
  const secret = Buffer.from(signing.d, 'base64url')
  const derived = p256.utils.isValidSecretKey(secret) ? jwkOf(secret) : undefined
  return derived?.x === signing.x && derived.y === signing.y
}

function jwkOf(secret: Uint8Array): VaultKey['signing'] {
  const point = p256.getPublicKey(secret, false)
  const [x = '', y = '', d = ''] = [point.subarray(1, 33), point.subarray(33), secret].map(
    toBase64Url,
  )
  return { kty: 'EC', crv: 'P-256', x, y, d }
}

async function parseDeveloperKey(text: string, source: string): Promise<DeveloperKey> {
  const own = VaultKey.safeParse(tryJson(text)).data
  const lines = text
    .split('\n')
    .flatMap((line) => /^AGE-SECRET-KEY-\S+/.exec(line.trim())?.[0] ?? [])
  const identities = own ? [identityOf(own)] : lines
  const recipients = await Promise.all(identities.map(identityToRecipient)).catch(() => [])
  const [recipient] = recipients
  if (recipient !== undefined) return { own, identities, recipients, recipient }
  throw new UsageError(
    `${source}: expected the content of a secrets key file or an age identity${describeKeyFile(text, lines.length > 0)}`,
  )
}

function describeKeyFile(text: string, hasIdentity: boolean): string {
  if (hasIdentity) return ', but found a damaged age identity'
  if (text.trimStart().startsWith('{')) return `: ${readJsonDocument(VaultKey, text).problem}`
  if (text.trim() === '') return ', but it is empty'
  const cleaned = cleanRecipient(text)
  return describeWrongKey(cleaned) || (cleaned.startsWith('age1') ? ', but found a public key' : '')
}

/**
 * A recipient as it is pasted, or read from a file with comments or Windows line ends.
 * @throws UsageError, which never quotes the text
 */
export function parseRecipient(given: string): string {
  const text = cleanRecipient(given)
  try {
    new Encrypter().addRecipient(text)
    return text
  } catch {
    throw new UsageError(
      `expected an age recipient (age1…), as "secrets public-key" prints it${describeWrongRecipient(text)}`,
    )
  }
}

/** Derived, so that every existing key file can be a recipient. */
function identityOf({ storage }: VaultKey): string {
  const secret = hkdfSync(
    'sha256',
    Buffer.from(storage, 'hex'),
    '',
    'eigenx-tee/age-identity/v1',
    32,
  )
  return bech32.encodeFromBytes('AGE-SECRET-KEY-', new Uint8Array(secret)).toUpperCase()
}
