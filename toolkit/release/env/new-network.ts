/** Whether `release rotate` moves the app to another network, and the app's eigenx.toml there. @module */

import { basename, dirname, join } from 'node:path'
import { type EigenxConfig, parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { NETWORK_FILE, type Network } from '../../../kms/network/file.ts'
import { givenRpcUrls } from '../../../kms/network/providers.ts'
import { isEigenxError, unlessRefused } from '../../../sdk/errors.ts'
import { printable } from '../../../sdk/node/printable.ts'
import type { ChainOptions } from '../../chain/app-chain.ts'
import { isEnforced } from '../../chain/confirmations.ts'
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
import type { NewWallet } from '../../secrets/edit.ts'
import { readSettings, settingsPath } from '../../settings/settings.ts'
import { setTomlValue } from '../../toml-edit.ts'
import { findForeignSettings } from '../prepare/network-pins.ts'

export const MOVE_GUIDE = 'docs/how-to/move-to-a-new-network.md'
const HOW_TO_MOVE = `To move the app, pass --network FILE: see ${MOVE_GUIDE}`
const FILE_NAME = 'network.toml'

type Move = Pins & { file: string; toml: string }
/** Empty for an ordinary rotation. */
type Course = {
  move?: Move
  /** Another network's file, although the app stays. The user may have meant to leave a leaked master key. */
  ignoredFile?: string
}

type App = {
  config: EigenxConfig
  /** The text of `config`. */
  toml: string
  /** Where the app's releases got their keys. */
  usedKeys: readonly KeySource[]
}
type Options = ChainOptions & {
  config: string
  network?: string | undefined
  wallet?: NewWallet | undefined
}
type Pins = Pick<SetFacts, 'masterPublicKey' | 'bootstrapUrls'>

type Found = { file: string; network: Network }
/** `obstacle` says why the app cannot move to the file's network. */
type Blocked = { file: string; obstacle: string }

/** @throws UsageError; EigenxError */
export async function planMove(io: Io, app: App, options: Options): Promise<Course> {
  if (options.network !== undefined)
    return { move: await moveOnRequest(io, app, options.network, options) }
  const folder = dirname(options.config)
  const beside = join(folder, FILE_NAME)
  for (const file of new Set([beside, FILE_NAME, join(folder, '..', FILE_NAME)])) {
    const found = await readOtherNetwork(io, file, app, options)
    if (found === undefined) continue
    // Any other pair of files may belong to two apps.
    const isOwn = file === beside && basename(options.config) === 'eigenx.toml'
    return isOwn ? decideWithoutRequest(io, app, found, options) : stay(io, found)
  }
  return {}
}

/** After a move, the file that stays beside the app is another network's, which a later rotation could follow. */
export async function warnOfOldFile(io: Io, { file, toml }: Move, options: Options): Promise<void> {
  if (basename(options.config) !== 'eigenx.toml') return
  const beside = join(dirname(options.config), FILE_NAME)
  const moved: App = { config: parseEigenxToml(toml), toml, usedKeys: [] }
  if ((await readOtherNetwork(io, beside, moved, options)) !== undefined)
    warnUser(
      io,
      `${beside} does not describe the app's new network, so a later "release rotate" could move the app back. Keep that file under another name, and copy ${file} to ${beside}.`,
    )
}

async function moveOnRequest(io: Io, app: App, file: string, options: Options): Promise<Move> {
  const found = await readOtherNetwork(io, file, app, options)
  if (found && 'network' in found) return moveTo(io, app, found, options)
  const obstacle =
    found?.obstacle ??
    ((await readIfThere(io, file, NETWORK_FILE)) === undefined
      ? 'does not exist'
      : `describes the network that ${options.config} names already`)
  throw new UsageError(`--network: ${file} ${obstacle}. Nothing was changed. See ${MOVE_GUIDE}`)
}

/**
 * Anybody who can commit can replace network.toml, and its network could then read every secret. But
 * a user who means to move, and stays, would seal new secrets to a leaked master key.
 */
async function decideWithoutRequest(
  io: Io,
  app: App,
  found: Found | Blocked,
  options: Options,
): Promise<Course> {
  const { strict } = await readSettings(io, settingsPath(options.config))
  const refusal = new UsageError(
    `${describeFile(found)}. Nothing was changed. To rotate within the app's network, put that network's file there. ${HOW_TO_MOVE}`,
  )
  if (isEnforced('move-by-option', { strict, optIns: [] })) throw refusal
  if (io.ask === undefined && !isEnforced('move-by-file', { strict, optIns: [] })) {
    // With such an option, a script of 0.9.0 means to stay, and one from the guide of 0.10.0 means to move.
    if (options.wallet !== undefined) throw refusal
    return stay(io, found)
  }
  if ('obstacle' in found) throw refusal
  const move = await moveTo(io, app, found, options)
  if (io.ask === undefined)
    warnUser(
      io,
      `${describeFile(found)}, which gets the app's secrets. If you did not mean to move, do not commit or deploy the changed files. Ask for a move with --network FILE, and write strict = "0.11" in eigenx.release.toml to require that option.`,
    )
  else if (!(await confirmMove(io, found, move))) throw refusal
  return { move }
}

async function confirmMove(io: Io, { file, network }: Found, move: Move): Promise<boolean> {
  const { avs, operatorSetId } = network.config.contracts
  const lines = [
    `${file} describes another network:`,
    `  operator set       ${operatorSetId} of the AVS ${avs}`,
    `  master public key  ${move.masterPublicKey}`,
    `  URLs               ${move.bootstrapUrls.join(', ')}`,
    'After a move, that network can read every secret of the app.',
  ]
  for (const line of lines) io.out(printable(line))
  const answer = await io.ask?.('Type "yes" to move the app, or press Enter to change nothing: ')
  return /^y(?:es)?$/i.test(answer?.trim() ?? '')
}

function stay(io: Io, found: Found | Blocked): Course {
  warnUser(io, `the app STAYS on its network. ${describeFile(found)}. ${HOW_TO_MOVE}.`)
  return { ignoredFile: found.file }
}

const describeFile = (found: Found | Blocked): string =>
  `${found.file} ${'obstacle' in found ? found.obstacle : 'describes another network'}`

async function moveTo(io: Io, app: App, found: Found, options: Options): Promise<Move> {
  const { file, network } = found
  const pins = await readPins(io, found, options)
  const { masterPublicKey } = pins
  // The file need not have pinned the key that the chain has just shown.
  const obstacle = findObstacle({ ...network, masterPublicKey }, app, options)
  if (obstacle !== undefined) throw new UsageError(`${file} ${obstacle}. Nothing was changed`)
  const toml = withOperators(app, network, pins)
  if (toml !== undefined) return { ...pins, file, toml }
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
