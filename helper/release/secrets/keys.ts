/**
 * The keys that open `secrets.jwe`. A developer's own key file opens their vaults directly. A shared
 * vault has a key of its own, encrypted with age to each recipient.
 * @module
 */
import { hkdfSync, randomBytes } from 'node:crypto'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { bech32 } from '@scure/base'
import { Decrypter, Encrypter, identityToRecipient } from 'age-encryption'
import * as z from 'zod'
import { toBase64, tryJson } from '../../../sdk/bytes.ts'
import { readEnvironment } from '../../../sdk/client/node-http.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { type Io, makeOutputFolder, readIfThere, UsageError, writeOutput } from '../io.ts'

export const SECRETS_KEY = join(homedir(), '.config/eigenx-tee/secrets-key.json')

const KEY_VARIABLE = 'EIGENX_SECRETS_KEY'
const KEY_FILE = { field: 'a secrets key', maxBytes: 8192 }

const VaultKey = z.strictObject({
  /** ES256 private JWK; signs sealed references. */
  signing: z.object({
    kty: z.literal('EC'),
    crv: z.literal('P-256'),
    x: z.string(),
    y: z.string(),
    d: z.string(),
  }),
  /** AES-256 key of `secrets.jwe`, hex. */
  storage: z.string().regex(/^[0-9a-f]{64}$/),
})
export type VaultKey = z.infer<typeof VaultKey>

export type DeveloperKey = {
  /** age identity. */
  identity: string
  /** Its public key, `age1…`. */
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
    io.err(`made ${file}: back it up, you need it to change your secrets`)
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

/** @returns An age file in base64. @throws UsageError */
export async function wrapVaultKey(key: VaultKey, recipients: readonly string[]): Promise<string> {
  try {
    const encrypter = new Encrypter()
    for (const recipient of recipients) encrypter.addRecipient(recipient)
    return toBase64(await encrypter.encrypt(JSON.stringify(key)))
  } catch {
    throw new UsageError('expected an age recipient (age1…), as "secrets public-key" prints it')
  }
}

export async function unwrapVaultKey(
  wrapped: string,
  { identity }: DeveloperKey,
): Promise<VaultKey | undefined> {
  const decrypter = new Decrypter()
  decrypter.addIdentity(identity)
  const text = await decrypter.decrypt(Buffer.from(wrapped, 'base64'), 'text').catch(() => '')
  return VaultKey.safeParse(tryJson(text)).data
}

async function parseDeveloperKey(text: string, source: string): Promise<DeveloperKey> {
  const own = VaultKey.safeParse(tryJson(text)).data
  const identity = own ? identityOf(own) : (/^[ \t]*(AGE-SECRET-KEY-\S+)/m.exec(text)?.[1] ?? '')
  try {
    return { own, identity, recipient: await identityToRecipient(identity) }
  } catch {
    throw new UsageError(`${source}: expected the content of a secrets key file or an age identity`)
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
