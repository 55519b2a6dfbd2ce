/** The flags and variables of `kms-server`: those of eigenx-kms-go 0.4.3, then ours. @module */
import { type Flag, type Flags, type Given, HELP, VERSION_FLAG } from './flags.ts'

const flag =
  <Kind extends Flag['kind']>(kind: Kind) =>
  (help: string, ...aliases: string[]): Flag & { kind: Kind } => ({ kind, help, aliases })
const [text, integer, toggle, list] = [flag('text'), flag('integer'), flag('switch'), flag('list')]

const NO_REDIS = 'no effect: Redis is not supported'
const NO_BASE = 'no effect: commitments go to the EpochLog on the chain of --rpc-url'

const GO_FLAGS = withVariables({
  'operator-address': text('Ethereum address of the operator (required)', 'addr'),
  port: integer('HTTP port (default: 8000)', 'p'),
  'chain-id': integer('Ethereum chain ID (required)', 'chain'),
  'rpc-url': text('Ethereum RPC URL (default: http://localhost:8545)', 'rpc'),
  'avs-address': text('AVS address (required)', 'avs'),
  'operator-set-id': integer('operator set ID (default: 0)', 'set-id'),
  'app-controller-address': text('AppController; without it /secrets serves no app'),
  'ecdsa-private-key': text('secp256k1 key in hex; signs messages and transactions', 'ecdsa'),
  'bn254-private-key': text('BN254 key in hex; signs messages in a BN254 operator set'),
  'use-remote-signer': toggle('sign with a Web3Signer in place of --ecdsa-private-key'),
  'web3signer-url': text('Web3Signer URL'),
  'web3signer-public-key': text('public key of the Web3Signer key'),
  'web3signer-from-address': text('address of that key; checked against it'),
  'web3signer-ca-cert': text('CA certificate of the Web3Signer: PEM, or a file'),
  'web3signer-cert': text('client certificate for mTLS: PEM, or a file'),
  'web3signer-key': text('client key for mTLS: PEM, or a file'),
  'persistence-type': text('badger (default; our own store in that folder), or memory for tests'),
  'persistence-data-path': text('folder of the store (default: ./kms-data)'),
  'enable-gcp-attestation': toggle('Confidential Space tokens (default: on with --gcp-project-id)'),
  'gcp-project-id': text('GCP project of those guests'),
  'attestation-provider': text('issuer of those tokens: google (default) or intel'),
  'enable-ecdsa-attestation': toggle('keys for a signature of an app’s admin, without a TEE'),
  'enable-eigenx-snp-attestation': toggle('SEV-SNP evidence'),
  'eigenx-snp-measurement': {
    ...list('allowed SEV-SNP MEASUREMENT, 96 hex digits; repeatable'),
    variable: 'KMS_EIGENX_SNP_MEASUREMENTS',
  },
  'app-allowlist': list('serve only these app IDs; repeatable (default: all)'),
  verbose: toggle('log at level debug'),
  'base-rpc-url': text(NO_BASE),
  'commitment-registry-address': text(NO_BASE, 'registry'),
  'redis-address': text(NO_REDIS),
  'redis-password': text(NO_REDIS),
  'redis-db': integer(NO_REDIS),
  'redis-key-prefix': text(NO_REDIS),
  'enable-tpm-attestation': toggle('refused: raw TPM evidence cannot be verified'),
  'attestation-debug-mode': toggle('refused: no attestation check can be skipped'),
  'dkg-at': integer('refused: a DKG starts with --genesis'),
})

const OWN_FLAGS = withVariables({
  genesis: toggle('take part in the DKG of a new set; never for a set that has a key'),
  'enable-app-sign': toggle('serve /app/sign, which gives any caller any app’s partial key'),
  config: text('operator.toml with any further settings; flags win, except over its [store]'),
  host: text('address to listen on (default: 0.0.0.0)'),
  'store-key-file': text('key that encrypts the store (default: a new store.key beside it)'),
  'epoch-log-address': text('EpochLog (default: version 1)'),
  'allocation-manager-address': text('AllocationManager (default: detected)'),
  'key-registrar-address': text('KeyRegistrar (default: detected)'),
})

export const FLAG_GROUPS = {
  'Options of eigenx-kms-go': GO_FLAGS,
  'Options of eigenx-tee': {
    ...OWN_FLAGS,
    'write-config': text('write the same settings, without keys, to this new operator.toml; exit'),
    help: HELP,
    version: VERSION_FLAG,
  },
}

export const SERVER_FLAGS = { ...GO_FLAGS, ...FLAG_GROUPS['Options of eigenx-tee'] }
export type ServerOptions = Given<typeof SERVER_FLAGS>

/** `--rpc-url` is `KMS_RPC_URL`. */
function withVariables<F extends Flags>(flags: F): F {
  const entries = Object.entries(flags).map(([name, one]) => [
    name,
    { variable: `KMS_${name.toUpperCase().replaceAll('-', '_')}`, ...one },
  ])
  return Object.fromEntries(entries)
}
