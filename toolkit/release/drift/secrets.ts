/** Finds the Kubernetes Secrets of a manifest that must not be committed. Pure. @module */
import * as z from 'zod'
import { PLACEHOLDER } from '../../../policy/prepare/marker.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'

/** A JWS, which `release prepare` writes for the CDH. */
const SIGNED_REFERENCE = /^sealed\.eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+$/
/** kubectl copies a Secret's values into this annotation. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration'

const Secret = z.strictObject({
  apiVersion: z.string().optional(),
  kind: z.string(),
  metadata: z.unknown(),
  type: z.string().nullish(),
  immutable: z.boolean().nullish(),
  data: z.record(z.string(), z.base64()).nullish(),
  stringData: z.record(z.string(), z.string()).nullish(),
})

/**
 * The Secrets in a document, also in lists and in custom resources that embed objects.
 * @param isObject - The value is a document or an item of a list, and so not a reference to a Secret.
 */
export function listSecrets(value: unknown, isObject: boolean): string[] {
  if (typeof value !== 'object' || value === null) return []
  if (Array.isArray(value)) return value.flatMap((item) => listSecrets(item, isObject))
  const { kind, metadata, data, stringData } = asRecord(value)
  if (kind === 'SecretList') return [kind]
  if (kind === 'Secret' && (isObject || (data ?? stringData) !== undefined))
    return holdsOnlyReferences(value) ? [] : [`Secret/${asRecord(metadata).name ?? ''}`]
  return Object.entries(value).flatMap(([key, member]) =>
    listSecrets(member, isObject && key === 'items'),
  )
}

function holdsOnlyReferences(secret: unknown): boolean {
  const { metadata, data, stringData } = Secret.safeParse(secret).data ?? {}
  const values = [
    ...Object.values(data ?? {}).map((value) => Buffer.from(value, 'base64').toString()),
    ...Object.values(stringData ?? {}),
  ].map((value) => value.trim())
  return (
    values.length > 0 &&
    values.every((value) => PLACEHOLDER.test(value) || SIGNED_REFERENCE.test(value)) &&
    !(LAST_APPLIED in asRecord(asRecord(metadata).annotations))
  )
}
