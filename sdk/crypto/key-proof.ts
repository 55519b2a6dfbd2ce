/**
 * A statement that a public key or an address belongs to an app, signed with the app key. It is
 * verified offline against the operators' master public key, in JavaScript or in a contract.
 *
 * It is the identity-based signature of Cha and Cheon (PKC 2003) over BLS12-381. With Q = H1(app
 * id), the app key D = x·Q, a random r and the master public key X = x·G2:
 *   U = r·Q, h = SHA-256(frame(domain, kind, key, U)), V = (r + h)·D,
 * and it holds when e(V, G2) = e(U + h·Q, X). The signature tells nothing of D, so it is no help in
 * opening what is encrypted for the app, nor in deriving its keys.
 *
 * U stands in the hash as the precompiles of EIP-2537 write points: the contract hashes what it
 * computes with.
 * @module
 */

import { bls12_381 } from '@noble/curves/bls12-381.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, frame, fromUintBE, utf8ToBytes } from '../bytes.ts'
import { unlessRefused } from '../errors.ts'
import { nameToBytes } from '../names.ts'
import {
  CURVE_ORDER,
  G1_BYTES,
  G2_BYTES,
  G2_GENERATOR,
  g1Msm,
  hashToG1,
  multiplyG1,
  negateG1,
  pairingProductIsOne,
  parseG1,
  parsePublicKeyG2,
  type Rng,
  randomScalar,
  serializeG1,
} from './bls.ts'

const DOMAIN = utf8ToBytes('eigenx-tee/key-proof/v1')

/** What the statement is about. */
export type ProvenKey = {
  /** `evm` and `solana` for addresses, else the algorithm of the key, e.g. `ed25519`. */
  kind: string
  /** The address, 20 or 32 bytes, or the public key as `getKey` gives it. */
  key: Uint8Array
}

/** The `key` of a proof of kind `tls`. @param spki - SubjectPublicKeyInfo, DER. */
export const tlsProofKey = (domain: string, spki: Uint8Array): Uint8Array =>
  sha256(frame([nameToBytes('domain', domain), spki], 4))

/** Whose key signs. @default generation 0 */
type Signer = { appId: string; generation?: number | undefined }

/** @returns U and V, 96 bytes. */
export function signKeyProof(
  { appKey, appId, generation, ...proven }: ProvenKey & Signer & { appKey: Uint8Array },
  rng?: Rng,
): Uint8Array {
  const r = randomScalar(rng)
  const commitment = serializeG1(multiplyG1(hashToG1(appId, generation), r))
  const response = (r + challenge(proven, commitment)) % CURVE_ORDER
  return concatBytes(commitment, serializeG1(multiplyG1(parseG1(appKey), response)))
}

/** Whether the app of this id, under this master public key, made the statement. */
export function verifyKeyProof(
  input: ProvenKey & Signer & { masterPublicKey: Uint8Array; signature: Uint8Array },
): boolean {
  const { appId, generation, masterPublicKey, signature, ...proven } = input
  const commitment = signature.subarray(0, G1_BYTES)
  const verify = () => {
    const points = [parseG1(commitment), hashToG1(appId, generation)]
    const response = parseG1(signature.subarray(G1_BYTES))
    return pairingProductIsOne([
      { g1: response, g2: G2_GENERATOR },
      {
        g1: negateG1(g1Msm(points, [1n, challenge(proven, commitment)])),
        g2: parsePublicKeyG2(masterPublicKey),
      },
    ])
  }
  return unlessRefused(verify) ?? false
}

function challenge({ kind, key }: ProvenKey, commitment: Uint8Array): bigint {
  return fromUintBE(
    sha256(frame([DOMAIN, nameToBytes('kind', kind), key, toEvmPoints(commitment)], 4)),
  )
}

/**
 * Compressed points, one behind the other, as the precompiles of EIP-2537 read them: each
 * coordinate in 64 bytes, the real part first.
 * @throws Error when it is none.
 */
export function toEvmPoints(points: Uint8Array, group: 'G1' | 'G2' = 'G1'): Uint8Array {
  const size = group === 'G1' ? G1_BYTES : G2_BYTES
  const parts = Array.from({ length: points.length / size }, (_, i) => {
    const point = points.subarray(i * size, (i + 1) * size)
    const wide = bls12_381[group].Point.fromBytes(point).toBytes(false)
    const number = (j: number) =>
      concatBytes(new Uint8Array(16), wide.subarray(48 * j, 48 * j + 48))
    // @noble/curves writes the imaginary part of a coordinate first.
    return concatBytes(...(group === 'G1' ? [0, 1] : [1, 0, 3, 2]).map(number))
  })
  return concatBytes(...parts)
}
