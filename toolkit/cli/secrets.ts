/** Input and output of the `secrets` commands. No value is ever printed. @module */
import { dirname, join } from 'node:path'
import { stringify } from 'yaml'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { printable, printableLines } from '../../sdk/node/printable.ts'
import {
  type ExitCode,
  type Io,
  readIfThere,
  readInput,
  readTextInput,
  rewriteInput,
  UsageError,
} from '../io.ts'
import { addVariables, DEFAULT_MANIFEST } from '../release/prepare/deployment.ts'
import { hasGuardedStart } from '../release/prepare/settings.ts'
import {
  mergeSecrets,
  type NewSecret,
  resealSecrets,
  type SecretsFiles,
  setSecrets,
} from '../secrets/edit.ts'
import {
  checkName,
  cleanValue,
  isMnemonicName,
  isVariableName,
  MNEMONIC,
  type Provider,
} from '../secrets/entries.ts'
import { ENV_FILE, parseEnvFile } from '../secrets/env-file.ts'
import { ensureDeveloperKey } from '../secrets/keys.ts'
import { describeConflicts, type ListedSecret, listStored } from '../secrets/listing.ts'
import { explainUnlisted, readSecrets } from '../secrets/store.ts'
import { MAX_SECRETS_BYTES } from '../secrets/transaction.ts'

export { addRecipient, removeRecipient, removeSecret } from '../secrets/edit.ts'

const MANIFEST = { field: 'a manifest', maxBytes: 8 * 1024 * 1024 }
const VALUE = { field: 'a secret', maxBytes: MAX_SECRETS_BYTES }

type SetOptions = SecretsFiles & {
  appOnly?: boolean
  provider?: Provider
  allowEmpty?: boolean
  json: boolean
}

export async function setSecret(
  io: Io,
  name: string,
  file: string,
  options: SetOptions & { raw?: boolean },
): Promise<void> {
  checkName(name)
  const bytes = await readInput(io, file, VALUE)
  const value = options.raw === true || !isVariableName(name) ? bytes : cleanValue(name, bytes)
  await store(io, [{ name, value, delivery: deliveryOf(options) }], options, true)
  if (name === 'default/credential/registry')
    io.err('Run "release prepare" again, so that the CDH uses these credentials.')
}

export async function importSecrets(io: Io, file: string, options: SetOptions): Promise<void> {
  const values = parseEnvFile(await readTextInput(io, file, ENV_FILE), file, io.err)
  const secrets = Object.entries(values).map(([name, value]) => ({
    name,
    value: utf8ToBytes(value),
    delivery: isMnemonicName(name) ? undefined : deliveryOf(options),
  }))
  if (secrets.length === 0) throw new UsageError(`${file} has no variables`)
  const wallets = Object.keys(values).filter(isMnemonicName)
  if (await hasGuardedStart(io, options.config)) {
    for (const name of wallets)
      io.err(
        `Skipped ${name}: sealed.${MNEMONIC} is the app’s own wallet. To import a wallet, run "secrets set ${name}".`,
      )
    const others = secrets.filter(({ name }) => !wallets.includes(name))
    const isBrief = io.isTerminal === true && !options.json
    const output = isBrief ? { ...io, out: () => {} } : io
    if (others.length > 0) await store(output, others, options)
    else await print(output, [], options)
    if (options.appOnly !== true) await extendManifest(io, options, Object.keys(values))
    if (isBrief)
      io.out(
        `Secrets encrypted: ${others.length}. A container gets one as the variable value sealed.NAME.\nNext: eigenx-tee release prepare`,
      )
    return
  }
  await store(io, secrets, options)
  for (const name of wallets)
    io.err(
      `warning: ${name} of ${printable(file)} is now the app’s wallet, so anyone with that file can spend from it. To keep the derived wallet, run "secrets rm ${name}".`,
    )
}

/** Gives the container the new variables, if `init --image` wrote its manifest. */
async function extendManifest(io: Io, { config }: SecretsFiles, names: string[]): Promise<void> {
  const path = join(dirname(config), DEFAULT_MANIFEST)
  const { text, added } = addVariables((await readIfThere(io, path, MANIFEST)) ?? '', names)
  if (added.length === 0) return
  const hasCrLf = Buffer.from(await readInput(io, path, MANIFEST)).includes('\r')
  await rewriteInput(io, path, hasCrLf ? text.replaceAll('\n', '\r\n') : text)
  io.err(`Added to the container in ${path}: ${added.join(', ')}`)
}

export async function listSecrets(
  io: Io,
  options: SecretsFiles & { json: boolean },
): Promise<void> {
  const stored = await readSecrets(io, options.release, options.key)
  if (stored.listing === undefined && (stored.jwe !== undefined || stored.encryptedEnv !== ''))
    throw await explainUnlisted(io, options.release, options.key)
  await print(io, listStored(stored), options)
}

export async function reseal(io: Io, files: SecretsFiles): Promise<void> {
  const { summary, target } = (await resealSecrets(io, files)).index
  io.err(`Secrets sealed to ${target.appId}: ${Object.keys(summary.entries).length}`)
}

export async function merge(io: Io, files: SecretsFiles): Promise<ExitCode> {
  const { index, team } = await mergeSecrets(io, files)
  const { length } = team.members
  const shared = length > 1 ? `, recipients: ${length}` : ''
  io.err(`Secrets in ${files.release}: ${Object.keys(index.summary.entries).length}${shared}`)
  const { conflicts } = index.lineage
  if (conflicts.length > 0) io.err(printable(describeConflicts(conflicts)))
  return conflicts.length > 0 ? 1 : 0
}

export async function printPublicKey(io: Io, keyFile: string | undefined): Promise<void> {
  io.out((await ensureDeveloperKey(io, keyFile)).recipient)
}

export async function listRecipients(io: Io, { release, key }: SecretsFiles): Promise<void> {
  const { recipients = [], team } = await readSecrets(io, release, key)
  if (recipients.length < 2) io.err(`The secrets in ${release} are not shared.`)
  else if (team === undefined)
    io.err('warning: this file is unsigned, so others may read it too. Run "secrets upgrade".')
  for (const recipient of recipients) io.out(printable(recipient))
}

function deliveryOf({ appOnly, provider }: SetOptions): NewSecret['delivery'] {
  if (appOnly === true && provider !== undefined)
    throw new UsageError('--app-only and --provider exclude each other')
  return appOnly === true ? 'app-only' : (provider ?? (appOnly === false ? 'kbs' : undefined))
}

async function store(
  io: Io,
  secrets: readonly NewSecret[],
  options: SetOptions,
  isByName = false,
): Promise<void> {
  const empty = secrets.filter(({ value }) => value.length === 0).map(({ name }) => name)
  if (empty.length > 0 && options.allowEmpty !== true)
    throw new UsageError(
      `${empty.join(', ')}: the value is empty; pass --allow-empty if that is intended`,
    )
  const isGuarded = await hasGuardedStart(io, options.config)
  await print(io, await setSecrets(io, options, secrets, { isByName, isGuarded }), options)
}

async function print(
  io: Io,
  secrets: readonly ListedSecret[],
  { json, config }: SecretsFiles & { json: boolean },
): Promise<void> {
  if (json) return io.out(JSON.stringify(secrets, null, 2))
  const isGuarded = await hasGuardedStart(io, config)
  for (const secret of secrets)
    io.out(printableLines(describeUse(secret, isGuarded, io.isTerminal)))
}

/** Entries of a container's `env`, or comments. */
function describeUse(
  { name, delivery, reference }: ListedSecret,
  isGuarded: boolean,
  isShort = false,
): string {
  if (name === MNEMONIC) return `# ${name}: the helper takes the app's wallets from it`
  if (delivery === 'app-only' && !isGuarded)
    return `# ${name}: for the app alone, getSecret('${name}')`
  if (delivery === 'resource') return `# kbs:///${name}`
  const value = isGuarded || isShort ? `sealed.${name}` : reference
  return stringify([{ name, value }], { version: '1.1', lineWidth: 0 }).trimEnd()
}
