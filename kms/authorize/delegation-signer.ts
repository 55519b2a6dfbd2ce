/**
 * Recovers who signed a delegation. Anybody can send 64 signatures in one request, and viem's
 * `recoverTypedDataAddress` takes three times as long for each.
 * @module
 */
import { keccak_256 } from '@noble/hashes/sha3.js'
import { domainSeparator, hexToBytes } from 'viem'
import { concatBytes, toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { recoverEcdsaKey } from '../../sdk/crypto/secp256k1-sums.ts'
import { delegateDomain, type SignedDelegation } from '../../sdk/wire/delegation.ts'

const TYPE = 'DelegateAuthorization(string ephemeralPubKey,string targetPubKey)'

const hashText = (text: string): Uint8Array => keccak_256(utf8ToBytes(text))

/** @returns A function that gives the EIP-712 signer, or `undefined` for a malformed signature. */
export function createSignerRecovery(
  chainId: number,
): (signed: SignedDelegation) => Address | undefined {
  const domain = hexToBytes(domainSeparator({ domain: delegateDomain(chainId) }))
  const type = hashText(TYPE)
  return ({ ephemeralPubKey, targetPubKey, authorization }) => {
    const struct = keccak_256(concatBytes(type, hashText(ephemeralPubKey), hashText(targetPubKey)))
    const digest = keccak_256(concatBytes(Uint8Array.of(0x19, 0x01), domain, struct))
    const key = recoverEcdsaKey(hexToBytes(authorization), digest)
    return key && toHex(keccak_256(key.subarray(1)).subarray(12))
  }
}
