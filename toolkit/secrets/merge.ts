/**
 * Merges the vaults of two branches, secret by secret. Every checkout gets the same ciphertext from
 * the same vaults, so a job that does not commit the result publishes the same release each time.
 * A side is one branch's vault. A secret has a name, and its value is stored under an entry: `NAME` or
 * `eigenx/env/NAME`. Its references stand in for the value in a manifest.
 * @module
 */
import { hkdfSync } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '@noble/hashes/sha2.js'
import { KEY_RESOURCE } from '../../helper/broker/resources.ts'
import { bytesToHex, toBase64 } from '../../sdk/bytes.ts'
import type { Rng } from '../../sdk/crypto/scalars.ts'
import type { SecretsSummary } from '../chain/release-info.ts'
import { UsageError } from '../io.ts'
import { entryOf, isMnemonicName, MNEMONIC, nameOfEntry, referenceKey } from './entries.ts'
import {
  byTime,
  earlierVersions,
  FIRST_VERSION,
  type Lineage,
  latestVersions,
  limitRemovals,
  TARGET,
  versionsByName,
} from './lineage.ts'
import { joinReplaced } from './replaced.ts'
import {
  environmentOf,
  type IndexedVault,
  MAX_HISTORY,
  replacedBy,
  sealTo,
  summariseUnindexed,
  type VaultContent,
  type VaultIndex,
} from './vault.ts'

type Pair = readonly [IndexedVault, IndexedVault]

/** @throws UsageError if they are not versions of one vault, or were sealed to different keys */
export function mergeVaults(first: IndexedVault, second: IndexedVault): IndexedVault {
  const pair = [first, second] as const
  if (!isDeepStrictEqual(first.content.keys[KEY_RESOURCE], second.content.keys[KEY_RESOURCE]))
    throw cannotMerge('were created with different keys')
  const { target } = chooseTarget(pair).index
  const { content, versionsByEntry, removalsByName, lineage } = mergeSecrets(pair, target)

  const indexes = pair.map(({ index }) => index)
  const summaries = indexes.map(({ summary }) => summary)
  const revisions = summaries.map(({ revision }) => revision)
  const seed = bytesToHex(sha256(Buffer.from(JSON.stringify([first.seed, second.seed, revisions]))))
  const unchanged = pair.find((side) =>
    isDeepStrictEqual(
      [side.index.target, side.content.values, side.content.keys],
      [target, content.values, content.keys],
    ),
  )
  const ciphertext = unchanged?.index.ciphertext ?? sealWith(seed, target, content)
  const summary = {
    ...summarise(content, ciphertext),
    updatedAt: Math.max(...summaries.map(({ updatedAt }) => updatedAt)),
    entries: versionsByEntry,
    ...limitRemovals(
      removalsByName,
      Math.max(...summaries.map((side) => side.since ?? side.updatedAt)),
    ),
    ...(first.index.base && { base: first.index.base.revision }),
  }

  const earlier = indexes.flatMap(({ history }) => history.slice(-MAX_HISTORY / 2))
  const index: VaultIndex = {
    ...first.index,
    target,
    ciphertext,
    summary,
    references: content.references,
    keys: content.keys,
    createdAt: Math.min(first.index.createdAt, second.index.createdAt),
    history: [...new Set([...earlier, ...revisions])].slice(-MAX_HISTORY),
    lineage,
    unsigned: [...new Set(indexes.flatMap(({ unsigned }) => unsigned))].sort(),
  }
  const replaced = joinReplaced(...pair.map((side) => replacedBy(side, summary)))
  return { content, seed, replaced, index }
}

/** Replaces the ciphertext, and what the summary says about it, by what the values give. */
export function resealVault({ content, seed, replaced, index }: IndexedVault): IndexedVault {
  const ciphertext = sealWith(seed, index.target, content)
  const { mnemonic: _, ...claimed } = index.summary
  const versions = versionsByName(claimed)
  const entries = Object.keys(content.values).map((entry) => [
    entry,
    versions.get(nameOfEntry(entry)) ?? FIRST_VERSION,
  ])
  const summary = {
    ...claimed,
    ...summarise(content, ciphertext),
    updatedAt: claimed.updatedAt,
    entries: Object.fromEntries(entries),
    ...(index.base && { base: index.base.revision }),
  }
  const history = [...index.history, claimed.revision].slice(-MAX_HISTORY)
  return { content, seed, replaced, index: { ...index, ciphertext, summary, history } }
}

const summarise = (content: VaultContent, ciphertext: string): SecretsSummary =>
  summariseUnindexed(content, Buffer.from(ciphertext, 'base64').toString('hex'))

function chooseTarget(pair: Pair): IndexedVault {
  const [first, second] = pair
  const isSame = isDeepStrictEqual(first.index.target, second.index.target)
  const side = isSame ? first : findSuccessor(pair, TARGET)
  if (side !== undefined) return side
  throw cannotMerge('are sealed to different apps or key generations')
}

/**
 * Takes each secret, or its removal, from one of the two sides. Secrets are matched by name (`TOKEN`),
 * since the sides may store the value under different entries (`TOKEN` and `eigenx/env/TOKEN`).
 */
function mergeSecrets(
  pair: Pair,
  target: VaultIndex['target'],
): {
  content: VaultContent
  versionsByEntry: Record<string, string>
  removalsByName: Map<string, string>
  lineage: Lineage
} {
  const [first, second] = pair
  const allNames = pair.flatMap(({ index }) => [...versionsByName(index.summary).keys()])
  const names = [...new Set(allNames)].sort()

  const valuesByEntry = new Map<string, string>()
  const versionsByEntry = new Map<string, string>()
  const removalsByName = new Map<string, string>()
  for (const name of names) {
    const side = chooseSide(pair, name)
    const stored = findStored(side, name)
    // A version without a value records a removal, which has no entry.
    const version = versionOf(side, name)
    if (stored !== undefined) {
      valuesByEntry.set(stored.entry, stored.value)
      versionsByEntry.set(stored.entry, version ?? FIRST_VERSION)
    } else if (version !== undefined) removalsByName.set(name, version)
  }

  return {
    content: {
      values: Object.fromEntries(valuesByEntry),
      references: mergeReferences(pair, names),
      keys: { ...first.content.keys, ...second.content.keys },
    },
    versionsByEntry: Object.fromEntries(versionsByEntry),
    removalsByName,
    lineage: mergeLineage(pair, names, target),
  }
}

function mergeReferences(pair: Pair, names: readonly string[]): VaultContent['references'] {
  const references = new Map(pair.flatMap(({ content }) => Object.entries(content.references)))
  for (const name of names) {
    const newer = findSuccessor(pair, name)
    // A secret without this reference is app-only, so the older side must not bring it back.
    const eigenxReference = referenceKey(name, 'eigenx')
    if (newer && !Object.hasOwn(newer.content.references, eigenxReference))
      references.delete(eigenxReference)
  }
  return Object.fromEntries(references)
}

function mergeLineage(pair: Pair, names: readonly string[], target: VaultIndex['target']): Lineage {
  const chosenVersion = (name: string): string | undefined =>
    versionOf(chooseSide(pair, name), name)
  // The target (the app and key generation to seal to) has versions like a secret.
  const earlier = new Map<string, string[]>()
  for (const name of [...names, TARGET])
    earlier.set(name, replacedVersions(pair, name, chosenVersion(name)))

  const { wallet } = chooseSide(pair, MNEMONIC).index.lineage
  return {
    earlier: Object.fromEntries([...earlier].filter(([, list]) => list.length > 0)),
    settings: { [TARGET]: chosenVersion(TARGET) ?? FIRST_VERSION },
    ...(wallet !== undefined && { wallet }),
    conflicts: names.filter((name) => isConflict(pair, name, target)),
  }
}

function isConflict(pair: Pair, name: string, target: VaultIndex['target']): boolean {
  const [first, second] = pair
  const side = chooseSide(pair, name)
  if (side.index.lineage.conflicts.includes(name)) return true
  if (isDeepStrictEqual(findStored(first, name), findStored(second, name))) return false

  const haveBothChanged = findSuccessor(pair, name) === undefined
  // A mnemonic belongs to the key generation under which it was set.
  const isMisplaced = isMnemonicName(name) && !isDeepStrictEqual(side.index.target, target)
  return haveBothChanged || isMisplaced
}

const chooseSide = (pair: Pair, name: string): IndexedVault =>
  findSuccessor(pair, name) ?? breakTie(pair, name)

/** The side whose version of `name` replaced the other's, if any. The first test that holds decides. */
function findSuccessor([first, second]: Pair, name: string): IndexedVault | undefined {
  const tests = [
    (own: IndexedVault, other: IndexedVault): boolean =>
      earlierVersions(own.index.lineage, name).includes(versionOf(other, name) ?? ''),
    // Earlier versions of this tool record only the history of the whole vault.
    (own: IndexedVault, other: IndexedVault): boolean =>
      own.index.history.includes(other.index.summary.revision),
    // The other side has no record of the secret.
    (own: IndexedVault, other: IndexedVault): boolean =>
      versionOf(own, name) !== undefined && versionOf(other, name) === undefined,
  ]
  for (const follows of tests) {
    if (follows(first, second)) return first
    if (follows(second, first)) return second
  }
  return undefined
}

/** Between independent changes: a value before a removal, then the later one. */
function breakTie([first, second]: Pair, name: string): IndexedVault {
  const isInFirst = findStored(first, name) !== undefined
  const isInSecond = findStored(second, name) !== undefined
  if (isInFirst !== isInSecond) return isInFirst ? first : second
  return byTime(versionOf(first, name) ?? '', versionOf(second, name) ?? '') < 0 ? second : first
}

const replacedVersions = (pair: Pair, name: string, current: string | undefined): string[] =>
  latestVersions(
    pair
      .flatMap((side) => [
        ...earlierVersions(side.index.lineage, name),
        versionOf(side, name) ?? [],
      ])
      .flat()
      .filter((version) => version !== current),
  )

/** The version of the secret's value, or else of its removal. */
function versionOf({ index }: IndexedVault, name: string): string | undefined {
  const { lineage, summary } = index
  if (name === TARGET) return lineage.settings[name] ?? FIRST_VERSION
  const read = (versions: Record<string, string> = {}, key = name): string | undefined =>
    Object.hasOwn(versions, key) ? versions[key] : undefined
  return (
    read(summary.entries) ?? read(summary.entries, entryOf(name, 'kbs')) ?? read(summary.removed)
  )
}

/** @returns `undefined` if this side has no value. */
function findStored(
  { content: { values } }: IndexedVault,
  name: string,
): { entry: string; value: string } | undefined {
  const entry = [name, entryOf(name, 'kbs')].find((key) => Object.hasOwn(values, key))
  return entry === undefined ? undefined : { entry, value: values[entry] ?? '' }
}

/** With synthetic randomness: secret because of the seed, and different for every message. */
function sealWith(seed: string, target: VaultIndex['target'], content: VaultContent): string {
  const plaintext = environmentOf(content)
  const salt = sha256(Buffer.concat([Buffer.from(JSON.stringify(target)), plaintext]))
  let calls = 0
  const rng: Rng = (length) =>
    new Uint8Array(hkdfSync('sha256', seed, salt, `eigenx-tee/merge/v2 ${calls++}`, length))
  return toBase64(sealTo(target, plaintext, rng))
}

export const cannotMerge = (cause: string): Error =>
  new UsageError(
    `the two versions of secrets.jwe ${cause}, and cannot be merged: restore it and encryptedEnv.hex from one branch, and repeat the "secrets" commands of the other`,
  )
