/** The commands that `deploy` prints for an app that has lost its simulator, its id or its secrets key. @module */
import { basename, join, resolve } from 'node:path'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { parsePod } from '../../policy/prepare/pod.ts'
import { printable } from '../../sdk/node/printable.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { parseAppLabel } from '../app-label.ts'
import { fingerprint } from '../chain/release-info.ts'
import type { Lock } from '../compose/lock.ts'
import { DOTENV, pathOfId } from '../compose/sources.ts'
import { readEigenxToml } from '../eigenx-toml.ts'
import { type Io, readTextInput } from '../io.ts'
import { type DeployOptions, FOLDER } from '../release/deploy/deploy.ts'
import { fromHere, readEntry } from '../release/folder/compose-entries.ts'
import { readAppLock } from '../release/folder/compose-lock.ts'
import { formatInit, usesDotenv } from '../release/folder/compose-sources.ts'
import { DEFAULT_ENV_FILE, DEFAULT_MANIFEST, nameFromImage } from '../release/prepare/deployment.ts'
import { MANIFEST } from '../release/prepare/prepare.ts'
import { SIMULATED_CLASS } from '../release/prepare/volume.ts'
import { isMnemonicName } from '../secrets/entries.ts'
import { ENV_FILE, parseEnvFile } from '../secrets/env-file.ts'
import { type ListedSecret, listStored } from '../secrets/listing.ts'
import { LockedOutError } from '../secrets/open.ts'
import { readSecrets, unlockSecrets, VAULT } from '../secrets/store.ts'
import { hasGuardedStart, readSettings, settingsPath } from '../settings/settings.ts'
import { tryNetwork } from '../sim/find-state.ts'
import { formatSigner } from './init.ts'

/** As the user typed them. */
type Flags = DeployOptions & { context?: string; state?: string }

const CONFIG = 'eigenx.toml'
const NETWORK = 'network.toml'
const DELIVERY_FLAGS: Readonly<Partial<Record<ListedSecret['delivery'], string>>> = {
  'app-only': ' --app-only',
  kbs: ' --provider kbs',
  eigenx: ' --provider eigenx',
}

const flag = (name: string, value: string | undefined): string =>
  value === undefined ? '' : ` --${name} ${shellWord(value)}`

const formatSteps = (text: string, steps: readonly string[], ...after: string[]): string =>
  [text, ...steps.map((step) => `  ${step}`), ...after].map((line) => printable(line)).join('\n')

const listRelease = async (io: Io): Promise<readonly string[]> =>
  (await io.listFolder(FOLDER).catch(() => undefined)) ?? []

/** The file stays under an unused name, because its key may turn up. */
function setAside(files: readonly string[]): string[] {
  let name = `${VAULT}.locked`
  for (let number = 2; files.includes(name); number++) name = `${VAULT}.locked${number}`
  return [`mv ${FOLDER}/${VAULT} ${FOLDER}/${name}`, `rm -f ${FOLDER}/encryptedEnv.hex`]
}

/** A provider's URL may hold an API key. */
const formatChain = (flags: Flags): string =>
  formatSigner(flags, '.') + (flags.rpcUrl?.length ? ' --rpc-url URL' : '')

/** Repeats no flag that approves a change, because the next plan is another one. */
const formatDeploy = (flags: Flags): string =>
  [
    'eigenx-tee deploy',
    flag('env-file', flags.envFile),
    ...(flags.image ?? []).map((image) => flag('image', image)),
    flag('key', flags.key),
    flag('context', flags.context),
    flag('state', flags.state),
    formatChain(flags),
    flags.dryRun ? ' --dry-run' : '',
  ].join('')

/** @param state - The folder of the running simulator. */
export async function adviseOtherSimulator(
  io: Io,
  config: EigenxConfig,
  flags: Flags,
  state: string,
): Promise<string> {
  const source = join(state, NETWORK)
  // Any other network.toml may be that of production.
  const isCopy = (await tryNetwork(io, NETWORK))?.runtimeClass === SIMULATED_CLASS
  const { name } = parseAppLabel(await readEigenxToml(io, CONFIG))
  const init = flag('name', name) + flag('network', isCopy ? undefined : source)
  const { steps, notes } = await planNewApp(io, config, flags, init)
  return formatSteps(
    `this app belongs to another simulator than the one in ${state}, as after a reset or in a teammate’s clone. Only that simulator has the app’s derived wallet. To make a new app here, with a NEW derived wallet:`,
    [...(isCopy ? [`cp ${shellWord(source)} ${NETWORK}`] : []), ...steps],
    ...notes,
    'Do not commit the changed files while a teammate uses the first app.',
  )
}

/** @param state - The folder of the app's simulator, if it has one. */
export async function adviseTakenId(
  io: Io,
  config: EigenxConfig,
  flags: Flags,
  state: string | undefined,
): Promise<string> {
  // Another project may have a folder of the same name.
  const suffix = fingerprint(resolve('.') + (await readEigenxToml(io, CONFIG))).slice(0, 4)
  const name = nameFromImage(`${basename(resolve('.')).slice(0, 40)}-${suffix}`.toLowerCase())
  const own = (await tryNetwork(io, NETWORK))?.masterPublicKey === config.operators.masterPublicKey
  const network = own ? undefined : state === undefined ? 'FILE' : join(state, NETWORK)
  const init = flag('name', name) + flag('network', network)
  const { steps, notes } = await planNewApp(io, config, flags, init)
  return formatSteps(
    `Nothing was sent. Another project’s app has the id ${config.appId}. To give this folder an app of its own, with its own derived wallet:`,
    steps,
    ...notes,
  )
}

export async function adviseLostKey(io: Io, flags: Flags): Promise<string> {
  const secrets = listStored(await readSecrets(io, FOLDER, flags.key))
  const { steps, notes } = await planSealing(io, secrets, flags)
  const wallet = secrets.some(({ name }) => isMnemonicName(name))
    ? 'The app’s wallet is IMPORTED: unless you have its mnemonic, stop here, or the wallet is lost.'
    : 'The app keeps its derived wallet.'
  return formatSteps(
    `Only if nobody has a key, seal every value again. ${wallet}`,
    [...setAside(await listRelease(io)), ...steps, `${formatDeploy(flags)} --allow-stale`],
    ...notes,
    'Pull first, and seal only current values: --allow-stale also undoes a teammate’s later change, and can bring back a leaked secret.',
  )
}

type Steps = { steps: string[]; notes: string[] }

/** Keeps the manifest, the release settings, and the secrets if the user's key opens them. */
async function planNewApp(
  io: Io,
  { appId, operators }: EigenxConfig,
  flags: Flags,
  initFlags: string,
): Promise<Steps> {
  const files = await listRelease(io)
  const records = ['initdata.toml', 'sources.json'].filter((name) => files.includes(name))
  const remove = `rm ${[CONFIG, ...records.map((name) => join(FOLDER, name))].join(' ')}`
  const init = `eigenx-tee init${initFlags}${flag('image', await readGuardedImage(io))}${formatChain(flags)}`
  const notes = [`If you have edited ${CONFIG}, repeat those edits after "init".`]
  if (!files.includes(VAULT)) return { steps: [remove, init, formatDeploy(flags)], notes }
  const app = { appId, masterPublicKey: operators.masterPublicKey ?? '' }
  const isLocked = await unlockSecrets(io, FOLDER, { key: flags.key, app }).then(
    () => false,
    (error) => error instanceof LockedOutError,
  )
  const secrets = listStored(await readSecrets(io, FOLDER, flags.key))
  if (!isLocked) {
    if (secrets.some(({ name }) => isMnemonicName(name)))
      notes.push(
        'The new app also gets the imported mnemonic, and uses that wallet, not the derived one.',
      )
    const reseal = `eigenx-tee secrets reseal${flag('key', flags.key)}`
    return { steps: [remove, init, reseal, formatDeploy(flags)], notes }
  }
  const others = secrets.filter(({ name }) => !isMnemonicName(name))
  const sealing = await planSealing(io, others, flags)
  return {
    steps: [...setAside(files), remove, init, ...sealing.steps, formatDeploy(flags)],
    notes: [
      `Your key does not open ${VAULT}, so the new app gets your own values.`,
      ...sealing.notes,
      ...notes,
    ],
  }
}

/** With `--image`, `init` writes the stricter eigenx.toml of an app with guarded start. */
async function readGuardedImage(io: Io): Promise<string | undefined> {
  const { prepare } = await readSettings(io, settingsPath(CONFIG))
  if (prepare.guarded_start !== true) return undefined
  const text = await readTextInput(io, DEFAULT_MANIFEST, MANIFEST)
  return parsePod(text, prepare.workload, () => {}).pod.containers[0]?.image.split('@')[0]
}

/** The commands that seal whatever the user's `deploy` command does not. */
async function planSealing(
  io: Io,
  secrets: readonly ListedSecret[],
  { envFile, key }: Flags,
): Promise<Steps> {
  const lock = await readAppLock(io, CONFIG)
  const isImportNeeded = lock !== undefined && envFile === undefined && usesDotenv(lock)
  const file = isImportNeeded ? DEFAULT_ENV_FILE : envFile
  const inFile = file === undefined || file === '-' ? [] : await readNames(io, file)
  const converted =
    lock?.secrets.flatMap(({ name, isSetByName }) => (isSetByName ? [] : name)) ?? []
  const supplied = [...converted, ...(inFile ?? secrets.map(({ name }) => name))]
  // An import skips a mnemonic, and gives every other value the default delivery.
  const usual = (await hasGuardedStart(io)) ? 'app-only' : 'kbs'
  const typed = secrets.filter(
    ({ name, delivery }) =>
      isMnemonicName(name) ||
      !supplied.includes(name) ||
      (delivery !== usual && !converted.includes(name)),
  )
  const steps = typed.map(({ name, delivery }) => {
    const how = isMnemonicName(name) || delivery === usual ? '' : (DELIVERY_FLAGS[delivery] ?? '')
    return `eigenx-tee secrets set ${shellWord(name)}${how}${flag('key', key)}`
  })
  if (lock !== undefined && envFile === undefined)
    steps.unshift(formatInit({ folder: '.', lock }).replace(/ FILE$/, ` ${DEFAULT_ENV_FILE}`))
  const listed = lock?.sources.find(({ id }) => id === DOTENV)?.variables ?? []
  const needed = lock
    ? [...new Set([...lock.dotenv.used, ...listed])]
    : secrets.map(({ name }) => name)
  if (lock?.manifest.some((line) => line.includes('sealed.MNEMONIC')))
    needed.push('an empty MNEMONIC')
  const notes = [
    ...(inFile === undefined ? [`First write ${file}. The app had: ${needed.join(', ')}.`] : []),
    ...(lock ? await describeMissingFiles(io, lock) : []),
    ...(typed.length > 0 ? ['"secrets set" reads the value from standard input.'] : []),
  ]
  return { steps, notes }
}

/** A conversion without a private file would count that file as removed. */
async function describeMissingFiles(io: Io, lock: Lock): Promise<string[]> {
  const notes: string[] = []
  for (const { id, kind, variables = [] } of lock.sources) {
    if (kind !== 'private' || id === DOTENV) continue
    const path = pathOfId(resolve(lock.folder), id, new Map())
    if (path !== undefined && (await readEntry(io, '.', path)).kind !== 'missing') continue
    const name = path === undefined ? `${id}, if that file is missing` : fromHere(path)
    const had = variables.length > 0 ? ` The app had: ${variables.join(', ')}.` : ''
    notes.push(`First write ${name}.${had}`)
  }
  return notes
}

/** @returns `undefined` if the file cannot be read. */
const readNames = (io: Io, file: string): Promise<string[] | undefined> =>
  readTextInput(io, file, ENV_FILE)
    .then((text) => Object.keys(parseEnvFile(text, file, () => {})))
    .catch(() => undefined)
