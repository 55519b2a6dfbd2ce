/**
 * An app key without a TEE: from `/secrets` with an admin's signature, or from `/app/sign`. Both
 * use the helper's quorum round, which verifies the key against the master public key.
 * @module
 */
import { randomBytes } from 'node:crypto'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import * as z from 'zod'
import { runQuorumRound } from '../../../helper/quorum/round.ts'
import type { QuorumDeps, QuorumRequest } from '../../../helper/quorum/types.ts'
import { ecdsaMessage } from '../../../kms/authorize/owner-signature.ts'
import { usage } from '../../../kms/errors.ts'
import { concatBytes, toHex, tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import { EigenxError, isEigenxError } from '../../../sdk/errors.ts'
import { type HttpExchange, requestBytes } from '../../../sdk/http/node-http.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { unwrapPartial } from '../../../sdk/wire/rsa-oaep.ts'
import { encodeSecretsRequest } from '../../../sdk/wire/secrets.ts'
import type { Operators } from './operators.ts'

export type KeyRequest = {
  appId: string
  /** 0 selects the operator set's threshold. */
  threshold: number
  /** A secp256k1 key. Without it, the request goes to `/app/sign`. */
  adminKey: Uint8Array | undefined
}

type Route = QuorumDeps & Pick<QuorumRequest, 'body' | 'recipient'>

const TIMEOUT_MS = 30_000
/** Well within the five minutes for which a challenge is valid. */
const MAX_ROUND_MS = 60_000
const Signed = z.object({
  PartialSignature: z.object({ CompressedBytes: z.string() }),
  version: z.int().optional(),
})
const HINTS = {
  sign: '/app/sign must be enabled at the operators (routes.app_sign, or kms-server --enable-app-sign). An admin of an app can use --attestation ecdsa instead.',
  ecdsa: 'The operators must enable the ecdsa method, and the key must be a current admin’s.',
}

/** @returns 48 secret bytes. @throws EigenxError QUORUM_NOT_REACHED, KEY_MISMATCH, CONFIG_INVALID */
export async function requestAppKey(view: Operators, request: KeyRequest): Promise<Uint8Array> {
  const { appId, adminKey } = request
  const threshold = request.threshold || view.threshold
  // A Go set's threshold can lag behind its membership, so the user may override it.
  const least = view.tables.length === 0 ? 1 : view.threshold
  if (threshold < least || threshold > view.operators.length)
    throw usage(`--threshold: expected ${least} to ${view.operators.length} for this set`)
  const route = adminKey === undefined ? signRoute(view, appId) : adminRoute(view, appId, adminKey)
  try {
    const { appKey } = await runQuorumRound(route, {
      ...view,
      ...route,
      // A table brings its own threshold.
      tables: threshold === view.threshold ? view.tables : [],
      threshold,
      appId,
      stackId: '',
      environment: { encryptedEnv: '', publicEnv: '' },
      allowPlainHttp: true,
      timeoutMs: TIMEOUT_MS,
      maxRoundMs: MAX_ROUND_MS,
    })
    return appKey
  } catch (error) {
    if (!isEigenxError(error, 'QUORUM_NOT_REACHED')) throw error
    const hint = adminKey === undefined ? HINTS.sign : HINTS.ecdsa
    throw new EigenxError('QUORUM_NOT_REACHED', error.shortMessage, error.details, { hint })
  }
}

/** Presents `/app/sign` to the round as a `/secrets` whose partial keys are not encrypted. */
function signRoute({ attestationTime }: Operators, appId: string): Route {
  const exchange: HttpExchange = async (request) => {
    const url = request.url.replace(/\/secrets$/, '/app/sign')
    const response = await requestBytes({ ...request, url })
    if (response.status !== 200) return response
    const { PartialSignature, version } = Signed.parse(tryJson(response.body))
    const fields = { encrypted_partial_sig: PartialSignature.CompressedBytes, version }
    return { ...response, body: utf8ToBytes(JSON.stringify(fields)) }
  }
  const body = utf8ToBytes(JSON.stringify({ AppID: appId, AttestationTime: attestationTime }))
  return { exchange, unwrap: (partial) => ({ partial }), body, recipient: '0x' }
}

function adminRoute({ attestationTime, isGo }: Operators, appId: string, key: Uint8Array): Route {
  const rsa = createKeyPair('rsa', { modulusLength: 2048 })
  const rsaPublicKey = Buffer.from(rsa.publicKey.export({ type: 'spki', format: 'pem' }))
  const none = new Uint8Array()
  const signed = {
    appId,
    challenge: utf8ToBytes(`${Math.floor(Date.now() / 1000)}-${randomBytes(32).toString('hex')}`),
    publicKey: secp256k1.getPublicKey(key, false),
    extraData: none,
  }
  const message = ecdsaMessage({ ...signed, rsaPublicKey, version: isGo ? 'legacy' : 'v2' })
  const recovered = secp256k1.sign(keccak_256(message), key, {
    prehash: false,
    format: 'recovered',
  })
  const body = encodeSecretsRequest({
    ...signed,
    stackId: '',
    attestationMethod: 'ecdsa',
    attestation: concatBytes(recovered.subarray(1), recovered.subarray(0, 1)),
    rsaPubkeyTmp: rsaPublicKey,
    attestationTime,
    ccInitData: none,
    reportDataVersion: 1,
  })
  return {
    exchange: requestBytes,
    unwrap: (ciphertext) => unwrapPartial(rsa.privateKey, ciphertext),
    body: utf8ToBytes(body),
    recipient: toHex(sha256(rsaPublicKey)),
  }
}
