/**
 * What an attestation states about the pod's environment, signed with the app key. It is a separate
 * signature, so verifiers that know only the evidence still accept the attestation.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, frame, utf8ToBytes } from '../bytes.ts'
import type { EnvironmentClaim } from '../client/types.ts'
import type { ProvenKey } from './key-proof.ts'

/** The statement covers the evidence, so it cannot be moved to another attestation. */
export function environmentStatement(evidence: Uint8Array, claim: EnvironmentClaim): ProvenKey {
  const fields = [evidence, utf8ToBytes(claim.sha256), utf8ToBytes(claim.mnemonic)]
  return { kind: 'environment', key: sha256(frame(fields, 4)) }
}

/** The claim's `sha256`, of the two parts as an operator's response encodes them. */
export function hashEnvironment(parts: { encryptedEnv: string; publicEnv: string }): string {
  return bytesToHex(sha256(utf8ToBytes(`${parts.encryptedEnv}\n${parts.publicEnv}`)))
}
