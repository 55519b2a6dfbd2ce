/** `kms-server`: fills in what Go's flags do not specify, then runs `kms serve`. @module */
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { randomBytes } from '@noble/hashes/utils.js'
import { parse as parseToml, stringify as stringifyToml, TomlError } from 'smol-toml'
import { createChainReader } from '../../sdk/chain/reader.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { readTextFileBounded, syncFolder } from '../../sdk/node/files.ts'
import { serveWith } from '../commands/serve.ts'
import { whyAllRequestsAreRefused } from '../config/guest-images.ts'
import { type KmsConfig, MAX_CONFIG_BYTES, parseKmsConfig } from '../config/operator-toml.ts'
import { createStoreKey } from '../custody/store-key.ts'
import { usage } from '../errors.ts'
import { startWithKeys } from '../node.ts'
import { findRegistries, type Registries } from './contracts.ts'
import type { ServerOptions } from './server-flags.ts'
import { type Document, settingsOf } from './server-settings.ts'
import type { Terminal } from './terminal.ts'

const MOVE_PAGE = 'docs/how-to/migrate-from-eigenx-kms-go.md'

/** Runs until a signal arrives or the operator fails. */
export async function runServer(terminal: Terminal, given: ServerOptions): Promise<void> {
  if (given['persistence-type'] !== 'memory')
    return runIn(resolve(given['persistence-data-path'] || 'kms-data'), terminal, given)
  if (given['write-config'] !== undefined)
    throw usage('--write-config needs a persistent store, not --persistence-type memory')
  const folder = await mkdtemp(join(tmpdir(), 'kms-server-'))
  await runIn(folder, terminal, given).finally(() => rm(folder, { recursive: true, force: true }))
}

async function runIn(folder: string, terminal: Terminal, given: ServerOptions): Promise<void> {
  const base = await readBase(given.config)
  const { document, keys, warnings } = settingsOf(given, base, folder)
  const registries = await registriesOf(document)
  const config = parseKmsConfig(textOf(document, registries))
  const target = given['write-config']
  const isNew = config.store.path !== undefined && !existsSync(config.store.path)
  if (target === undefined) refuseGoStore(folder, config, isNew)
  const refusal = whyAllRequestsAreRefused(config, Date.now() / 1000)
  for (const warning of [
    ...warnings,
    ...(config.warnings ?? []),
    ...(refusal === undefined ? [] : [`${refusal}; pass that file with --config`]),
    ...(isNew && !config.epoch.genesis
      ? [
          `the store is new, and no DKG starts without --genesis. To keep a Go set’s key: ${MOVE_PAGE}`,
        ]
      : []),
  ])
    terminal.err(`warning: ${warning}`)
  if (base.store === undefined && isNew) await prepareStore(folder, config, given)
  if (target !== undefined) {
    await writeConfig(target, textOf(document, registries))
    return terminal.out(`Wrote ${target}. It holds no private key.`)
  }
  const load = async () =>
    parseKmsConfig(
      textOf(settingsOf(given, await readBase(given.config), folder).document, registries),
    )
  await serveWith({ file: given.config || undefined, load }, (config, options) =>
    startWithKeys(config, options, keys),
  )
}

async function writeConfig(path: string, text: string): Promise<void> {
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    // RPC URLs can hold API keys.
    await writeFile(path, text, { flag: 'wx', mode: 0o600 })
  } catch {
    throw usage(`${path} exists already or cannot be written; nothing was overwritten`)
  }
}

async function readBase(file: string | undefined): Promise<Document> {
  if (!file) return {}
  try {
    const text = await readTextFileBounded(file, { field: '--config', maxBytes: MAX_CONFIG_BYTES })
    const document = parseToml(text, { maxDepth: 16, unsafeKeyBehaviour: 'throw' })
    return withAbsolutePaths(dirname(file), document) as Document
  } catch (error) {
    if (isEigenxError(error)) throw error
    throw usage(
      error instanceof TomlError
        ? `${file}: not valid TOML (line ${error.line})`
        : `Cannot read ${file}.`,
    )
  }
}

function withAbsolutePaths(folder: string, node: unknown, name = ''): unknown {
  if (typeof node === 'string')
    return /^path$|_(file|dir)$/.test(name) ? resolve(folder, node) : node
  if (typeof node !== 'object' || node === null || Array.isArray(node) || node instanceof Date)
    return node
  return Object.fromEntries(
    Object.entries(node).map(([key, child]) => [key, withAbsolutePaths(folder, child, key)]),
  )
}

function textOf(document: Document, { allocationManager, keyRegistrar }: Registries): string {
  const found = { allocation_manager: allocationManager, key_registrar: keyRegistrar }
  return `${stringifyToml({ ...document, contracts: { ...found, ...document.contracts } })}\n`
}

/** Validates all other settings before it reads the chain. */
async function registriesOf(document: Document): Promise<Registries> {
  const unset = `0x${'00'.repeat(20)}` as const
  const draft = textOf(document, { allocationManager: unset, keyRegistrar: unset })
  const { chain, contracts } = parseKmsConfig(draft)
  if (contracts.allocationManager !== unset && contracts.keyRegistrar !== unset) return contracts
  const reader = createChainReader(chain)
  return findRegistries(reader, contracts.avs).finally(() => reader.close())
}

/** An empty store next to a Go node's shares would look like an upgrade, but serve no keys. */
function refuseGoStore(folder: string, { epoch }: KmsConfig, isNew: boolean): void {
  if (!existsSync(join(folder, 'MANIFEST'))) return
  if (epoch.genesis)
    throw usage(
      `${folder} holds a Badger store of eigenx-kms-go, and --genesis would create a second master key. See ${MOVE_PAGE}`,
    )
  if (isNew)
    throw usage(
      `${folder} holds a Badger store of eigenx-kms-go. Export its key share, run this command with --write-config, then "eigenx-tee kms import". See ${MOVE_PAGE}`,
    )
}

async function prepareStore(
  folder: string,
  config: KmsConfig,
  given: ServerOptions,
): Promise<void> {
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 })
    if (given['store-key-file'] || existsSync(config.store.keyFile)) return
    await createStoreKey(config.store.keyFile, randomBytes)
    await syncFolder(folder)
  } catch {
    throw usage(`Cannot write to ${folder}; see --persistence-data-path`)
  }
}
