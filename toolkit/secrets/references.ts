/**
 * Sealed references: the signed `sealed.…` values by which a manifest names a secret. They are the
 * "vault" type of guest-components (see the sealed secrets of the CDH).
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { CompactSign, compactVerify } from 'jose'
import * as z from 'zod'
import { KEY_RESOURCE, VARIABLES } from '../../helper/broker/resources.ts'
import { nameOfPlaceholder } from '../../policy/prepare/marker.ts'
import { toBase64, tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import { fingerprint } from '../chain/release-info.ts'
import { isMnemonicName, isVariableName, type Provider } from './entries.ts'
import type { ReferenceKey } from './keys.ts'

export const VerificationKey = z.object({
  kty: z.string(),
  crv: z.string(),
  x: z.string(),
  y: z.string(),
})
export type VerificationKey = z.infer<typeof VerificationKey>
/** By the entry from which the CDH takes each. Every author signs references with their own. */
export type VerificationKeys = Record<string, VerificationKey>

/**
 * `name` becomes the secret's. In an envelope of eigenx-kms-go, `name` is the app, and `annotations.key`
 * is the secret. Our CDH plugin (helper/deploy/hub/eigenx.rs) has the same rule.
 */
const Payload = z
  .object({
    name: z.string(),
    provider: z.enum(['kbs', 'eigenx']),
    annotations: z.object({ key: z.string() }).optional().catch(undefined),
  })
  .transform(({ name, provider, annotations }) => ({
    name: provider === 'eigenx' ? (annotations?.key ?? name) : name,
    provider,
  }))

export const verificationKeyOf = ({
  signing: { kty, crv, x, y },
}: ReferenceKey): VerificationKey => ({
  kty,
  crv,
  x,
  y,
})

export const verificationEntries = (keys: VerificationKeys): Record<string, string> =>
  Object.fromEntries(
    Object.entries(keys).map(([entry, key]) => [entry, toBase64(utf8ToBytes(JSON.stringify(key)))]),
  )

/** For an environment whose references all have this key. */
export const verificationEntry = (key: ReferenceKey): Record<string, string> =>
  verificationEntries({ [KEY_RESOURCE]: verificationKeyOf(key) })

/** Adds the public half of `key` to `keys`. @returns Its entry. */
export function addVerificationKey(keys: VerificationKeys, key: ReferenceKey): string {
  const own = verificationKeyOf(key)
  const isFirst = isDeepStrictEqual(keys[KEY_RESOURCE] ?? own, own)
  const entry = isFirst ? KEY_RESOURCE : `${KEY_RESOURCE}-${fingerprint(own.x)}`
  keys[entry] = own
  return entry
}

export async function signReference(
  key: ReferenceKey,
  name: string,
  provider: Provider,
  keyEntry = KEY_RESOURCE,
): Promise<string> {
  const payload = {
    version: '0.1.0',
    type: 'vault',
    name: provider === 'kbs' ? `kbs:///${VARIABLES}${name}` : name,
    provider,
    provider_settings: {},
    annotations: {},
  }
  const jws = await new CompactSign(utf8ToBytes(JSON.stringify(payload)))
    .setProtectedHeader({ alg: 'ES256', kid: `kbs:///${keyEntry}` })
    .sign({ ...key.signing })
  return `sealed.${jws}`
}

/** The entry that the CDH would get for a reference; `undefined` if it would get none. */
export async function resolveReference(
  reference: string,
  keys: VerificationKeys,
): Promise<string | undefined> {
  const jws = reference.slice('sealed.'.length)
  const keyFor = ({ kid }: { kid?: string }): object => ({
    ...Object.entries(keys).find(([entry]) => kid === `kbs:///${entry}`)?.[1],
  })
  const verified = await compactVerify(jws, keyFor).catch(() => undefined)
  if (verified === undefined) return undefined
  const { data } = Payload.safeParse(tryJson(verified.payload))
  if (data === undefined || isMnemonicName(data.name)) return undefined
  if (data.provider === 'eigenx') return data.name
  const uri = data.name.replace('kbs+eigenx:///', `kbs:///${VARIABLES}`)
  return /^kbs:\/\/\/([^/]+\/[^/]+\/[^/]+)$/.exec(uri)?.[1]
}

/** The secret that a reference or a placeholder `sealed.NAME` names. Verifies nothing. */
export function secretNamedBy(value: string): string {
  const [, placeholder = '', payload = ''] = value.split('.')
  const { data } = Payload.safeParse(tryJson(Buffer.from(payload, 'base64url')))
  return data?.name.split('/').at(-1) ?? placeholder
}

/** The CDH provider that a reference names. Verifies nothing. */
export const providerOf = (reference: string): Provider | undefined =>
  Payload.safeParse(tryJson(Buffer.from(reference.split('.')[2] ?? '', 'base64url'))).data?.provider

/**
 * The secret's name in an envelope: a reference with the provider eigenx. Verifies nothing, because the agent
 * policy pins the name.
 */
export function nameInEnvelope(value: string): string | undefined {
  const payload = /^sealed\.[^.\s]*\.([^.\s]+)\.[^.\s]*$/.exec(value)?.[1] ?? ''
  const { data } = Payload.safeParse(tryJson(Buffer.from(payload, 'base64url')))
  return data?.provider === 'eigenx' ? data.name : undefined
}

/** The secret that the container guard supplies for a placeholder or an envelope. */
export function secretForGuard(value: string): string | undefined {
  const name = nameInEnvelope(value)
  if (name === undefined) return nameOfPlaceholder(value)
  // A reviewer must be able to read that a container gets the wallet.
  return isVariableName(name) && !isMnemonicName(name) ? name : undefined
}

/** The references in an agent policy. */
export const findReferences = (policy: string): string[] =>
  policy.match(/(?<=["=])sealed\.eyJ[\w-]+\.[\w-]+\.[\w-]+(?=")/g) ?? []
