/**
 * An operator's secp256k1 key in a Web3Signer (Consensys) instead of a file.
 *
 * POST <url>/api/v1/eth1/sign/<public key> with `{"data": "0x…"}` returns r || s || v over
 * keccak256(data), as text. Because the service hashes its input, the operator sends the preimage:
 * the 66 bytes of an EIP-712 message, or an unsigned EIP-1559 transaction.
 *
 * Each signature is verified against the configured public key, so a service that uses another key
 * or signs other data is detected.
 * @module
 */

import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { hexToBytes, type LocalAccount, serializeTransaction } from 'viem'
import { publicKeyToAddress } from 'viem/accounts'
import { concatBytes, parseHex, toHex } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import type { RetryPolicy } from '../../sdk/http/backoff.ts'
import { requestWithRetry } from '../../sdk/http/retry.ts'
import { recoverSigner, statementDigest } from '../../sdk/protocol/digest.ts'
import type { SignerTls } from './web3signer-tls.ts'

export type Web3SignerOptions = {
  /** Base URL, without credentials. */
  url: string
  /** 64 bytes, x || y, as `GET /api/v1/eth1/publicKeys` lists it. */
  publicKey: Uint8Array
  tls?: SignerTls | undefined
  /** Per attempt. @default 10000 */
  timeoutMs?: number
}

export type Web3Signer = {
  /** The key's address, in lower case. */
  address: Address
  /**
   * @param statement - The 66 bytes of an EIP-712 message.
   * @returns r || s || v.
   * @throws EigenxError SIGNER_FAILED
   */
  signStatement(statement: Uint8Array): Promise<Uint8Array>
  account: Pick<LocalAccount, 'address' | 'signTransaction'>
}

/** A signature has 132 characters, but a proxy's error page must fit too, or its status is lost. */
const MAX_RESPONSE_BYTES = 64 * 1024

/** Signing has no side effect. One quick retry, because epoch phases have deadlines. */
const RETRY: RetryPolicy = { attempts: 2, baseDelayMs: 100, maxDelayMs: 1000 }

/** @throws RangeError if the public key is not a curve point. */
export function createWeb3Signer(options: Web3SignerOptions): Web3Signer {
  const uncompressed = concatBytes(Uint8Array.of(4), options.publicKey)
  if (!secp256k1.utils.isValidPublicKey(uncompressed, false))
    throw new RangeError('not a secp256k1 public key')
  const checksummed = publicKeyToAddress(toHex(uncompressed))
  const address: Address = `0x${checksummed.slice(2).toLowerCase()}`
  const sign = async (data: Uint8Array): Promise<Uint8Array> => {
    const signature = await requestSignature(options, data)
    if (recoverSigner(keccak_256(data), signature) === address) return signature
    throw failed('its response is not a signature of the configured key')
  }
  return {
    address,
    signStatement: async (statement) => {
      // Throws unless it is an EIP-712 message, before anything is sent.
      statementDigest(statement)
      return sign(statement)
    },
    account: {
      address: checksummed,
      signTransaction: async (transaction, { serializer = serializeTransaction } = {}) => {
        const signature = await sign(hexToBytes(await serializer(transaction)))
        return serializer(transaction, {
          r: toHex(signature.subarray(0, 32)),
          s: toHex(signature.subarray(32, 64)),
          yParity: (signature[64] ?? 27) - 27,
        })
      },
    },
  }
}

async function requestSignature(options: Web3SignerOptions, data: Uint8Array): Promise<Uint8Array> {
  const { url, publicKey, tls, timeoutMs = 10_000 } = options
  const { status, body } = await requestWithRetry(
    {
      method: 'POST',
      url: `${url.replace(/(?<!\/)\/+$/, '')}/api/v1/eth1/sign/${toHex(publicKey)}`,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ data: toHex(data) }),
      timeoutMs,
      maxBytes: MAX_RESPONSE_BYTES,
      peer: 'it',
      tls,
    },
    RETRY,
  ).catch((error: unknown) => {
    throw failed(describeFailure(error, url))
  })
  if (status === 404) throw failed('it does not hold the configured key')
  if (status === 403) throw failed('the host in its URL is not in its --http-host-allowlist')
  if (status !== 200) throw failed(`it responded with status ${status}`)
  const signature = parseHex(new TextDecoder().decode(body).trim(), 65)
  if (signature === undefined) throw failed('its response is not a signature')
  return signature
}

function describeFailure(error: unknown, url: string): string {
  if (isEigenxError(error, 'TIMEOUT')) return 'it did not respond in time'
  if (!isEigenxError(error)) return 'it cannot be reached'
  // A TLS server that does not know the client sends an alert, or just closes the connection.
  const code = errorCode(error.cause) ?? ''
  return url.startsWith('https:') && /ALERT|ECONNRESET|EPIPE|EPROTO/.test(code)
    ? 'it closed the TLS connection; check the client certificate against its --tls-known-clients-file'
    : error.shortMessage
}

function failed(reason: string): EigenxError<'SIGNER_FAILED'> {
  return new EigenxError(
    'SIGNER_FAILED',
    `The signing service did not sign: ${reason}.`,
    { reason },
    {
      hint: 'See docs/how-to/run-an-operator.md#remote-signing-with-web3signer.',
    },
  )
}
