/** `init`: an app's eigenx.toml and release pins, from a network file. @module */
import { join } from 'node:path'
import { stringify as stringifyToml } from 'smol-toml'
import type { KmsConfig } from '../../../kms/config/operator-toml.ts'
import { NETWORK_FILE, type Table } from '../../../kms/network/file.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { parseEigenxToml } from '../../config/eigenx-toml.ts'
import { readSender, type SignerOptions } from '../app-chain.ts'
import { nextAppId } from '../app-id.ts'
import { type Io, makeOutputFolder, readIfThere, UsageError, writeOutput } from '../io.ts'
import { settingsPath } from '../settings.ts'
import {
  type NetworkOptions,
  operatorsTable,
  readNetwork,
  readSetFacts,
  withNetworkChain,
} from './open.ts'

export type InitAppOptions = NetworkOptions & SignerOptions & { appId?: string }

const CONFIG_HEADER = `# Goes into the pod's initdata, so it is public, and a change needs a new release.
# The app's keys depend on master_public_key and on the exact spelling of app_id.
`
const PINS_HEADER = '# Which pods get the app key: docs/reference/release-pins.md.\n'

/** @returns The files that were written. Existing release settings are kept. */
export async function initApp(
  io: Io,
  folder: string,
  options: InitAppOptions,
): Promise<{ app: string; files: readonly string[] }> {
  const path = join(folder, 'eigenx.toml')
  const exists = async (file: string): Promise<boolean> =>
    (await readIfThere(io, file, NETWORK_FILE)) !== undefined
  if (await exists(path)) throw new UsageError(`${path} exists already; nothing was overwritten`)
  const network = await readNetwork(io, options.network)
  const { config } = network
  const owner = options.appId ?? (await readSender(options))
  const [facts, app] = await withNetworkChain(network, options.rpcUrl, async (chain) => {
    const found = await readSetFacts(chain)
    const place = { reader: chain.reader, appController: config.contracts.appController }
    return [
      found,
      typeof owner === 'string' ? owner : await nextAppId(place, owner.sender),
    ] as const
  })
  const text = stringifyToml({
    version: 1,
    app_id: app,
    chain: { chain_id: config.chain.chainId },
    operators: {
      ...operatorsTable(config),
      master_public_key: facts.masterPublicKey,
      bootstrap_urls: network.bootstrapUrls ?? facts.bootstrapUrls,
    },
  })
  parseEigenxToml(text)
  await makeOutputFolder(io, folder)
  const settings = settingsPath(path)
  const hasSettings = await exists(settings)
  // eigenx.toml comes last: an interrupted run can be repeated.
  if (!hasSettings)
    await writeOutput(
      io,
      settings,
      `${PINS_HEADER}${stringifyToml({ pins: pinsOf(config) }).trimEnd()}\n`,
    )
  await writeOutput(io, path, `${CONFIG_HEADER}${text.trimEnd()}\n`)
  return { app, files: hasSettings ? [path] : [path, settings] }
}

/** What the network serves today, so that operators cannot widen it for this app later. */
function pinsOf({ attestation }: KmsConfig): Table {
  const methods = attestation.methods.filter((method) => method !== 'ecdsa')
  const images: Readonly<Record<string, readonly Uint8Array[]>> = {
    'eigenx-snp': attestation.measurements.map(({ value }) => value),
    'eigenx-tdx': attestation.tdx.measurements.map(({ mrtd }) => mrtd),
  }
  const lists = methods.map((method) => images[method] ?? [])
  // The pin refuses evidence without a launch measurement, as of Azure and Confidential Space.
  const isPinnable = lists.length > 0 && lists.every((list) => list.length > 0)
  return {
    ...(methods.length > 0 && { methods }),
    ...(!attestation.allowSelfAssertedInitdata && { min_binding: 'launch' }),
    ...(isPinnable && {
      measurements: [...new Set(lists.flat().map((value) => bytesToHex(value)))],
    }),
  }
}
