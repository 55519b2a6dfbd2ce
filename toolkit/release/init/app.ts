/** `init`: an app's eigenx.toml and release pins, from a network file. @module */

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { stringify as stringifyToml } from 'smol-toml'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { NETWORK_FILE } from '../../../kms/network/file.ts'
import { MAX_ITEMS, PIN_KEYS } from '../../../policy/judge/release.ts'
import { splitRecipients } from '../../../sdk/node/age-recipient.ts'
import { rowOfMethod, usesCloudTpm } from '../../../sdk/wire/platforms.ts'
import { checkAppName, formatAppLabel } from '../../app-label.ts'
import { readSender, type SignerOptions } from '../../chain/app-chain.ts'
import { namedAppId, nextAppId } from '../../chain/app-id.ts'
import { NEWEST_STRICT } from '../../chain/confirmations.ts'
import { pinItems } from '../../chain/pins.ts'
import { type Io, makeOutputFolder, readIfThere, UsageError, writeOutput } from '../../io.ts'
import { awaitKey } from '../../network/await-key.ts'
import {
  type NetworkOptions,
  operatorsTable,
  readNetwork,
  readSetFacts,
  withNetworkChain,
} from '../../network/open.ts'
import { MNEMONIC } from '../../secrets/entries.ts'
import { hasEntry } from '../../secrets/listing.ts'
import { TEAM } from '../../secrets/log-readers.ts'
import { formatMnemonicLine } from '../../secrets/mnemonic-line.ts'
import { readSecrets } from '../../secrets/store.ts'
import { parseSettings, readSettingsText, settingsPath } from '../../settings/settings.ts'
import { formatOwnerLine } from '../env/owners.ts'
import { findNeighbours } from '../folder/neighbours.ts'
import { DEFAULT_ENV_FILE } from '../prepare/deployment.ts'
import { followNetwork, runtimeClassFor } from '../prepare/network-pins.ts'
import { checkLogRecipient } from '../prepare/prepare.ts'
import { draftFromCompose, sealSecrets } from './compose.ts'
import { parseHttpsFlag, planInitHttps } from './https.ts'
import { type Draft, draftDeployment, safeSettings } from './image.ts'
import { chooseMethods, helperMethod, pinsOf, projectPin } from './pins.ts'
import { askDisclosure, requireNetworkFile, warnOfEnvInGit, warnOfKeyInProject } from './prompts.ts'
import { chooseVolume, runsPeerPods } from './volume.ts'

export type InitAppOptions = NetworkOptions &
  SignerOptions & {
    appId?: string
    name?: string
    image?: string
    compose?: string
    volume?: readonly string[]
    https?: string
    method?: readonly string[]
    project?: readonly string[]
    logsTo?: readonly string[]
    disclose?: boolean
    wait?: boolean
    json?: boolean
  }

const CONFIG_HEADER = `# Goes into the pod's initdata, so it is public, and a change needs a new release.
# The app's keys depend on master_public_key and on the exact spelling of app_id.
`
const LABEL_NOTE =
  '# Keep the next line: "release publish" reads it to tell this app from your others.\n'
const STRICT = `# A risky change needs its flag, for every check up to this version of eigenx-tee.\nstrict = "${NEWEST_STRICT}"\n\n`
const DISCLOSE_NOTE = '# Whether releases put the pod’s settings on chain, for users to verify.\n'
const WITHOUT_IMAGE =
  'note: without --image, init does not turn on guarded start, the packet filter, a pinned /etc/hosts, logs for your team, or allow_socket_get = false. For a new app, use "init --image NAME", which keeps an existing pod.yaml.'
const PINS_HEADER = '# Which pods get the app key: docs/reference/release-pins.md.\n'

/** @returns The files that were written. Existing release settings are kept. */
export async function initApp(
  io: Io,
  folder: string,
  options: InitAppOptions,
): Promise<{ app: string; files: readonly string[]; manifest?: Draft }> {
  const path = join(folder, 'eigenx.toml')
  const exists = async (file: string): Promise<boolean> =>
    (await readIfThere(io, file, NETWORK_FILE)) !== undefined
  if (await exists(path)) throw new UsageError(`${path} exists already; nothing was overwritten`)
  const { name, appId, image, compose } = options
  const hasImage = image !== undefined || compose !== undefined
  if (name !== undefined && appId !== undefined)
    throw new UsageError(
      '--name makes a new app, and --app-id names an existing one: pass only one',
    )
  if (name !== undefined) checkAppName(name)
  await requireNetworkFile(io, options.network)
  const network = await readNetwork(io, options.network)
  const { config } = network
  const settings = settingsPath(path)
  const hasSettings = await exists(settings)
  if (hasSettings && options.method !== undefined)
    throw new UsageError(`--method: ${settings} exists already, so set methods there`)
  if (hasSettings && options.project !== undefined)
    throw new UsageError(`--project: ${settings} exists already, so set machines there`)
  if (hasSettings && options.logsTo !== undefined)
    throw new UsageError(`--logs-to: ${settings} exists already, so set prepare.logs_to there`)
  if (hasSettings && hasImage)
    throw new UsageError(
      `${image === undefined ? '--compose' : '--image'}: ${settings} exists already; nothing was overwritten`,
    )
  if (hasSettings && options.disclose !== undefined)
    throw new UsageError(`--disclose: ${settings} exists already, so set disclose there`)
  const kept = pinItems(
    parseSettings((await readSettingsText(io, settings)) ?? '', settings)[PIN_KEYS.methods],
  )
  const methods = kept.length > 0 ? kept : chooseMethods(config, options.method)
  const pins = {
    ...pinsOf(config, methods),
    ...(!hasSettings && projectPin(methods, options.project)),
  }
  const method = helperMethod(methods)
  for (const other of methods.filter((one) => usesCloudTpm(one) && one !== method))
    io.err(`warning: a pod attests with ${other} only if attestation.method in ${path} names it`)
  const logsTo = options.logsTo
    ?.flatMap(splitRecipients)
    .map((one) => (one === TEAM ? one : checkLogRecipient(one)))
  const others = await findNeighbours(io, folder)
  const neighbours = others.map((other) => other.folder)
  const reserved = others.map((other) => other.appId)
  const owner = appId ?? (await readSender(options))
  const account = typeof owner === 'string' ? undefined : owner.sender
  if (options.keyFile !== undefined) await warnOfKeyInProject(io, options.keyFile)
  const runtimeClass = runtimeClassFor(network, methods)
  const httpsFlag = parseHttpsFlag(options.https, hasImage)
  const volume = chooseVolume(options.volume, { hasImage, runtimeClass, methods })
  const newApp = { name, owner: account, neighbours }
  const hasHttps = httpsFlag !== undefined
  let manifest: Draft | undefined
  if (image !== undefined)
    manifest = await draftDeployment(io, folder, { ...newApp, image, volume, hasHttps })
  if (compose !== undefined)
    manifest = await draftFromCompose(io, folder, {
      ...{ ...newApp, file: compose, isOwnHosts: !runsPeerPods({ runtimeClass, methods }) },
      isAws: methods.some((one) => rowOfMethod(one)?.cloud === 'AWS'),
    })
  await warnOfEnvInGit(io, manifest?.envFile ?? join(folder, DEFAULT_ENV_FILE))
  const https =
    httpsFlag &&
    (await planInitHttps(io, httpsFlag, { folder, draft: manifest?.text, runtimeClass }))
  const disclose =
    options.disclose ?? (hasImage ? await askDisclosure(io, options.json === true) : undefined)
  if (!hasImage && !hasSettings) io.err(WITHOUT_IMAGE)
  if (options.wait) await awaitKey(io, options)
  const [facts, app] = await withNetworkChain(network, options.rpcUrl, async (chain) => {
    const found = await readSetFacts(chain)
    const place = { reader: chain.reader, appController: config.contracts.appController }
    if (typeof owner === 'string') return [found, owner] as const
    const { sender } = owner
    const naming =
      name === undefined ? nextAppId(place, sender, reserved) : namedAppId(place, sender, name)
    return [found, await naming] as const
  })
  if (facts.caveat !== undefined) io.err(`warning: ${facts.caveat}`)
  // An existing app's folder may hold its secrets already.
  const secrets = await readSecrets(io, join(folder, 'release')).catch(() => undefined)
  const wallet = formatMnemonicLine(secrets !== undefined && hasEntry(secrets, MNEMONIC) === true)
  const tables = stringifyToml({
    chain: { chain_id: config.chain.chainId },
    operators: {
      ...operatorsTable(config),
      master_public_key: facts.masterPublicKey,
      bootstrap_urls: network.bootstrapUrls ?? facts.bootstrapUrls,
    },
    ...(method !== undefined && { attestation: { method } }),
  })
  const head = { version: 1, app_id: app, ...(hasImage && { allow_socket_get: false }) }
  const text = `${stringifyToml(head).trimEnd()}\n${wallet}\n\n${tables}`
  const appConfig = parseEigenxToml(text)
  const prepare = {
    ...(runtimeClass !== undefined && { runtime_class: runtimeClass }),
    ...(logsTo && { logs_to: logsTo }),
    ...(hasImage && (await safeSettings(io, logsTo, secrets?.team !== undefined))),
    ...manifest?.settings,
    ...https?.settings,
  }
  const sections = { pins, ...(Object.keys(prepare).length > 0 && { prepare }) }
  const draft = [
    account === undefined ? '' : `${formatOwnerLine(account)}\n`,
    disclose === undefined ? '' : `${DISCLOSE_NOTE}disclose = ${disclose}\n`,
    `${STRICT}${PINS_HEADER}${stringifyToml(sections).trimEnd()}\n`,
  ].join('')
  // Leaves out the guests that have expired, and adds the vCPU counts of the others.
  const { text: settingsText } =
    'measurements' in pins && !hasSettings
      ? followNetwork({
          ...{ network, networkPath: options.network, config: appConfig },
          ...{ text: draft, path: settings, nowSeconds: io.now().getTime() / 1000 },
        })
      : { text: draft }
  const { length } = pinItems(parseSettings(settingsText, settings)[PIN_KEYS.measurements])
  if (length > MAX_ITEMS && !hasSettings)
    io.err(
      `warning: ${settings} pins ${length} measurements, and a release can pin ${MAX_ITEMS}. Delete those of the guests that your pod does not use.`,
    )
  await makeOutputFolder(io, folder)
  if (manifest) await writeOutput(io, manifest.path, https?.draft ?? manifest.text)
  // eigenx.toml comes last: an interrupted run can be repeated.
  if (!hasSettings) await writeOutput(io, settings, settingsText)
  const origin = randomBytes(8).toString('hex')
  const label = appId === undefined ? `${LABEL_NOTE}${formatAppLabel({ name, origin })}\n` : ''
  await writeOutput(io, path, `${CONFIG_HEADER}${label}${text.trimEnd()}\n`)
  if (manifest) await sealSecrets(io, path, manifest)
  return {
    app,
    ...(manifest && { manifest }),
    files: hasSettings ? [path] : [path, settings, ...(manifest ? [manifest.path] : [])],
  }
}
