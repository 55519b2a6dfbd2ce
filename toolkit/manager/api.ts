/** The delegation manager's routes, from which `/openapi.json` is generated. @module */
import * as z from 'zod'
import { type Api, json, TEXT } from '../../sdk/openapi.ts'

export const DelegateBody = z.object({
  ephemeralPubKey: z.string().describe('Of the ciphertext: 33 bytes in hex.'),
  targetPubKey: z
    .string()
    .describe(
      'The reader’s RSA key, SPKI in hex. With the prefix `partials:`, each operator encrypts to the reader itself.',
    ),
})

const Delegated = z.object({
  encryptedSharedSecret: z
    .string()
    .describe('Under RSA-OAEP with SHA-256: 32 bytes, or the operators’ partial results in a row.'),
  proof: z
    .string()
    .describe('The manager’s EIP-712 signature of that text, as DelegateResponseProof.'),
})
const Failure = z.object({ error: z.string() })

export const MANAGER_API: Api = {
  title: 'Delegated decryption manager',
  description: 'The API of nox-kms 0.6.0, so its gateways need no change.',
  schemas: { DelegateBody, Delegated, Failure },
  routes: [
    {
      method: 'post',
      path: '/v0/delegate',
      summary: 'The shared secret of one ciphertext, for the reader that the gateway names',
      parameters: {
        query: z.object({
          chain_id: z.int().min(0).describe('Of the tenant’s contract.'),
          salt: z.string().describe('32 bytes in hex; part of the response’s proof.'),
        }),
        header: z.object({
          authorization: z
            .string()
            .describe(
              '`Bearer 0x…`: the gateway’s EIP-712 signature of both keys, as DelegateAuthorization in the domain ProtocolDelegate.',
            ),
        }),
      },
      request: json(DelegateBody),
      responses: {
        200: { description: 'The secret, encrypted to the reader.', content: json(Delegated) },
        400: {
          description:
            'Invalid query, key or point. Plain text where the query or JSON does not parse.',
          content: { ...json(Failure), ...TEXT },
        },
        401: {
          description: 'Not signed by the gateway that the contract names.',
          content: json(Failure),
        },
        413: { description: 'Body too large.', content: TEXT },
        415: { description: 'Not JSON.', content: TEXT },
        422: { description: 'JSON without the two keys.', content: TEXT },
        500: { description: 'Internal error.', content: json(Failure) },
        503: {
          description:
            'Too few operators responded, or the manager’s queue is at its limit. Retry after the seconds in `Retry-After`.',
          content: json(Failure),
        },
      },
    },
    {
      method: 'get',
      path: '/health',
      summary: 'Liveness',
      responses: {
        200: {
          description: 'The process responds.',
          content: json(z.object({ status: z.literal('ok') })),
        },
      },
    },
  ],
}
