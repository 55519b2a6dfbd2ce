/**
 * `eigenx-tee-sdk`: keys and secrets for an app in an attested pod.
 *
 * This entry runs in Node and bundles for browsers. Adapters and tools have entries of their own.
 * @module
 */
export { type Hex, toHex } from './bytes.ts'
export type { KeyAlgorithm } from './client/algorithms.ts'
export {
  type Client,
  type ClientOptions,
  createClient,
  type MnemonicOptions,
} from './client/client.ts'
export type {
  AddressesAnswer,
  Attestation,
  DerivedAddress,
  DerivedKey,
  DoctorFinding,
  DoctorReport,
  EnvironmentClaim,
  InfoAnswer,
  KeyOrigin,
  KeyProof,
  KeyScope,
  Mnemonic,
  TlsKeyAnswer,
  Transport,
  TransportAnswer,
  TransportRequest,
  VersionAnswer,
} from './client/types.ts'
export {
  EigenxError,
  type EigenxErrorInput,
  type EigenxErrorJson,
  type ErrorCode,
  type ErrorDetails,
  type ErrorExtras,
  isEigenxError,
  type OperatorRefusal,
  type Stage,
} from './errors.ts'
export { type WellKnownHandler, type WellKnownOptions, wellKnown } from './well-known.ts'
