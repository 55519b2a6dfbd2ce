/** The requests that cost an operator most, for `costly.ts`. Each is as large as its limit allows. @module */
import { randomBytes } from 'node:crypto'
import { constants, deflateRawSync, gzipSync } from 'node:zlib'
import { MAX_COMPRESSED_INITDATA } from '../kms/authorize/initdata.ts'
import { MAX_BODY_CHUNKS } from '../kms/http/limits.ts'
import { toBase64, utf8ToBytes } from '../sdk/bytes.ts'
import { DELEGATE_PATH, MAX_DELEGATIONS } from '../sdk/wire/delegation.ts'
import { encodeSecretsRequest, type SecretsRequest } from '../sdk/wire/secrets.ts'
import type { Platform } from '../toolkit/sim/platform.ts'

export type CostlyRequest = {
  name: string
  path: string
  body: string
  /** The body repeats one byte, and each is sent as a chunk of its own. */
  isChunked?: boolean
}

const MIB = 1024 * 1024

export const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => make(index))

/** Each block has its own Huffman tables, which the decoder must build. */
function makeTinyBlocks(): Uint8Array {
  const options = { strategy: constants.Z_HUFFMAN_ONLY, finishFlush: constants.Z_SYNC_FLUSH }
  const block = deflateRawSync('a'.repeat(20), options)
  const blocks = Buffer.alloc(0.75 * MAX_COMPRESSED_INITDATA - 12, block)
  return utf8ToBytes(toBase64(Buffer.concat([gzipSync('').subarray(0, 10), blocks])))
}

/** Malformed requests, some with the copied evidence of `model`, to every route with a body. */
export function listAnonymousRequests(model: SecretsRequest): CostlyRequest[] {
  const edited = (changes: Partial<SecretsRequest>): string =>
    encodeSecretsRequest({ ...model, ...changes })
  const owner = {
    attestationMethod: 'ecdsa',
    challenge: utf8ToBytes(`${Math.floor(Date.now() / 1000)}-${'a'.repeat(64)}`),
    attestation: randomBytes(65),
    publicKey: randomBytes(65),
  }
  const secrets = {
    'invalid base64': `{"attestation":"${'A'.repeat(2 * MIB - 99)}!"}`,
    'padded initdata': edited({
      ccInitData: utf8ToBytes(`H4sI${'A\n'.repeat(MAX_COMPRESSED_INITDATA / 2 - 2)}`),
    }),
    'tiny gzip blocks': edited({ ccInitData: makeTinyBlocks() }),
    'upper-case key': `{"${'A'.repeat(2 * MIB - 99)}":1}`,
    'non-ASCII key': `{"${'\u017f'.repeat(MIB - 99)}":1}`,
    'many keys': `{${times(32_000, (index) => `"${'K'.repeat(50)}${index}":1`)}}`,
    'repeated field': `{${times(32_000, () => `"attestation":"${toBase64(randomBytes(33))}"`)}}`,
    'long number': `{"attestation_time":${'9'.repeat(2 * MIB - 99)}}`,
    'long app id': edited({ ...owner, appId: 'a'.repeat(1.9 * MIB) }),
    'long RSA key': edited({ rsaPubkeyTmp: randomBytes(1.4 * MIB) }),
    'dense evidence': edited({ attestation: utf8ToBytes(`{"a":[${'0,'.repeat(131_000)}0]}`) }),
    'version 1': edited({
      reportDataVersion: 1,
      ccInitData: randomBytes(MIB),
      extraData: randomBytes(0.45 * MIB),
    }),
  }
  const list = (bytes: number): string => `{"requests":[${'{},'.repeat(bytes / 3 - 9)}{}]}`
  const others = {
    '/app/sign': `{"AppID":"${'a'.repeat(16_000)}"}`,
    '/v2/delegate': list(128 * 1024),
    '/v2/delegate/session': secrets['many keys'],
    '/v2/grants': list(8 * 1024),
    '/v2/peer/messages': list(64 * 1024),
  }
  return [
    ...Object.entries(secrets).map(([name, body]) => ({ name, path: '/secrets', body })),
    ...[MAX_BODY_CHUNKS, 2 * MIB].map((count) => ({
      name: `${count} chunks`,
      path: '/secrets',
      body: '!'.repeat(count),
      isChunked: true,
    })),
    { name: 'unread chunks', path: '/unknown', body: '!'.repeat(2 * MIB), isChunked: true },
    ...Object.entries(others).map(([path, body]) => ({ name: path, path, body })),
  ]
}

/** A full batch for a tenant. Each signature is well-formed, but signs another message. */
export async function forgeDelegations({
  contract,
  chainId,
  gateway,
}: Platform): Promise<CostlyRequest> {
  const authorization = await gateway.signMessage({ message: 'another message' })
  const requests = times(MAX_DELEGATIONS, () => ({
    ephemeralPubKey: randomBytes(33).toString('hex'),
    targetPubKey: randomBytes(880).toString('hex'),
    authorization,
  }))
  return {
    name: 'full batch',
    path: DELEGATE_PATH,
    body: JSON.stringify({ contract, chainId, requests }),
  }
}
