/**
 * All keys that an app can request, derived from the app key and the release's environment
 * (docs/explanation/protocol.md, Keys). There is no I/O here; only RSA keys are generated
 * asynchronously.
 *
 * A release can import a mnemonic as the sealed secret MNEMONIC, so that an app keeps its wallets.
 * Otherwise the mnemonic is derived from the app key. Addresses, TLS keys and the unnamed storage
 * key come from the mnemonic, and labelled keys from the app key. A MNEMONIC in the public
 * environment is ignored.
 * @module
 */
import { createECDH, createHmac, createPrivateKey, createPublicKey } from 'node:crypto'
import { bytesToHex, parseHex, toBase64Url } from '../../sdk/bytes.ts'
import { isRsaAlgorithm, proofKindOf, RSA_BITS } from '../../sdk/client/algorithms.ts'
import type {
  AddressesAnswer,
  KeyAnswer,
  KeyOrigin,
  KeyProofAnswer,
  MnemonicAnswer,
  SecretAnswer,
  StorageKeyAnswer,
  TlsKeyAnswer,
} from '../../sdk/client/types.ts'
import { deriveKey, deriveKeyPair } from '../../sdk/crypto/derive.ts'
import { activeGeneration } from '../../sdk/crypto/generation.ts'
import { signKeyProof, tlsProofKey } from '../../sdk/crypto/key-proof.ts'
import { DERIVATIONS } from '../../sdk/crypto/labels.ts'
import { deriveMnemonic, isMnemonic } from '../../sdk/crypto/mnemonic.ts'
import { rsaSeed } from '../../sdk/crypto/rsa-seed.ts'
import { acmeAccountKey, storageKey, tlsKey } from '../../sdk/crypto/tls-keys.ts'
import { evmAccount, solanaAccount } from '../../sdk/crypto/wallets.ts'
import { EigenxError, requestInvalid } from '../../sdk/errors.ts'
import { generationsOf } from '../identity/generations.ts'
import type { AppIdentity } from '../identity/identity.ts'
import { mnemonicSecretOf } from '../identity/mnemonic-secret.ts'
import type { EndpointRequest } from '../schemas.ts'
import type { RsaKeys } from './rsa-keys.ts'
import { findSecret, listSecretNames, secretNotFound } from './secrets.ts'

/** The derivation paths of the addresses that `addresses` lists. */
const WALLET_PATHS = {
  evm: /^m\/44'\/60'\/0'\/0\/([0-9]{1,7})$/,
  solana: /^m\/44'\/501'\/([0-9]{1,7})'\/0'$/,
} as const

const MAX_CACHED_ADDRESSES = 1000

export type Keyring = {
  /** Changes with the mnemonic and reveals nothing about it. */
  walletId(): string
  mnemonic(request: EndpointRequest<'GetMnemonic'>): MnemonicAnswer
  addresses(request: EndpointRequest<'GetAddresses'>): AddressesAnswer
  key(request: EndpointRequest<'GetKey'>): Promise<KeyAnswer>
  proof(request: EndpointRequest<'ProveKey'>): Promise<KeyProofAnswer>
  tlsKey(request: EndpointRequest<'GetTlsKey'>): TlsKeyAnswer
  storageKey(request: EndpointRequest<'GetStorageKey'>): StorageKeyAnswer
  secret(request: EndpointRequest<'GetSecret'>): SecretAnswer
}

/** The app's mnemonic and its accounts, each derived on first use. */
type Wallet = {
  /** The imported mnemonic, or else the derived one. */
  selected: () => MnemonicInfo
  evm: (index: number) => ReturnType<typeof evmAccount>
  solana: (index: number) => ReturnType<typeof solanaAccount>
}

type KeySources = { identity: AppIdentity; wallet: Wallet; rsa: Pick<RsaKeys, 'make'> }
type KeyPair = { privateKey: Uint8Array; publicKey?: Uint8Array }

/** @param rsa - Generates RSA keys; all other keys are derived synchronously. */
export function createKeyring(identity: AppIdentity, rsa: Pick<RsaKeys, 'make'>): Keyring {
  // Each response with keys says which app, master public key and generation they come from.
  const origin = originOf(identity)
  const wallet = createWallet(identity)
  const sources = { identity, wallet, rsa }

  return {
    walletId: () =>
      createHmac('sha256', identity.appKey)
        .update(`eigenx-tee/wallet-id/v1 ${wallet.selected().mnemonic}`)
        .digest('hex'),
    mnemonic: (request) => ({ ...getMnemonic(sources, request), origin }),
    addresses: (request) => ({ ...listAddresses(wallet, request), origin }),
    key: async (request) => ({ ...(await getKey(sources, request)), origin }),
    proof: async (request) => ({ ...(await proveKey(sources, request)), origin }),
    tlsKey: (request) => ({ ...getTlsKey(wallet, request), origin }),
    storageKey: (request) => ({ ...getStorageKey(sources, request), origin }),
    secret: (request) => getSecret(identity, request),
  }
}

function createWallet(identity: AppIdentity): Wallet {
  const selected = memoise(() => selectMnemonic(identity))
  return {
    selected,
    evm: memoiseIndex((index) => evmAccount(selected().mnemonic, index)),
    solana: memoiseIndex((index) => solanaAccount(selected().mnemonic, index)),
  }
}

function getMnemonic(
  { identity, wallet }: KeySources,
  { words, scope }: EndpointRequest<'GetMnemonic'>,
): MnemonicInfo {
  // Only the scope `app` can have an imported mnemonic.
  if (scope !== 'app') return deriveMnemonicInfo(identity, words ?? 24, scope)

  const selected = wallet.selected()
  if (words === undefined || words === selected.words) return selected
  // Another length is another wallet, which only an app with a derived mnemonic has.
  if (selected.source === 'derived') return deriveMnemonicInfo(identity, words, scope)
  throw invalidRequest('words', `the app's imported mnemonic has ${selected.words} words`)
}

function listAddresses(
  wallet: Wallet,
  { count, start }: EndpointRequest<'GetAddresses'>,
): Omit<AddressesAnswer, 'origin'> {
  const indices = Array.from({ length: count }, (_, i) => start + i)
  const list = (account: (index: number) => { path: string; address: string }) =>
    indices.map((index) => {
      const { path, address } = account(index)
      return { index, path, address }
    })
  return { evm: list(wallet.evm), solana: list(wallet.solana) }
}

async function getKey(
  sources: KeySources,
  { path, algorithm, scope }: EndpointRequest<'GetKey'>,
): Promise<Omit<KeyAnswer, 'origin'>> {
  const pair = await derivePair(sources, { path, algorithm, scope })
  return {
    algorithm,
    path,
    scope,
    privateKey: bytesToHex(pair.privateKey),
    ...(pair.publicKey === undefined ? {} : { publicKey: bytesToHex(pair.publicKey) }),
  }
}

function derivePair(
  { identity, rsa }: KeySources,
  { path, algorithm, scope }: EndpointRequest<'GetKey'>,
): KeyPair | Promise<KeyPair> {
  if (!isRsaAlgorithm(algorithm)) return deriveKeyPair(identity.appKey, { scope, algorithm, path })

  const bits = RSA_BITS[algorithm]
  return rsa.make({ seed: rsaSeed(identity.appKey, { bits, path, scope }), bits })
}

async function proveKey(
  sources: KeySources,
  request: EndpointRequest<'ProveKey'>,
): Promise<Omit<KeyProofAnswer, 'origin'>> {
  const { path = '', algorithm } = request
  const key = await findKeyToProve(sources, request)
  if (key === undefined) throw invalidRequest('algorithm', 'such a key has no public half')

  const { appKey, appId, generation } = sources.identity
  const kind = proofKindOf({ path, algorithm }, mnemonicSourceOf(sources.identity))
  const signature = signKeyProof({ appKey, appId, generation, kind, key })
  return { kind, key: bytesToHex(key), signature: bytesToHex(signature) }
}

/** @returns What the proof signs: a public key or an EVM address. A `raw` key has neither. */
async function findKeyToProve(
  sources: KeySources,
  { path, algorithm, scope, domain, version }: EndpointRequest<'ProveKey'>,
): Promise<Uint8Array | undefined> {
  const { wallet } = sources
  if (algorithm === 'tls') {
    if (domain === undefined) throw invalidRequest('domain', 'a TLS key needs its domain')
    const { publicKey } = toPem(tlsKey(wallet.selected().mnemonic, domain, version ?? 0))
    return tlsProofKey(domain, createPublicKey(publicKey).export({ type: 'spki', format: 'der' }))
  }

  if (path === undefined) throw invalidRequest('path', 'such a key needs its path')
  if (domain !== undefined || version !== undefined)
    throw invalidRequest('algorithm', 'only a TLS key has a domain and a version')

  if (algorithm === 'evm') return parseHex(wallet.evm(accountIndexOf('evm', path)).address)
  if (algorithm === 'solana') return wallet.solana(accountIndexOf('solana', path)).publicKey
  return (await derivePair(sources, { path, algorithm, scope })).publicKey
}

function accountIndexOf(kind: keyof typeof WALLET_PATHS, path: string): number {
  const [, index] = WALLET_PATHS[kind].exec(path) ?? []
  if (index === undefined) throw invalidRequest('path', 'no wallet of the mnemonic has this path')
  return Number(index)
}

function getTlsKey(
  wallet: Wallet,
  { kind, domain, version }: EndpointRequest<'GetTlsKey'>,
): Omit<TlsKeyAnswer, 'origin'> {
  if (kind === 'acme-account') {
    if (domain !== undefined) throw invalidRequest('domain', 'an ACME account has no domain')
    return { kind, ...toPem(acmeAccountKey(wallet.selected().mnemonic)) }
  }

  if (domain === undefined) throw invalidRequest('domain', 'a TLS key needs its domain')
  return { kind, domain, version, ...toPem(tlsKey(wallet.selected().mnemonic, domain, version)) }
}

function getStorageKey(
  { identity, wallet }: KeySources,
  { name }: EndpointRequest<'GetStorageKey'>,
): Omit<StorageKeyAnswer, 'origin'> {
  // The unnamed key is the one that EigenCompute apps derive from their mnemonic.
  if (name === undefined) return { key: bytesToHex(storageKey(wallet.selected().mnemonic)) }

  const { algorithm, purpose, length } = DERIVATIONS.storage
  const label = { scope: 'app', algorithm, purpose, path: name }
  return { name, key: bytesToHex(deriveKey(identity.appKey, label, length)) }
}

function getSecret(identity: AppIdentity, { name }: EndpointRequest<'GetSecret'>): SecretAnswer {
  if (name === undefined) return { names: listSecretNames(identity.environment) }

  const entry = findSecret(identity.environment, name)
  if (entry === undefined) throw secretNotFound(name)
  return { name, ...entry }
}

export function originOf(identity: AppIdentity): KeyOrigin {
  return {
    appId: identity.appId,
    masterPublicKey: bytesToHex(identity.masterPublicKey),
    generation: identity.generation ?? 0,
    threshold: identity.threshold,
    operators: identity.operators,
    ...(identity.epoch === undefined ? {} : { epoch: identity.epoch }),
    ...(identity.keyVersion === undefined ? {} : { keyVersion: identity.keyVersion }),
  }
}

type MnemonicInfo = Omit<MnemonicAnswer, 'origin'>

const mnemonicSecretNameOf = (identity: AppIdentity): string =>
  mnemonicSecretOf(identity.generation ?? 0, activeGeneration(generationsOf(identity)))

export function mnemonicSourceOf(identity: AppIdentity): MnemonicAnswer['source'] {
  return identity.environment.get(mnemonicSecretNameOf(identity))?.sealed ? 'imported' : 'derived'
}

function requireConfiguredSource(identity: AppIdentity): void {
  const { appId, requiredMnemonic } = identity
  if (requiredMnemonic === undefined || requiredMnemonic === mnemonicSourceOf(identity)) return
  const reason = `eigenx.toml says mnemonic = "${requiredMnemonic}", but the release has ${requiredMnemonic === 'derived' ? 'a' : 'no'} sealed MNEMONIC`
  const hint = 'Publish a release in which the two agree, then restart the pod.'
  throw new EigenxError('RELEASE_INVALID', reason, { appId, reason }, { hint })
}

/** The app's wallet: the imported mnemonic, or else the derived one. */
export function selectMnemonic(identity: AppIdentity): MnemonicInfo {
  requireConfiguredSource(identity)
  const name = mnemonicSecretNameOf(identity)
  const imported = identity.environment.get(name)
  if (imported === undefined || !imported.sealed) return deriveMnemonicInfo(identity, 24, 'app')

  const mnemonic = imported.value.trim().split(/\s+/).join(' ')
  const words = wordCount(mnemonic)
  if (words === undefined || !isMnemonic(mnemonic))
    throw new EigenxError(
      'RELEASE_INVALID',
      `the sealed secret ${name} is not a BIP-39 mnemonic`,
      { appId: identity.appId, reason: `${name} is not a BIP-39 mnemonic` },
      { hint: 'Seal 12 to 24 English BIP-39 words under that name, or another name.' },
    )
  return { mnemonic, words, source: 'imported' }
}

function deriveMnemonicInfo(identity: AppIdentity, words: number, scope: string): MnemonicInfo {
  const size = words === 12 ? 12 : 24
  return {
    mnemonic: deriveMnemonic(identity.appKey, { words: size, scope }),
    words: size,
    source: 'derived',
  }
}

function wordCount(mnemonic: string): MnemonicAnswer['words'] | undefined {
  const count = mnemonic.split(' ').length
  return ([12, 15, 18, 21, 24] as const).find((words) => words === count)
}

/** A P-256 scalar as PEM; node:crypto writes the ASN.1. */
function toPem(scalar: Uint8Array): { privateKey: string; publicKey: string } {
  const ecdh = createECDH('prime256v1')
  ecdh.setPrivateKey(scalar)
  // An uncompressed point: the byte 0x04, then x and y with 32 bytes each.
  const point = Uint8Array.from(ecdh.getPublicKey())
  const key = createPrivateKey({
    format: 'jwk',
    key: {
      kty: 'EC',
      crv: 'P-256',
      d: toBase64Url(scalar),
      x: toBase64Url(point.subarray(1, 33)),
      y: toBase64Url(point.subarray(33)),
    },
  })
  return {
    privateKey: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    publicKey: createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString(),
  }
}

function memoise<T>(make: () => T): () => T {
  let made: { value: T } | undefined
  return () => {
    made ??= { value: make() }
    return made.value
  }
}

/** Caches up to MAX_CACHED_ADDRESSES values; others are derived on every call. */
function memoiseIndex<T>(make: (index: number) => T): (index: number) => T {
  const known = new Map<number, T>()
  return (index) => {
    const value = known.get(index) ?? make(index)
    if (known.size < MAX_CACHED_ADDRESSES) known.set(index, value)
    return value
  }
}

function invalidRequest(path: string, problem: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid(path, `${path}: ${problem}`)
}
