/**
 * The helper's responses, and the values that the client builds from them.
 *
 * The `…Answer` types are the JSON on the socket (bytes as lower-case hex without 0x); the others
 * are what `createClient` returns (bytes as `Uint8Array`).
 * @module
 */

import type { KeyAlgorithm } from './algorithms.ts'

/** A namespace for derived keys. It is no access control: every pod of the app can use any scope. */
export type KeyScope = 'app' | `release:${string}` | `instance:${string}`

/** Where a key comes from: public facts, to be shown or compared, not a signature. */
export type KeyOrigin = {
  appId: string
  /** Compressed G2, 192 hex digits. */
  masterPublicKey: string
  /** The key generation. Older helpers omit it: they have only generation 0. */
  generation?: number
  /** Operators that must respond, of those registered. */
  threshold: number
  operators: number
  /** Absent where the operators publish no certified outputs. */
  epoch?: number
  keyVersion?: number
}

export type MnemonicAnswer = {
  mnemonic: string
  words: 12 | 15 | 18 | 21 | 24
  /** `imported`: the release's sealed secret MNEMONIC, which wins over the derived one. */
  source: 'derived' | 'imported'
  origin: KeyOrigin
}

export type DerivedAddress = { index: number; path: string; address: string }

export type AddressesAnswer = {
  evm: readonly DerivedAddress[]
  solana: readonly DerivedAddress[]
  origin: KeyOrigin
}

export type KeyAnswer = {
  algorithm: KeyAlgorithm
  path: string
  scope: KeyScope
  /** As in `DerivedKey`. */
  privateKey: string
  publicKey?: string
  origin: KeyOrigin
}

/** As `KeyProof`, with bytes as hex. */
export type KeyProofAnswer = { kind: string; key: string; signature: string; origin: KeyOrigin }

/**
 * Attestation evidence over data that a pod of this app chose: plain JSON, to be passed on
 * unchanged. `verifyAttestation` of `eigenx-tee/verify` reads it.
 */
export type Attestation = {
  /** The attested data, hex. */
  data: string
  /** JSON text, in the format that operators accept. */
  evidence: string
  /** Names what the pod was started with: the algorithm that the document declares, and hex. */
  initdata: { algorithm: string; digest: string }
  /** By the app's key over the evidence, 96 bytes in hex. */
  signature: string
  /** With its own signature by the app key. Older helpers omit it. */
  environment?: EnvironmentClaim & { signature: string }
  origin: KeyOrigin
}

export type EnvironmentClaim = {
  /** As `environmentSha256` of `info()`. */
  sha256: string
  /** `imported`: the wallet is a sealed MNEMONIC, which somebody outside the TEE knows. */
  mnemonic: 'derived' | 'imported'
}

export type DoctorFinding = {
  /**
   * What was checked: `initdata`, `app`, `source`, `agent`, `method`, `evidence`, `vtpm`,
   * `appraisal`, `binding`, `operators`, `helper`, `refusal`, `grant`, `hub` or `variable`.
   */
  subject: string
  /** `bad` needs a fix. `warn` depends on what the operators and the release allow. */
  state: 'ok' | 'warn' | 'bad'
  text: string
  hint?: string
}

/** It holds no secrets. `healthy` means that no finding is `bad`. */
export type DoctorReport = { healthy: boolean; findings: readonly DoctorFinding[] }

export type TlsKeyAnswer = {
  kind: 'tls' | 'acme-account'
  domain?: string
  version?: number
  /** PKCS#8 PEM. */
  privateKey: string
  /** SubjectPublicKeyInfo PEM. */
  publicKey: string
  origin: KeyOrigin
}

export type StorageKeyAnswer = { name?: string; key: string; origin: KeyOrigin }

/** With a name in the request `value`, without one `names`. */
export type SecretAnswer =
  { name: string; value: string; sealed: boolean } | { names: readonly string[] }

export type InfoAnswer = {
  version: string
  origin: KeyOrigin
  /** The key generations that the pod holds, the active one first. Older helpers omit it. */
  generations?: readonly number[]
  /** SHA-384 of the pod's decoded initdata, hex. */
  initdataSha384: string
  /** Hex; changes with a release that has other values, sealed or public. */
  environmentSha256: string
  reportDataVersion: number
  /** Operators whose partial keys were used. */
  quorum: readonly string[]
  /** Operators that refused while the key was obtained, and why. */
  refusals: readonly { operator: string; code: string; message: string }[]
  /** Warning flags that operators attached to their grants. */
  marks: readonly string[]
}

export type VersionAnswer = { name: string; version: string; api: number }

/**
 * A derived key pair. `wipe()` overwrites the private key in place. Printing, `JSON.stringify` and
 * copies by `...` leave the private key out.
 */
export type DerivedKey = {
  algorithm: KeyAlgorithm
  path: string
  scope: KeyScope
  /** 32 bytes; of RSA keys PKCS#8 in DER. */
  privateKey: Uint8Array
  /**
   * secp256k1 and p256: 33 bytes, compressed; ed25519 and x25519: 32 bytes; RSA:
   * SubjectPublicKeyInfo in DER; raw has none.
   */
  publicKey?: Uint8Array
  origin: KeyOrigin
  wipe: () => void
}

/**
 * The app's statement that a public key or an address is its own. `verifyKeyProof` of
 * `eigenx-tee-sdk/browser` and the contract KeyProof check it. `JSON.stringify` writes its bytes
 * as hex.
 */
export type KeyProof = {
  /**
   * `evm` or `solana` for an address of a derived mnemonic, `evm-imported` or `solana-imported` for
   * one of an imported mnemonic, else the algorithm of the key.
   */
  kind: string
  /** The address, 20 or 32 bytes, or the public key as in `DerivedKey`. */
  key: Uint8Array
  /** 96 bytes. */
  signature: Uint8Array
  origin: KeyOrigin
}

export type Mnemonic = MnemonicAnswer

/** One exchange with the helper; inject your own in tests or over other carriers. */
export type Transport = (request: TransportRequest) => Promise<TransportAnswer>

export type TransportRequest = {
  /** e.g. `/GetMnemonic` */
  path: string
  /** JSON text, for a POST with the header `eigenx-request: true`. */
  body: string
  /** In milliseconds. */
  timeoutMs: number
  /** `false`: neither the transport nor the helper should wait through failures. @default true */
  retry?: boolean | undefined
  /** Aborts the request. @default none */
  signal?: AbortSignal | undefined
}

export type TransportAnswer = { status: number; body: string }
