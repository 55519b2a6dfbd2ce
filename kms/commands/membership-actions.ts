/**
 * What `kms leave`, `backup`, `restore` and `import` do. Loaded only when one of them runs.
 * Files that hold secrets are written with mode 600 and never overwrite anything.
 * @module
 */
import { writeFile } from 'node:fs/promises'
import { randomBytes } from '@noble/hashes/utils.js'
import { toHex } from '../../sdk/bytes.ts'
import { POINT_BYTES } from '../../sdk/crypto/delegation.ts'
import { blsGroup } from '../../sdk/crypto/group.ts'
import { secp256k1Group } from '../../sdk/crypto/secp256k1.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { readFileBounded } from '../../sdk/node/files.ts'
import { print } from '../../sdk/node/terminal.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { loadKmsConfig } from '../config/load.ts'
import { domainOf } from '../config/to-policy.ts'
import {
  type BackupKey,
  type BackupOwner,
  createBackup,
  MAX_BACKUP_BYTES,
  type PlatformStore,
  restoreBackup,
} from '../custody/backup.ts'
import { combineCustodianParts, createCustodianKey } from '../custody/custodians.ts'
import { readKeyFile, readSecretFile } from '../custody/key-file.ts'
import { readOperatorKeys } from '../custody/signer.ts'
import {
  describeImport,
  importShare,
  MAX_EXPORT_CHARS,
  parseExportedShare,
} from '../epoch/import/go-export.ts'
import { openSplitKey, parseSplitKey, type SplitKey } from '../epoch/import/split-key.ts'
import { usage } from '../errors.ts'
import { announceLeave, dealtOutIn, takeBackLeave } from '../membership/membership.ts'
import { openStore } from '../store/open.ts'
import type { Store } from '../store/store.ts'
import { withChain } from './with-chain.ts'

const MAX_POLL_MS = 5000
const BACKUP = { field: 'a backup', maxBytes: MAX_BACKUP_BYTES }
const PASSPHRASE = {
  what: 'the passphrase',
  field: '--passphrase-file',
  maxBytes: 1024,
  verbatim: true,
}
const PART = { what: "a custodian's part", field: '--part-file', maxBytes: 1024 }
const EXPORT = { what: 'the exported share', field: 'file', maxBytes: MAX_EXPORT_CHARS }

export type ConfigOption = { config: string }

export type LeaveOptions = ConfigOption & {
  hours: string
  force: boolean
  check: boolean
  takeBack: boolean
}

export async function leave(options: LeaveOptions): Promise<string> {
  const config = await loadKmsConfig(options.config)
  const { signer } = await readOperatorKeys(config.operator)
  const hours = Number(options.hours)
  if (!Number.isInteger(hours) || hours < 1) throw usage('--hours takes a whole number from 1 on.')
  const now = Math.floor(Date.now() / 1000)
  return withChain(config, async (deps) => {
    if (options.takeBack)
      return `${await takeBackLeave(deps, signer, now)} operators know that this one stays. It is dealt in again with an epoch to come.`
    if (!options.check) {
      const { force } = options
      const heard = await announceLeave(deps, signer, { now, holdsSeconds: hours * 3600, force })
      print(`${heard} operators took the leave. Waiting for the epoch that deals this one out …
If this operator left or got a new encryption key within the last hour, that epoch may come up to an hour later.`)
    }
    const deadline = Date.now() + hours * 3_600_000
    for (;;) {
      const epoch = await dealtOutIn(deps, signer)
      if (epoch !== undefined)
        return `Epoch ${epoch} is in force without this operator. Run \`eigenx-tee kms deregister\` now, then stop it.`
      if (options.check || Date.now() >= deadline)
        throw new EigenxError(
          'KEY_NOT_READY',
          'This operator is still needed: do not deregister it.',
          {},
        )
      await new Promise((resolve) =>
        setTimeout(resolve, Math.min(config.epoch.pollMs, MAX_POLL_MS)),
      )
    }
  })
}

type KeyOptions = { passphraseFile?: string; keyFile?: string }
export type BackupOptions = ConfigOption &
  KeyOptions & { out: string; custodians?: string; threshold?: string }
export type RestoreOptions = ConfigOption & KeyOptions & { from: string; partFile?: string[] }

export async function backup(options: BackupOptions): Promise<string> {
  const { custodians, threshold } = options
  const { key, parts } =
    custodians === undefined && threshold === undefined
      ? { key: await readKey(options), parts: [] }
      : custodianKey(options)
  const file = await withStores(options.config, (store, owner, platforms) =>
    createBackup(store, owner, key, platforms),
  )
  await writeNew(options.out, file)
  const names = parts.map((_, i) => `${options.out}.part${i + 1}`)
  for (const [i, name] of names.entries()) await writeNew(name, `${parts[i] ?? ''}\n`)
  const rest =
    names.length === 0
      ? ''
      : `\nGive each custodian one of ${names.join(', ')} and delete them here; ${threshold} open the backup.`
  return `Wrote ${options.out}. It gets old when the encryption key rotates: repeat it from time to time.${rest}`
}

function custodianKey(options: BackupOptions): { key: BackupKey; parts: readonly string[] } {
  if (options.passphraseFile !== undefined || options.keyFile !== undefined) throw notOneKey()
  const { key, parts } = createCustodianKey(
    { custodians: Number(options.custodians), threshold: Number(options.threshold) },
    randomBytes,
  )
  return { key: { how: 'key', key }, parts }
}

export async function restore(options: RestoreOptions): Promise<string> {
  const { passphraseFile, keyFile, partFile = [] } = options
  if (partFile.length > 0 && (passphraseFile ?? keyFile) !== undefined) throw notOneKey()
  const lines = await Promise.all(partFile.map((path) => readSecretFile(path, PART)))
  const key: BackupKey =
    lines.length > 0 ? { how: 'key', key: combineCustodianParts(lines) } : await readKey(options)
  const file = await readFileBounded(options.from, BACKUP).catch((error) =>
    unreadable(options.from, error),
  )
  const { epochs, imported } = await withStores(options.config, (store, owner, platforms) =>
    restoreBackup(store, owner, key, file, platforms),
  )
  const shares = epochs.length === 0 ? 'no epoch' : `epoch ${epochs.join(', ')}`
  return `Restored the encryption keys${imported ? ', the imported share' : ''} and the shares of ${shares}. Start the operator: it takes the rest from chain and peers.`
}

export async function importFile(file: string, configFile: string): Promise<string> {
  const text = await readSecretFile(file, EXPORT)
  const split = parseSplitKey(text)
  if (split !== undefined) return importPlatformKey(split, configFile)
  const exported = parseExportedShare(text)
  await withStores(configFile, (store) => importShare(blsGroup, store, exported))
  return describeImport(exported)
}

function importPlatformKey(split: SplitKey, configFile: string): Promise<string> {
  return withStores(configFile, async (_, { operator }, platforms) => {
    const platform = platforms.find(
      ({ domain: { delegation } }) =>
        delegation?.chainId === split.chainId && delegation.contract === split.contract,
    )
    if (platform === undefined)
      throw usage(`operator.toml has no [[delegation]] for ${split.chainId}:${split.contract}.`)
    const imported = await openSplitKey(platform.store, operator, split)
    await importShare(secp256k1Group, platform.store, imported)
    return `Imported a share of the key ${toHex(imported.mpk.subarray(0, POINT_BYTES))}.
Every operator must show the same one, which the platform's contract names. Start this operator again.`
  })
}

/** With the stores of all keys, each led by this process. */
async function withStores<T>(
  configFile: string,
  work: (store: Store, owner: BackupOwner, platforms: readonly PlatformStore[]) => Promise<T>,
): Promise<T> {
  const config = await loadKmsConfig(configFile)
  const owner = { operator: config.operator.address, domain: domainOf(config) }
  const closers: (() => Promise<void>)[] = []
  const open = async (domain: Domain): Promise<Store> => {
    const { store, shared } = await openStore(config, { ...owner, domain })
    closers.push(() => store.close())
    const lease = await shared?.lead(0)
    if (shared === undefined || !lease?.isOurs) return store
    closers.push(() => shared.resign(lease.term))
    return shared.in(lease.term)
  }
  try {
    const store = await open(owner.domain)
    const platforms: PlatformStore[] = []
    for (const domain of config.delegation.map((platform) => domainOf(config, platform)))
      platforms.push({ store: await open(domain), domain })
    return await work(store, owner, platforms)
  } finally {
    for (const close of closers.reverse()) await close()
  }
}

async function readKey({ passphraseFile, keyFile }: KeyOptions): Promise<BackupKey> {
  if ((passphraseFile === undefined) === (keyFile === undefined)) throw notOneKey()
  if (passphraseFile !== undefined) {
    const passphrase = (await readSecretFile(passphraseFile, PASSPHRASE)).split(/\r?\n/)[0] ?? ''
    if (passphrase.length < 12) throw usage('The passphrase is shorter than 12 characters.')
    return { how: 'passphrase', passphrase }
  }
  const file = { what: 'the backup key', field: '--key-file' }
  return { how: 'key', key: await readKeyFile(keyFile ?? '', file) }
}

async function writeNew(path: string, content: Uint8Array | string): Promise<void> {
  try {
    await writeFile(path, content, { flag: 'wx', mode: 0o600, flush: true })
  } catch {
    throw usage(`${path} exists already or cannot be written.`)
  }
}

function unreadable(path: string, error: unknown): never {
  if (isEigenxError(error, 'INPUT_TOO_LARGE'))
    throw usage(`${path}: ${error.details.field} has at most ${error.details.limit} bytes.`)
  throw usage(`${path} cannot be read.`)
}

function notOneKey(): EigenxError<'CONFIG_INVALID'> {
  return usage('Give one of --passphrase-file, --key-file and custodians.')
}
