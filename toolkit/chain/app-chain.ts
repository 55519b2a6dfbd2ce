/** An app's location on chain and the account that acts for it, from command-line options. @module */
import { stat } from 'node:fs/promises'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { privateKeyToAccount } from 'viem/accounts'
import { type EigenxConfig, parseStoredEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { findInitdata } from '../../helper/config/find-initdata.ts'
import type { PosterConfig } from '../../kms/chain/poster.ts'
import { readKeyFile } from '../../kms/custody/key-file.ts'
import { createWeb3Signer, type Web3Signer } from '../../kms/custody/web3signer.ts'
import { MAX_PROVIDERS, RPC_VARIABLE } from '../../kms/network/providers.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { lowerHex, parseHex, toHex } from '../../sdk/bytes.ts'
import { type ChainReader, createChainReader } from '../../sdk/chain/reader.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { signStatement } from '../../sdk/protocol/digest.ts'
import { UsageError } from '../io.ts'
import { withStoredReleases } from './stored-releases.ts'

export type ChainOptions = {
  appController?: string
  rpcUrl?: readonly string[]
  /** The providers of ./network.toml, which apply if nothing else names one. */
  defaultProviders?: readonly string[]
}

export type SignerOptions = {
  keyFile?: string
  web3signer?: string
  web3signerKey?: string
  /** The address of an external wallet, which sends the printed transactions. */
  from?: string
}

type ChainConfig = EigenxConfig & { chain: NonNullable<EigenxConfig['chain']> }

export type AppChain = {
  reader: ChainReader
  appController: Address
  app: Address
  /** From which a new app's id was derived. */
  name?: string | undefined
  providers: Omit<PosterConfig, 'account'>
}

/** The name that EigenCompute's tools use. */
export const KEY_VARIABLE = 'ECLOUD_PRIVATE_KEY'

/**
 * The configuration with the RPC providers of this machine: `--rpc-url`, else `EIGENX_RPC_URLS`, else
 * the pod's, else the network file's. A majority must agree. Errors quote no URL, which may hold an API key.
 * @throws UsageError
 */
export function withProviders(
  config: EigenxConfig,
  { rpcUrl, defaultProviders }: ChainOptions,
): ChainConfig {
  const { chain } = config
  if (chain === undefined) throw new UsageError('eigenx.toml names no chain')
  const rpcUrls = [...new Set(rpcUrl ?? readEnvironment(RPC_VARIABLE)?.match(/[^\s,]+/g))]
  if (rpcUrls.length === 0 && chain.rpcUrls.length > 0) return { ...config, chain }
  if (rpcUrls.length === 0) rpcUrls.push(...new Set(defaultProviders))
  if (rpcUrls.length === 0)
    throw new UsageError(`no RPC provider: pass --rpc-url or set ${RPC_VARIABLE}`)
  if (
    rpcUrls.length > MAX_PROVIDERS ||
    !rpcUrls.every((url) => URL.canParse(url) && (config.isTest || isSecureUrl(url)))
  )
    throw new UsageError(
      `${rpcUrl ? '--rpc-url' : RPC_VARIABLE}: expected up to ${MAX_PROVIDERS} https URLs (http on loopback)`,
    )
  return { ...config, chain: { ...chain, rpcUrls, quorum: Math.floor(rpcUrls.length / 2) + 1 } }
}

/** @param path - A release folder or an initdata file. */
export async function readChainConfig(path: string, options: ChainOptions): Promise<ChainConfig> {
  const [found] = await findInitdata([path])
  const toml = found && parseInitdata(found.bytes).data['eigenx.toml']
  if (toml === undefined) throw new UsageError(`the initdata in ${path} has no eigenx.toml`)
  return withProviders(parseStoredEigenxToml(toml), options)
}

export async function withAppChain<T>(
  config: EigenxConfig,
  options: ChainOptions,
  work: (chain: AppChain) => Promise<T>,
): Promise<T> {
  const { appId, chain, operators } = withProviders(config, options)
  const appController = parseAddress(
    '--app-controller',
    options.appController ?? operators.appController,
  )
  const reader = createChainReader(chain)
  try {
    return await work({
      reader: withStoredReleases(reader, appController, operators),
      appController,
      app: parseAddress('app_id', appId),
      providers: chain,
    })
  } finally {
    reader.close()
  }
}

/** The sender and its signer. Without a signer, the transactions are printed. */
export type Sender = { sender: Address; account?: PosterConfig['account'] }

export async function readSender(options: SignerOptions): Promise<Sender> {
  if (options.from !== undefined) return { sender: parseAddress('--from', options.from) }
  const { account } = await readKey(options)
  return { sender: lowerHex(account.address), account }
}

export async function readKey({
  keyFile,
  web3signer,
  web3signerKey = '',
}: SignerOptions): Promise<Pick<Web3Signer, 'account' | 'signStatement'>> {
  if (web3signer !== undefined) {
    const publicKey = parseHex(web3signerKey, 64)
    if (publicKey === undefined)
      throw new UsageError('--web3signer-key: expected the public key, 128 hex digits')
    return createWeb3Signer({ url: web3signer, publicKey })
  }
  const key =
    keyFile === undefined
      ? parseHex(readEnvironment(KEY_VARIABLE)?.trim() ?? '', 32)
      : await readKeyOnce(keyFile)
  if (key === undefined)
    throw new UsageError(
      `name the account that signs: --key-file, --web3signer, or a key of 64 hex digits in ${KEY_VARIABLE}`,
    )
  if (!secp256k1.utils.isValidSecretKey(key))
    throw new UsageError(
      `${keyFile ?? KEY_VARIABLE}: not a valid secp256k1 private key; is it a placeholder?`,
    )
  return {
    account: privateKeyToAccount(toHex(key)),
    signStatement: async (statement) => signStatement(key, statement),
  }
}

const keys = new Map<string, ReturnType<typeof readKeyFile>>()

/** Several steps of a command need the key. A pipe can be read only once, and a keystore takes a second. */
async function readKeyOnce(path: string): ReturnType<typeof readKeyFile> {
  const read = () => readKeyFile(path, { what: 'the key that signs', field: '--key-file' })
  const found = await stat(path, { bigint: true }).catch(() => undefined)
  if (found === undefined) return read()
  const id = [path, found.ino, found.isFile() ? found.ctimeNs : ''].join()
  const key = keys.get(id) ?? read()
  keys.set(id, key)
  // A file may open at the next attempt, with another password.
  if (found.isFile()) key.catch(() => keys.delete(id))
  return key
}

export function parseAddress(name: string, text = ''): Address {
  if (/^0x[0-9a-fA-F]{40}$/.test(text)) return lowerHex(`0x${text.slice(2)}`)
  throw new UsageError(`${name}: expected 0x and 40 hex digits`)
}
