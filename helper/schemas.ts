/**
 * The requests of the socket API as data: the routes parse with these schemas, and `api.ts` describes
 * them.
 * @module
 */
import * as z from 'zod'
import { KEY_ALGORITHMS } from '../sdk/client/algorithms.ts'
import { MAX_GENERATION } from '../sdk/crypto/generation.ts'
import { MAX_TLS_KEY_VERSION } from '../sdk/crypto/tls-keys.ts'

const label = z
  .string()
  .min(1)
  .max(256)
  .regex(/^[\x20-\x7e]+$/, 'expected printable ASCII')
const scope = z
  .union(
    [
      z.templateLiteral([
        z.union([z.literal('release:'), z.literal('instance:')]),
        z.string().regex(/[A-Za-z0-9._:-]{1,128}/),
      ]),
      z.literal('app'),
    ],
    'expected app, release:NAME or instance:NAME',
  )
  .default('app')
/** Default: the active key generation. */
const generation = z.int().min(0).max(MAX_GENERATION).optional()
const provable = z.enum(['evm', 'solana', 'tls', ...KEY_ALGORITHMS]).exclude(['raw'])
const domain = z
  .string()
  .max(253)
  .regex(
    /^(\*\.)?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/,
    'expected a lower-case DNS name',
  )

export const requests = {
  GetMnemonic: z.strictObject({
    words: z.literal([12, 24]).optional(),
    scope,
    generation,
  }),
  GetAddresses: z.strictObject({
    count: z.int().min(1).max(100).default(1),
    start: z.int().min(0).max(1_000_000).default(0),
    generation,
  }),
  GetKey: z.strictObject({
    path: label,
    algorithm: z.enum(KEY_ALGORITHMS).default('secp256k1'),
    scope,
    generation,
  }),
  ProveKey: z.strictObject({
    path: label.optional(),
    algorithm: provable.default('secp256k1'),
    domain: domain.optional(),
    version: z.int().min(0).max(MAX_TLS_KEY_VERSION).optional(),
    scope,
    generation,
  }),
  Attest: z.strictObject({
    data: z.string().regex(/^([0-9a-f]{2}){1,4096}$/, 'expected 1 to 4096 bytes in lower-case hex'),
    generation,
  }),
  RequestSession: z.strictObject({ publicKey: z.string().max(8192) }),
  GetTlsKey: z.strictObject({
    kind: z.enum(['tls', 'acme-account']).default('tls'),
    domain: domain.optional(),
    version: z.int().min(0).max(MAX_TLS_KEY_VERSION).default(0),
    generation,
  }),
  GetStorageKey: z.strictObject({ name: label.optional(), generation }),
  GetSecret: z.strictObject({ name: z.string().min(1).max(512).optional() }),
  Info: z.strictObject({ generation }),
  Refresh: z.strictObject({}),
  Doctor: z.strictObject({}),
  Version: z.strictObject({}),
} as const

export type Endpoint = keyof typeof requests
export type EndpointRequest<E extends Endpoint> = z.infer<(typeof requests)[E]>

export const healthResponse = z.strictObject({
  status: z.enum(['starting', 'retrying', 'ready']),
  attempts: z.int(),
  code: z.string().optional(),
  message: z.string().optional(),
  refusals: z
    .array(z.strictObject({ operator: z.string(), code: z.string(), message: z.string() }))
    .readonly()
    .optional(),
  marks: z.array(z.string()).readonly().optional(),
  hubRefusals: z.array(z.strictObject({ path: z.string(), reason: z.string() })),
  volume: z
    .strictObject({
      state: z.enum(['waiting', 'open', 'closing', 'refused']),
      code: z.string().optional(),
      message: z.string().optional(),
      hint: z.string().optional(),
      usedBytes: z.int().optional(),
      totalBytes: z.int().optional(),
      warning: z.string().optional(),
    })
    .optional(),
})
export type HealthResponse = z.infer<typeof healthResponse>
