/**
 * The helper's socket API in full: the form of each answer, and `helper/socket/openapi.json`, which
 * is written from it and from the schemas that the routes parse with.
 * @module
 */
import * as z from 'zod'
import { GET_ENDPOINTS } from '../../helper/socket/deprecated.ts'
import { type Endpoint, healthAnswer, requests } from '../../helper/socket/schemas.ts'
import { REQUEST_HEADER } from '../../sdk/client/endpoint.ts'

const shortAlgorithm = z.enum(['secp256k1', 'ed25519', 'x25519', 'p256', 'raw'])
const rsaAlgorithm = z.enum(['rsa-2048', 'rsa-3072', 'rsa-4096'])
const provable = z.enum(['evm', 'solana', ...shortAlgorithm.options, ...rsaAlgorithm.options])
const hex = (bytes: number) => z.string().regex(new RegExp(`^[0-9a-f]{${2 * bytes}}$`))
const bytesHex = z.string().regex(/^([0-9a-f]{2})+$/)
const derHex = z.string().regex(/^30([0-9a-f]{2})+$/)
const origin = z.strictObject({
  appId: z.string(),
  masterPublicKey: hex(96),
  generation: z.int(),
  threshold: z.int(),
  operators: z.int(),
  epoch: z.int().optional(),
  keyVersion: z.int().optional(),
})
const derivedAddress = z.strictObject({ index: z.int(), path: z.string(), address: z.string() })
const walletId = hex(32)
  .optional()
  .describe('Identifies the mnemonic, where the response depends on it')
const answerScope = z.string()
const info = z.strictObject({
  version: z.string(),
  origin,
  generations: z.array(z.int()),
  initdataSha384: hex(48),
  environmentSha256: hex(32),
  reportDataVersion: z.int(),
  quorum: z.array(z.string()),
  refusals: z.array(
    z.strictObject({ operator: z.string(), code: z.string(), message: z.string() }),
  ),
  marks: z.array(z.string()),
})

export const answers = {
  GetMnemonic: z.strictObject({
    mnemonic: z.string(),
    words: z.literal([12, 15, 18, 21, 24]),
    source: z.enum(['derived', 'imported']),
    walletId,
    origin,
  }),
  GetAddresses: z.strictObject({
    evm: z.array(derivedAddress),
    solana: z.array(derivedAddress),
    walletId,
    origin,
  }),
  GetKey: z.union([
    z.strictObject({
      algorithm: shortAlgorithm,
      path: z.string(),
      scope: answerScope,
      privateKey: hex(32),
      publicKey: z.string().optional(),
      origin,
    }),
    z.strictObject({
      algorithm: rsaAlgorithm,
      path: z.string(),
      scope: answerScope,
      privateKey: derHex.describe('PKCS#8 in DER, as hex'),
      publicKey: derHex.describe('SubjectPublicKeyInfo in DER, as hex'),
      origin,
    }),
  ]),
  ProveKey: z.strictObject({
    kind: z.enum([
      ...provable.exclude(['raw']).options,
      'tls-peer',
      'evm-imported',
      'solana-imported',
    ]),
    walletId,
    key: bytesHex,
    signature: hex(96),
    origin,
  }),
  Attest: z.strictObject({
    data: bytesHex,
    evidence: z.string().describe('JSON, as operators take it'),
    initdata: z.strictObject({ algorithm: z.string(), digest: bytesHex }),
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
  RequestSession: z.strictObject({
    request: z.string().describe('JSON, for POST /v2/delegate/session of the operators'),
  }),
  GetTlsKey: z.strictObject({
    kind: z.enum(['tls', 'acme-account']),
    domain: z.string().optional(),
    version: z.int().optional(),
    privateKey: z.string(),
    publicKey: z.string(),
    walletId,
    origin,
  }),
  GetStorageKey: z.strictObject({ name: z.string().optional(), key: hex(32), walletId, origin }),
  GetSecret: z.union([
    z.strictObject({ name: z.string(), value: z.string(), sealed: z.boolean() }),
    z.strictObject({ names: z.array(z.string()) }),
  ]),
  Info: info,
  Refresh: info,
  Doctor: z.strictObject({
    healthy: z.boolean(),
    findings: z.array(
      z.strictObject({
        subject: z.string(),
        state: z.enum(['ok', 'warn', 'bad']),
        text: z.string(),
        hint: z.string().optional(),
      }),
    ),
  }),
  Version: z.strictObject({ name: z.string(), version: z.string(), api: z.int() }),
} as const satisfies Record<Endpoint, z.ZodType>

const summaries: Readonly<Record<Endpoint, string>> = {
  GetMnemonic: "The app's BIP-39 words; the same for every pod of the app.",
  GetAddresses: "EVM (m/44'/60'/0'/0/i) and Solana (m/44'/501'/i'/0') addresses of the mnemonic.",
  GetKey:
    'A key pair for a label, independent of the mnemonic. An RSA key takes seconds to minutes the first time.',
  ProveKey:
    'A public key of GetKey or an address of GetAddresses with a signature that it is the app’s: anybody checks it offline.',
  Attest: 'Evidence of the processor that this pod says something. No operator gives a key for it.',
  RequestSession:
    'A request with evidence, by which a manager of delegated decryption gets keys for its sessions.',
  GetTlsKey: 'A stable P-256 key for a domain, or the ACME account key, as PEM.',
  GetStorageKey: 'A stable 32-byte key for data at rest; without a name the one of EigenCompute.',
  GetSecret: "One value of the release's environment, or the names of all.",
  Info: 'Who vouches for this pod: app, operators, key version, initdata.',
  Refresh:
    'As Info, after the helper has asked the operators anew: the environment is that of the newest release.',
  Doctor: 'The findings of helper doctor. It also works while the helper has no key.',
  Version: 'Version of the helper and of this API.',
}

type Json = Readonly<Record<string, unknown>>

const PROBLEM: Json = {
  type: 'object',
  required: ['type', 'title', 'status', 'code', 'message', 'stage', 'details'],
  properties: {
    type: { type: 'string' },
    title: { type: 'string' },
    status: { type: 'integer' },
    code: { type: 'string' },
    message: { type: 'string' },
    stage: { type: 'string' },
    details: { type: 'object' },
    hint: { type: 'string' },
    requestId: { type: 'string' },
  },
}

export function createOpenApi(): Json {
  const names = Object.keys(requests).filter(isEndpoint)
  return {
    openapi: '3.1.0',
    info: {
      title: 'eigenx-tee helper',
      version: '',
      description: `Answers on a Unix socket inside the attested pod to a POST with the header ${REQUEST_HEADER}: true.`,
    },
    paths: {
      ...Object.fromEntries(names.map((name) => [`/${name}`, describe(name)])),
      '/health': { get: describeHealth() },
    },
  }
}

function isEndpoint(name: string): name is Endpoint {
  return name in requests
}

function describeHealth(): Json {
  const content = { 'application/json': { schema: z.toJSONSchema(healthAnswer) } }
  return {
    operationId: 'health',
    summary: 'Whether the keys are there, and what keeps them away.',
    responses: {
      '200': { description: 'The keys are there', content },
      '503': { description: 'Not yet', content },
    },
  }
}

function describe(name: Endpoint): Json {
  const request = z.toJSONSchema(requests[name], { io: 'input' })
  const responses = {
    '200': {
      description: 'OK',
      content: { 'application/json': { schema: z.toJSONSchema(answers[name]) } },
    },
    default: {
      description: 'Refused: RFC 9457 problem details',
      content: { 'application/problem+json': { schema: PROBLEM } },
    },
  }
  const get = {
    deprecated: true,
    summary: 'As POST, with the request fields in the query. On the Unix socket only.',
    parameters: Object.entries(request.properties ?? {}).map(([name, schema]) => ({
      name,
      in: 'query',
      required: request.required?.includes(name) ?? false,
      schema,
    })),
    responses: { default: { description: 'As for POST' } },
  }
  return {
    ...(GET_ENDPOINTS.includes(name) ? { get } : {}),
    post: {
      operationId: name,
      summary: summaries[name],
      parameters: [
        { name: REQUEST_HEADER, in: 'header', required: true, schema: { const: 'true' } },
      ],
      requestBody: { content: { 'application/json': { schema: request } } },
      responses,
    },
  }
}
