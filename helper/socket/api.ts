/** The helper's routes with their responses, from which `/openapi.json` is generated. @module */
import * as z from 'zod'
import { HELPER_URL, REQUEST_HEADER } from '../../sdk/client/endpoint.ts'
import { type Api, type ApiResponse, type ApiRoute, json, toOpenApi } from '../../sdk/openapi.ts'
import { type Endpoint, healthResponse, requests } from '../schemas.ts'
import { GET_ENDPOINTS } from './deprecated.ts'

const shortAlgorithm = z.enum(['secp256k1', 'ed25519', 'x25519', 'p256', 'raw'])
const rsaAlgorithm = z.enum(['rsa-2048', 'rsa-3072', 'rsa-4096'])
const provable = z.enum(['evm', 'solana', ...shortAlgorithm.options, ...rsaAlgorithm.options])
const hex = (bytes: number): z.ZodString => z.string().regex(new RegExp(`^[0-9a-f]{${2 * bytes}}$`))
const bytesHex = z.string().regex(/^([0-9a-f]{2})+$/)
const derHex = z.string().regex(/^30([0-9a-f]{2})+$/)
const origin = z.object({
  appId: z.string(),
  masterPublicKey: hex(96),
  generation: z.int(),
  threshold: z.int(),
  operators: z.int(),
  epoch: z.int().optional(),
  keyVersion: z.int().optional(),
})
const derivedAddress = z.object({ index: z.int(), path: z.string(), address: z.string() })
const walletId = hex(32)
  .optional()
  .describe('Identifies the mnemonic, where the response depends on it')
const responseScope = z.string()
const info = z.object({
  version: z.string(),
  origin,
  generations: z.array(z.int()),
  initdataSha384: hex(48),
  environmentSha256: hex(32),
  reportDataVersion: z.int(),
  quorum: z.array(z.string()),
  refusals: z.array(z.object({ operator: z.string(), code: z.string(), message: z.string() })),
  marks: z.array(z.string()),
})

export const responseSchemas = {
  GetMnemonic: z.object({
    mnemonic: z.string(),
    words: z.literal([12, 15, 18, 21, 24]),
    source: z.enum(['derived', 'imported']),
    walletId,
    origin,
  }),
  GetAddresses: z.object({
    evm: z.array(derivedAddress),
    solana: z.array(derivedAddress),
    walletId,
    origin,
  }),
  GetKey: z.union([
    z.object({
      algorithm: shortAlgorithm,
      path: z.string(),
      scope: responseScope,
      privateKey: hex(32),
      publicKey: z.string().optional(),
      origin,
    }),
    z.object({
      algorithm: rsaAlgorithm,
      path: z.string(),
      scope: responseScope,
      privateKey: derHex.describe('PKCS#8 in DER, as hex'),
      publicKey: derHex.describe('SubjectPublicKeyInfo in DER, as hex'),
      origin,
    }),
  ]),
  ProveKey: z.object({
    kind: z.enum([
      ...provable.exclude(['raw']).options,
      'tls',
      'tls-imported',
      'tls-peer',
      'evm-imported',
      'solana-imported',
    ]),
    walletId,
    key: bytesHex,
    signature: hex(96),
    origin,
  }),
  Attest: z.object({
    data: bytesHex,
    evidence: z.string().describe('JSON, as operators take it'),
    initdata: z.object({ algorithm: z.string(), digest: bytesHex }),
    environment: z
      .strictObject({
        sha256: hex(32),
        mnemonic: z.enum(['derived', 'imported']),
        signature: hex(96),
      })
      .optional(),
    signature: hex(96),
    origin,
  }),
  RequestSession: z.object({
    request: z.string().describe('JSON, for POST /v2/delegate/session of the operators'),
  }),
  GetTlsKey: z.object({
    kind: z.enum(['tls', 'acme-account']),
    domain: z.string().optional(),
    version: z.int().optional(),
    privateKey: z.string(),
    publicKey: z.string(),
    walletId,
    origin,
  }),
  GetStorageKey: z.object({ name: z.string().optional(), key: hex(32), walletId, origin }),
  GetSecret: z.union([
    z.object({ name: z.string(), value: z.string(), sealed: z.boolean() }),
    z.object({ names: z.array(z.string()) }),
  ]),
  Info: info,
  Refresh: info,
  Doctor: z.object({
    healthy: z.boolean(),
    findings: z.array(
      z.object({
        subject: z.string(),
        state: z.enum(['ok', 'warn', 'bad']),
        text: z.string(),
        hint: z.string().optional(),
      }),
    ),
  }),
  Version: z.object({ name: z.string(), version: z.string(), api: z.int() }),
} as const satisfies Record<Endpoint, z.ZodType>

const SUMMARIES: Readonly<Record<Endpoint, string>> = {
  GetMnemonic: 'The app’s BIP-39 mnemonic, the same in all its pods',
  GetAddresses: "EVM (m/44'/60'/0'/0/i) and Solana (m/44'/501'/i'/0') addresses of the mnemonic",
  GetKey:
    'A key pair for a label, independent of the mnemonic. The first derivation of an RSA key can take seconds',
  ProveKey:
    'A public key or address, with a signature by the app key that anybody can verify offline',
  Attest: 'Attestation evidence over the app’s data. Operators grant no key for it',
  RequestSession: 'The attested request with which a delegation manager opens sessions',
  GetTlsKey: 'A stable P-256 key for a domain, or the ACME account key, as PEM',
  GetStorageKey: 'A stable 32-byte key for data at rest; without a name, EigenCompute’s',
  GetSecret: 'One value of the release’s environment, or all names',
  Info: 'App, operators, key generations and initdata of this pod',
  Refresh: 'As Info, after fetching the newest release’s environment',
  Doctor: 'The findings of helper doctor. It also works while the helper has no key',
  Version: 'Version of the helper and of this API',
}

const Problem = z.object({
  type: z.string(),
  title: z.string(),
  status: z.int(),
  code: z.string(),
  message: z.string(),
  stage: z.string(),
  details: z.record(z.string(), z.unknown()),
  hint: z.string().optional(),
  requestId: z.string().optional(),
})
const PROBLEM: ApiResponse = {
  description: 'RFC 9457 problem details',
  content: { 'application/problem+json': Problem },
}

export const HELPER_API: Api = {
  title: 'eigenx-tee helper',
  description: 'Served inside the attested pod, on a Unix socket and on loopback.',
  schemas: { Origin: origin, Problem },
  routes: [
    ...(Object.keys(requests) as Endpoint[]).flatMap(routesOf),
    {
      method: 'get',
      path: '/health',
      operationId: 'health',
      summary: 'Whether the helper has the app key, and if not, why',
      responses: {
        200: { description: 'Ready', content: json(healthResponse) },
        503: { description: 'No key yet', content: json(healthResponse) },
        default: PROBLEM,
      },
    },
  ],
}

/** The OpenAPI document of the guest's port, which does not serve the deprecated routes. */
export function describeHelperApi(version: string): object {
  const routes = HELPER_API.routes.filter(({ deprecated }) => !deprecated)
  return { ...toOpenApi({ ...HELPER_API, routes }, version), servers: [{ url: HELPER_URL }] }
}

function routesOf(name: Endpoint): ApiRoute[] {
  const path = `/${name}`
  const responses = {
    200: { description: 'OK', content: json(responseSchemas[name]) },
    default: PROBLEM,
  }
  const post: ApiRoute = {
    method: 'post',
    path,
    operationId: name,
    summary: SUMMARIES[name],
    // Not a literal: some client generators skip a route whose header has a `const` schema.
    parameters: { header: z.object({ [REQUEST_HEADER]: z.enum(['true']) }) },
    request: json(requests[name]),
    responses,
  }
  const get: ApiRoute = {
    method: 'get',
    path,
    deprecated: true,
    summary: 'As POST, with the fields in the query. On the Unix socket only',
    parameters: { query: requests[name] },
    responses,
  }
  return GET_ENDPOINTS.includes(name) ? [post, get] : [post]
}
