/**
 * `createClient()`: what an app calls to get its keys and secrets from the helper in its pod.
 *
 * Creating a client reads and opens nothing; every method is one request. Methods throw
 * `EigenxError`; only `isReachable` never throws.
 * @module
 */

import { bytesToHex, tryJson, utf8ToBytes } from '../bytes.ts'
import { readEnvironment } from '../environment.ts'
import { clampTimerMs } from '../http/backoff.ts'
import { isRsaAlgorithm, type KeyAlgorithm, proofKindOf } from './algorithms.ts'
import { createContinuityCheck } from './continuity.ts'
import { parseProblem, unexpected } from './problem.ts'
import {
  parseAddresses,
  parseAttestation,
  parseFindings,
  parseInfo,
  parseKey,
  parseKeyProof,
  parseMnemonic,
  parseSecret,
  parseStorageKey,
  parseTlsKey,
  parseVersion,
} from './responses.ts'
import { findSealedVariables, stillSealed } from './sealed-variables.ts'
import { createHelperTransport } from './transport.ts'
import type {
  AddressesAnswer,
  Attestation,
  DerivedKey,
  DoctorReport,
  InfoAnswer,
  KeyProof,
  KeyScope,
  Mnemonic,
  TlsKeyAnswer,
  Transport,
  TransportAnswer,
  VersionAnswer,
} from './types.ts'

export type ClientOptions = {
  /**
   * The helper's socket path or http(s) base URL.
   * @default $EIGENX_SIMULATOR_ENDPOINT, else `/run/eigenx/eigenx.sock`, or `http://127.0.0.1:8010`
   * if the pod has no such folder
   */
  endpoint?: string | undefined
  /**
   * The time limit of each call, in milliseconds. The first call waits for attestation, and for up
   * to 55 s through transient failures. `Infinity` means almost 25 days, the longest timer.
   * @default 60000, for RSA keys 600000
   */
  timeoutMs?: number | undefined
  /**
   * Whether a call waits for a helper that is down, and through the helper's transient failures.
   * With `false`, the call fails at once in both cases.
   * @default true
   */
  retry?: boolean | undefined
  /** Ends every call of this client, with AGENT_UNREACHABLE. @default none */
  signal?: AbortSignal | undefined
  /**
   * Sends the requests in place of the socket, as in tests or browsers.
   * @default HTTP to `endpoint`
   */
  transport?: Transport | undefined
}

/** Without options, you get the app's wallet: the one that `getAddresses` returns and `deploy` verifies. */
export type MnemonicOptions = {
  /**
   * The number of words. **12 words are another wallet, with other addresses,** and not a shorter
   * form of the 24. An imported mnemonic has only its own length: another length throws
   * REQUEST_INVALID.
   * @default 24, or the length of an imported mnemonic
   */
  words?: 12 | 24 | undefined
  /**
   * Every scope but `app` gives another wallet, which is derived even if the app imports its
   * mnemonic.
   * @default 'app'
   */
  scope?: KeyScope | undefined
}

export type Client = {
  /**
   * Whether a helper responds within 500 ms. Never throws.
   * @example if (!(await eigenx.isReachable())) console.log('Start the app with eigenx-tee sim')
   */
  isReachable(): Promise<boolean>
  /**
   * The app's BIP-39 mnemonic.
   * @example const mnemonic = await eigenx.getMnemonic()
   */
  getMnemonic(options?: MnemonicOptions): Promise<string>
  /**
   * The mnemonic and its source: derived, or imported by the release.
   * @example const { mnemonic, source } = await eigenx.getMnemonicInfo()
   */
  getMnemonicInfo(options?: MnemonicOptions): Promise<Mnemonic>
  /**
   * EVM and Solana addresses of the mnemonic that `getMnemonic()` returns without options.
   * @example const { evm, solana } = await eigenx.getAddresses({ count: 2 })
   */
  getAddresses(options?: {
    /** How many addresses of each chain to return, from 1 to 100. @default 1 */
    count?: number | undefined
    /** The index of the first address, up to 1,000,000. @default 0 */
    start?: number | undefined
  }): Promise<AddressesAnswer>
  /**
   * A key pair for a label. The same label, algorithm and scope give the same key. The helper needs
   * a few seconds to generate an RSA key for the first time, so request it early.
   * @param path - The label: 1 to 256 printable ASCII characters. It is not a BIP-32 path.
   * @example const { privateKey } = await eigenx.getKey('queue', { algorithm: 'ed25519' })
   */
  getKey(
    path: string,
    options?: {
      /** The kind of key. @default 'secp256k1' */
      algorithm?: KeyAlgorithm | undefined
      /** Another scope gives another key for the same label. @default 'app' */
      scope?: KeyScope | undefined
    },
  ): Promise<DerivedKey>
  /**
   * Proves to anybody that a key is this app's: the public key that `getKey` gives for this path,
   * or with `evm` and `solana` an address of `getAddresses` by its path. With `tls`, the path is a
   * domain, and the proof is of its key from `getTlsKey`.
   * @example const proof = await eigenx.proveKey('queue', { algorithm: 'ed25519' })
   */
  proveKey(
    path: string,
    options?: {
      /** The kind of key or address to prove. @default 'secp256k1' */
      algorithm?: Exclude<KeyAlgorithm, 'raw'> | 'evm' | 'solana' | 'tls' | undefined
      /** The scope that you passed to `getKey`. @default 'app' */
      scope?: KeyScope | undefined
      /** With `tls`: the version that you passed to `getTlsKey`. @default 0 */
      version?: number | undefined
    },
  ): Promise<KeyProof>
  /**
   * Gets attestation evidence over the data, signed by the hardware and the app key. Verifiers call
   * `verifyAttestation` of `eigenx-tee/verify`.
   * @param data - 1 to 4096 bytes; text is encoded as UTF-8. Put the reader's nonce into it.
   * @example const attestation = await eigenx.attest(`price 42, nonce ${nonce}`)
   */
  attest(data: Uint8Array | string): Promise<Attestation>
  /**
   * A stable P-256 key as PEM: for a domain, or the ACME account.
   * @example const { privateKey } = await eigenx.getTlsKey({ domain: 'app.example.com' })
   */
  getTlsKey(
    options:
      | {
          /** The domain that the key serves. Each domain has its own key. */
          domain: string
          /** From 0 to 16777215. Raise the version to rotate the key. @default 0 */
          version?: number | undefined
        }
      | {
          /** Requests the key of the app's ACME account. */
          kind: 'acme-account'
        },
  ): Promise<TlsKeyAnswer>
  /**
   * 32 bytes for data at rest; without a name the key that EigenCompute apps know.
   * @example const key = await eigenx.getStorageKey('uploads')
   */
  getStorageKey(name?: string): Promise<Uint8Array>
  /**
   * A value of the release's environment, sealed or public. @throws SECRET_NOT_FOUND
   * @example const password = await eigenx.getSecret('DB_PASSWORD')
   */
  getSecret(name: string): Promise<string>
  /**
   * Names of all values of the release's environment.
   * @example const hasToken = (await eigenx.listSecrets()).includes('API_TOKEN')
   */
  listSecrets(): Promise<readonly string[]>
  /**
   * A variable of this process. @throws SEALED_VALUE when it was never unsealed: better than
   * running on with the ciphertext as a password.
   * @example const password = eigenx.env('DB_PASSWORD')
   */
  env(name: string): string | undefined
  /**
   * The pod's app, the operators that served the pod, and the marks on their grants.
   * @example const { appId } = (await eigenx.info()).origin
   */
  info(): Promise<InfoAnswer>
  /**
   * The findings of `helper doctor`, and this process's variables that are still sealed. It also
   * works while the helper has no key.
   * @example const { healthy, findings } = await eigenx.doctor()
   */
  doctor(): Promise<DoctorReport>
  /**
   * Fetches the newest release's secrets from the operators, at most every ten seconds. Keys do
   * not change. @throws the operators' refusal; the app keeps
   * what it has.
   * @example const { environmentSha256 } = await eigenx.refresh()
   */
  refresh(): Promise<InfoAnswer>
  /**
   * Calls `listener` when a newer release has other values, sealed or public. A failed poll is
   * retried at the next interval. If the listener throws or rejects, the error is logged and
   * watching continues.
   * @param everyMs - The average polling interval. @default 300000
   * @returns A function that stops watching.
   * @example const stop = eigenx.onChange(async () => logIn(await eigenx.getSecret('API_TOKEN')))
   */
  onChange(listener: () => void, everyMs?: number): () => void
  /**
   * The versions of the helper and of its API.
   * @example const { version, api } = await eigenx.version()
   */
  version(): Promise<VersionAnswer>
  /**
   * The key generations that this pod holds, the active one first.
   * @example const [active, ...others] = await eigenx.getGenerations()
   */
  getGenerations(): Promise<readonly number[]>
  /**
   * A client whose keys, wallets and proofs are those of one key generation, to open data or move
   * funds after a rotation. Its calls throw REQUEST_INVALID if the pod does not hold it.
   * @example const oldMnemonic = await eigenx.generation(0).getMnemonic()
   */
  generation(generation: number): Client
}

const DEFAULT_TIMEOUT_MS = 60_000
/** Enough to generate a 4096-bit key on a small, busy machine, queued behind another one. */
const RSA_TIMEOUT_MS = 600_000
const REACHABLE_TIMEOUT_MS = 500
const REFRESH_MS = 300_000
/** Endpoints whose response depends on the key generation. */
const OF_GENERATION = /^(Get(?!Secret)|ProveKey|Attest|Info)/

/**
 * Creates the client with which an app gets its wallet, keys and secrets from the helper in its pod.
 * Nothing connects before the first call, which waits until the pod has attested. A failed call
 * throws an `EigenxError`. Outside a pod, start the app with `eigenx-tee sim -- COMMAND`.
 * @example
 * ```ts
 * const client = createClient()
 * const mnemonic = await client.getMnemonic()
 * const { privateKey } = await client.getKey('wallet/hot', { algorithm: 'ed25519' })
 * ```
 */
export function createClient(options: ClientOptions = {}): Client {
  const transport = options.transport ?? createHelperTransport(options.endpoint)
  const checkContinuity = createContinuityCheck()
  const send: Send = async (name, request, timeoutMs, generation) => {
    const body = JSON.stringify({ ...request, generation })
    const { signal, retry } = options
    const response = parseResponse(
      await transport({
        path: `/${name}`,
        body,
        timeoutMs: clampTimerMs(timeoutMs),
        signal,
        retry,
      }),
    )
    checkContinuity(response, generation)
    return response
  }
  return clientOver(send, options)
}

type Send = (
  name: string,
  request: object,
  timeoutMs: number,
  generation?: number,
) => Promise<unknown>

/**
 * Builds a client's methods on top of `send`.
 * @param generation - The key generation that `client.generation(n)` chose. Default: the active one.
 */
function clientOver(send: Send, options: ClientOptions, generation?: number): Client {
  const timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS

  // Requested once, the active one first. A helper that lists none has only generation 0.
  let generations: readonly number[] | undefined
  const getGenerations = async (): Promise<readonly number[]> =>
    (generations ??= parseInfo(await send('Info', {}, timeoutMs)).generations ?? [0])

  const call = async (name: string, request: object, limitMs = timeoutMs): Promise<unknown> => {
    // A request names the chosen generation only if the endpoint depends on it, and it is not the
    // active (first) one: older helpers refuse the field.
    const namesGeneration =
      generation !== undefined &&
      OF_GENERATION.test(name) &&
      (await getGenerations())[0] !== generation
    return send(name, request, limitMs, namesGeneration ? generation : undefined)
  }
  const timeoutFor = ({ algorithm = '' }: { algorithm?: string | undefined }) =>
    isRsaAlgorithm(algorithm) ? (options.timeoutMs ?? RSA_TIMEOUT_MS) : timeoutMs

  const getMnemonicInfo = async (request: object = {}): Promise<Mnemonic> =>
    parseMnemonic(await call('GetMnemonic', request))
  const info = async () => parseInfo(await call('Info', {}))
  const refresh = async () => parseInfo(await call('Refresh', {}))

  return {
    isReachable: async () => {
      try {
        parseVersion(await call('Version', {}, REACHABLE_TIMEOUT_MS))
        return true
      } catch {
        return false
      }
    },

    getMnemonic: async (request) => (await getMnemonicInfo(request)).mnemonic,
    getMnemonicInfo,
    getAddresses: async (request = {}) => parseAddresses(await call('GetAddresses', request)),

    getKey: async (path, request = {}) => {
      const { algorithm = 'secp256k1', scope = 'app' } = request
      const key = parseKey(await call('GetKey', { path, ...request }, timeoutFor(request)))
      // A wrong key under the right name is worse than none.
      if (key.path !== path || key.algorithm !== algorithm || key.scope !== scope)
        throw unexpected('a key for another label')
      return key
    },

    proveKey: async (path, request = {}) => {
      const { algorithm = 'secp256k1' } = request
      // For a TLS key, the `path` argument is the domain.
      const pathField = algorithm === 'tls' ? 'domain' : 'path'
      const body = { [pathField]: path, ...request }
      const proof = parseKeyProof(await call('ProveKey', body, timeoutFor(request)))
      // The client does not know whether the app's mnemonic is derived or imported.
      const kinds = [proofKindOf({ path, algorithm }), proofKindOf({ path, algorithm }, 'imported')]
      if (!kinds.includes(proof.kind)) throw unexpected('another kind of key')
      return proof
    },

    attest: async (input) => {
      const data = bytesToHex(typeof input === 'string' ? utf8ToBytes(input) : input)
      const attestation = parseAttestation(await call('Attest', { data }))
      if (attestation.data !== data) throw unexpected('evidence for other data')
      return attestation
    },

    getTlsKey: async (request) => parseTlsKey(await call('GetTlsKey', request)),
    getStorageKey: async (name) =>
      parseStorageKey(await call('GetStorageKey', name === undefined ? {} : { name })),

    getSecret: async (name) => {
      // A JavaScript caller may omit the name, and the helper would then list all names. The
      // template sends the string "undefined" instead.
      const response = parseSecret(await call('GetSecret', { name: `${name}` }))
      if (!('value' in response) || response.name !== name) throw unexpected('another secret')
      return response.value
    },
    listSecrets: async () => {
      const response = parseSecret(await call('GetSecret', {}))
      if (!('names' in response)) throw unexpected('no names')
      return response.names
    },

    env: (name) => {
      const value = readEnvironment(name)
      if (value?.startsWith('sealed.')) throw stillSealed(name)
      return value
    },

    info,
    doctor: async () => {
      // biome-ignore lint/style/noProcessEnv: it looks for variables that were not unsealed
      const sealed = findSealedVariables(globalThis.process?.env ?? {})
      const findings = [...parseFindings(await call('Doctor', {})), ...sealed]
      return { healthy: findings.every(({ state }) => state !== 'bad'), findings }
    },
    refresh,
    onChange: (listener, everyMs = REFRESH_MS) => watch({ info, refresh }, listener, everyMs),
    version: async () => parseVersion(await call('Version', {})),

    getGenerations: async () => [...(await getGenerations())],
    // A missing argument becomes NaN, which the helper refuses.
    generation: (chosen) => clientOver(send, options, Number(chosen)),
  }
}

function watch(
  { info, refresh }: Pick<Client, 'info' | 'refresh'>,
  listener: () => void,
  everyMs: number,
): () => void {
  // The environment's hash at the last successful poll. The first such poll only records it.
  let known: string | undefined
  let isStopped = false
  const poll = async () => {
    const found = await (known ? refresh() : info()).catch(() => undefined)
    if (isStopped) return
    const next = found?.environmentSha256 ?? known
    if (known && next !== known) void notify(listener)
    known = next
    // Jitter keeps pods that started together from polling together. The timer keeps no app alive.
    if (!isStopped) setTimeout(poll, clampTimerMs(everyMs * (0.5 + Math.random()))).unref?.()
  }
  void poll()
  return () => {
    isStopped = true
  }
}

async function notify(listener: () => unknown): Promise<void> {
  try {
    await listener()
  } catch (error) {
    // biome-ignore lint/suspicious/noConsole: there is no caller to throw to
    console.error('eigenx-tee: an onChange listener failed:', error)
  }
}

function parseResponse({ status, body }: TransportAnswer): unknown {
  if (status !== 200) throw parseProblem(status, body)
  const value = tryJson(body)
  if (value === undefined) throw unexpected('not JSON')
  return value
}
