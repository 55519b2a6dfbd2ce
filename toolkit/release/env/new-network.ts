/** Whether `release rotate` moves the app to the network of a changed network.toml, and its eigenx.toml there. @module */

import { basename, dirname, join } from 'node:path'
import { type EigenxConfig, parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { NETWORK_FILE, type Network } from '../../../kms/network/file.ts'
import { givenRpcUrls } from '../../../kms/network/providers.ts'
import { isEigenxError, unlessRefused } from '../../../sdk/errors.ts'
import type { ChainOptions } from '../../chain/app-chain.ts'
import { isStrictSince } from '../../chain/confirmations.ts'
import { describeKeyChange, type KeySource, keySourceOf } from '../../chain/release-info.ts'
import { type Io, readIfThere, UsageError } from '../../io.ts'
import { parseNetworkFile } from '../../network/file-text.ts'
import {
  operatorsTable,
  readSetFacts,
  type SetFacts,
  withNetworkChain,
} from '../../network/open.ts'
import { warnUser } from '../../notices.ts'
import { readSettings, settingsPath } from '../../settings/settings.ts'
import { setTomlValue } from '../../toml-edit.ts'
import { findForeignSettings } from '../prepare/network-pins.ts'

export const MOVE_GUIDE = 'docs/how-to/move-to-a-new-network.md'
const FILE_NAME = 'network.toml'

export type Move = { file: string; masterPublicKey: string; toml: string }

type App = {
  config: EigenxConfig
  /** The text of `config`. */
  toml: string
  /** Where the app's releases got their keys. */
  usedKeys: readonly KeySource[]
}
type Options = ChainOptions & { config: string }
type Pins = Pick<SetFacts, 'masterPublicKey' | 'bootstrapUrls'>

type Found = { file: string; network: Network }
/** `obstacle` says why the app cannot move to the file's network. */
type Blocked = { file: string; obstacle: string }

/**
 * Only the network.toml beside an eigenx.toml moves an app. Any other pair of files may belong to two apps.
 * @returns `undefined` if the app stays on its network.
 * @throws UsageError; EigenxError
 */
export async function planMove(io: Io, app: App, options: Options): Promise<Move | undefined> {
  const folder = dirname(options.config)
  const beside = join(folder, FILE_NAME)
  for (const file of new Set([beside, FILE_NAME, join(folder, '..', FILE_NAME)])) {
    const found = await readOtherNetwork(io, file, app, options)
    if (found === undefined) continue
    const isOwn = file === beside && basename(options.config) === 'eigenx.toml'
    if (isOwn && 'network' in found) return moveTo(io, app, found, options)
    const cause = `${file} ${'obstacle' in found ? found.obstacle : 'describes another network, but moves only an eigenx.toml beside it'}`
    const settings = isOwn ? await readSettings(io, settingsPath(options.config)) : undefined
    if (isStrictSince(settings?.strict, '0.10'))
      throw new UsageError(
        `${cause}. Nothing was changed. To rotate within the app's network, put that network's file there. To move, see ${MOVE_GUIDE}`,
      )
    warnUser(io, `the app STAYS on its network, because ${cause}. To move, see ${MOVE_GUIDE}.`)
    break
  }
  return undefined
}

async function moveTo(io: Io, app: App, found: Found, options: Options): Promise<Move> {
  const { file, network } = found
  const pins = await readPins(io, found, options)
  const { masterPublicKey } = pins
  // The file need not have pinned the key that the chain has just shown.
  const obstacle = findObstacle({ ...network, masterPublicKey }, app, options)
  if (obstacle !== undefined) throw new UsageError(`${file} ${obstacle}. Nothing was changed`)
  const toml = withOperators(app, network, pins)
  if (toml !== undefined) return { file, masterPublicKey, toml }
  throw new UsageError(
    `${file} describes another network, but ${options.config} cannot be edited in place: it needs an [operators] header above all operator settings, and no kms_url`,
  )
}

function isKeyOf(network: Network, config: EigenxConfig, source: KeySource): boolean {
  const { avs, operatorSetId } = network.config.contracts
  const operators = { ...config.operators, avs, operatorSetId, masterPublicKey: pinnedKey(network) }
  const own = keySourceOf({ ...config, appId: source.appId, operators })
  return describeKeyChange(source, own) === undefined
}

const pinnedKey = ({ masterPublicKey, config }: Network): string | undefined =>
  masterPublicKey ?? config.epoch.masterPublicKey

/** @returns `undefined` if the file is missing, or describes the app's present network. */
async function readOtherNetwork(
  io: Io,
  file: string,
  app: App,
  options: Options,
): Promise<Found | Blocked | undefined> {
  try {
    const text = await readIfThere(io, file, NETWORK_FILE)
    if (text === undefined) return undefined
    const network = parseNetworkFile(text, file)
    if (findForeignSettings(network, app.config).length === 0) return undefined
    const obstacle = findObstacle(network, app, options)
    return obstacle === undefined ? { file, network } : { file, obstacle }
  } catch (error) {
    if (!isEigenxError(error) && !(error instanceof UsageError)) throw error
    const cause = isEigenxError(error) ? error.shortMessage : error.message
    return { file, obstacle: `cannot be read (${cause})` }
  }
}

function findObstacle(
  network: Network,
  { config, usedKeys }: App,
  options: Options,
): string | undefined {
  const { chain, contracts } = network.config
  const registry =
    options.appController ?? config.operators.appController ?? contracts.appController
  if (chain.chainId !== config.chain?.chainId) return 'describes a network on another chain'
  if (registry.toLowerCase() !== contracts.appController)
    return 'names another app registry, where this app does not exist'
  if (isKeyOf(network, config, keySourceOf(config)))
    return 'names other contracts, but no other master public key'
  // An outdated file would seal the replaced secrets to the leaked key again.
  if (usedKeys.some((used) => isKeyOf(network, config, used)))
    return 'describes another network, which a release of this app has used already'
  return undefined
}

/** Without an RPC provider the file's own pins count, and `release publish` verifies the key. */
async function readPins(io: Io, { file, network }: Found, { rpcUrl }: Options): Promise<Pins> {
  const [masterPublicKey, { bootstrapUrls }] = [pinnedKey(network), network]
  const unverified = (cause: string): Pins => {
    if (masterPublicKey === undefined || bootstrapUrls === undefined)
      throw new UsageError(
        `${file} describes another network, but lacks its master public key or URLs (${cause}): run "network update"`,
      )
    warnUser(io, `the master public key of ${file} was not verified on chain (${cause}).`)
    return { masterPublicKey, bootstrapUrls }
  }
  if (givenRpcUrls(rpcUrl).length + network.rpcUrls.length === 0)
    return unverified('no RPC provider')
  try {
    const facts = await withNetworkChain(network, rpcUrl, readSetFacts)
    if (facts.caveat !== undefined) warnUser(io, facts.caveat)
    return { ...facts, bootstrapUrls: bootstrapUrls ?? facts.bootstrapUrls }
  } catch (error) {
    if (!isEigenxError(error, 'CHAIN_UNAVAILABLE')) throw error
    return unverified(error.shortMessage)
  }
}

/** Keeps every other setting and comment. @returns `undefined` if the old network would remain in the text. */
function withOperators({ config, toml }: App, network: Network, pins: Pins): string | undefined {
  const table = {
    ...operatorsTable(network.config),
    master_public_key: pins.masterPublicKey,
    // A pod with its own RPC providers reads the URLs from the chain.
    ...(config.chain?.rpcUrls.length === 0 && { bootstrap_urls: pins.bootstrapUrls }),
  }
  const edited = Object.entries(table).reduce<string | undefined>(
    (text, [key, value]) => text && setTomlValue(text, ['operators', key], value),
    toml,
  )
  const after = unlessRefused(() => parseEigenxToml(edited ?? ''))
  if (after === undefined || after.operators.single !== undefined) return undefined
  return findForeignSettings(network, after).length === 0 ? edited : undefined
}
