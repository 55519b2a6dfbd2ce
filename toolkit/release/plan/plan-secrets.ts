/**
 * What a release changes in the app's secrets, and whether the user intended it. `secrets set` and
 * `secrets rm` are consent, unless the chain has a later change of that secret. Without consent, a
 * change needs a flag on the command line. `head` is the app's latest release on chain. Pure.
 * @module
 */

import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { type Change, differences, stale, walletChange, withoutFlag } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { fingerprint, parseReleaseInfo, type SecretsSummary } from '../../chain/release-info.ts'
import { isMnemonicName, MNEMONIC, nameOfEntry } from '../../secrets/entries.ts'
import { earlierVersions, FIRST_VERSION, timeOf, versionsByName } from '../../secrets/lineage.ts'
import type { StoredSecrets } from '../../secrets/store.ts'
import { walletChangedAt } from './history.ts'
import { compareTeams, teamOf, UNSIGNED } from './plan-team.ts'

/** Older than every vault, also than one without an index. */
const NO_SECRETS: SecretsSummary = { revision: fingerprint(''), updatedAt: -1, entries: {} }

export const DERIVED_WALLET = 'derived mnemonic'

type SecretChange = Change & { name: string }

/**
 * For one secret: the folder's version was made from the chain's (`successor`), was written after it
 * without having seen it (`later`), or neither (`stale`).
 */
type Relation = 'successor' | 'later' | 'stale'

/** The summaries of the chain's vault (`old`) and of the folder's (`next`). */
type Vaults = {
  old: SecretsSummary
  next: SecretsSummary
  secrets: StoredSecrets
  /** Both began without an index, which has the history. So only the user knows their order. */
  isUnordered: boolean
}

/** The record of the folder's secrets for the release that replaces `head`. */
export function summaryToPublish(
  head: ReleaseContent | undefined,
  secrets: StoredSecrets,
): SecretsSummary | undefined {
  const { listing, index, encryptedEnv } = secrets
  const known = head && summaryOf(head, index?.base)
  // A forged index beside the same ciphertext would mislead the next plan.
  if (head?.encryptedEnv === encryptedEnv)
    return compareTeams(head, secrets).isVouched ? listing?.summary : (known ?? listing?.summary)
  // The time stays, so that no older checkout brings removed secrets back.
  if (head && encryptedEnv === '') return { ...NO_SECRETS, updatedAt: known?.updatedAt ?? 0 }
  return listing?.summary
}

export function describeFirstSecrets(content: ReleaseContent, secrets: StoredSecrets): Change[] {
  const summary = secrets.isUnverified === true ? undefined : summaryOf(content)
  return [
    ...(secrets.isUnverified === true ? [UNSIGNED] : []),
    ...(summary ? compareEntries(NO_SECRETS, summary) : []),
    { subject: 'wallet', action: 'add', detail: summary ? walletOf(summary) : 'unknown source' },
  ]
}

/** A rollback is consent to the earlier release's secrets, but not to another wallet. */
export function compareRestoredSecrets(
  before: ReleaseContent,
  after: ReleaseContent,
  base?: SecretsSummary,
): Change[] {
  if (before.encryptedEnv === after.encryptedEnv) return []
  const [old, next] = [summaryOf(before, base), summaryOf(after, base)]
  const restored = 'restores the value of the earlier release'
  if (old === undefined || next === undefined)
    return [
      { ...incomparable(false), detail: `${restored} for all secrets, including any ${MNEMONIC}` },
    ]
  const changes = compareEntries(old, next).map((change) => {
    if (change.action !== 'remove') return { ...change, detail: restored }
    return isMnemonicName(change.name) ? withRemovalFlag(change) : change
  })
  return [...changes, ...describeUnversioned(old, next), ...compareWallets(old, next)]
}

export function compareFolderSecrets(
  head: ReleaseContent,
  content: ReleaseContent,
  secrets: StoredSecrets,
): Change[] {
  if (head.encryptedEnv === content.encryptedEnv) return []
  const isSigned = teamOf(head) !== undefined
  // After a signed file, even a genuine unsigned one is a step back.
  const isDowngrade = isSigned && secrets.jwe !== undefined && secrets.team === undefined
  const changes = compareByIndex(head, content, secrets, isSigned)
  if (secrets.isUnverified === true || isDowngrade)
    return [UNSIGNED, ...changes.filter(({ requires }) => requires !== undefined)]
  if (changes.length > 0) return changes
  if (secrets.team === undefined || compareTeams(head, secrets).isVouched)
    return [{ subject: 'secret', action: 'change', detail: 'the same values, encrypted again' }]
  const detail = 'encrypted again; only secrets.jwe itself says that the values are the same'
  return [{ subject: 'secret', action: 'unknown', detail }]
}

/** The changes according to the folder's index. @param isSigned - The chain records a team. */
function compareByIndex(
  head: ReleaseContent,
  content: ReleaseContent,
  secrets: StoredSecrets,
  isSigned: boolean,
): Change[] {
  const { index, jwe } = secrets
  const old = summaryOf(head, index?.base)
  const next = summaryOf(content)

  const folderPredatesIndex = jwe !== undefined && (index === undefined || index.base !== undefined)
  const isChainUndated = (old?.updatedAt ?? 0) <= 0
  const isUnordered = folderPredatesIndex && isChainUndated

  if (old === undefined || next === undefined) {
    // A ciphertext from `encrypt` is always a whole environment, and never has a listing.
    const isExternal = jwe === undefined && next === undefined
    const isUnlisted = Object.keys(old?.entries ?? {}).length === 0
    const losesNothing = isExternal && isUnlisted && !isSigned
    const needsFlag = !isUnordered && !losesNothing
    return [incomparable(needsFlag)]
  }

  const vaults = { old, next, secrets, isUnordered }
  const remainingNames = new Set(Object.keys(next.entries).map(nameOfEntry))
  const entries = compareEntries(old, next).map((change) => {
    const isLoss =
      change.action === 'remove' && !isRemovalIntended(change.name, remainingNames, vaults)
    return isLoss ? withRemovalFlag(change) : change
  })
  const unversioned = descendsFromChain(vaults) ? [] : describeUnversioned(old, next)
  const hasWalletConsent = isWalletIntended(head, vaults)
  const wallets = compareWallets(old, next).map((change) =>
    hasWalletConsent ? withoutFlag(change) : change,
  )
  const overwrites = isUnordered ? [] : describeOverwrites(entries, unversioned, vaults)
  return [...entries, ...unversioned, ...wallets, ...overwrites]
}

const descendsFromChain = ({ old, secrets }: Vaults): boolean =>
  secrets.index?.history.includes(old.revision) === true

function isRemovalIntended(
  name: string,
  remainingNames: ReadonlySet<string>,
  vaults: Vaults,
): boolean {
  const { secrets, isUnordered } = vaults
  const relation = relationOf(name, vaults)
  // The name remains under another entry, as when a secret becomes app-only.
  if (remainingNames.has(name)) return relation === 'successor'
  if (relation !== 'stale') return true

  // `secrets rm` has always left the reference behind.
  return isUnordered && Object.hasOwn(secrets.listing?.references ?? {}, name)
}

function isWalletIntended(head: ReleaseContent, vaults: Vaults): boolean {
  const { old, next, secrets, isUnordered } = vaults
  const relation = relationOf(MNEMONIC, vaults)
  // To replace an imported mnemonic, a later time is not enough: the folder must have seen that mnemonic.
  if (old.mnemonic !== undefined)
    return relation === 'successor' && isUnpublishedChoice(head, next, secrets)
  if (relation !== 'stale' && isUnpublishedChoice(head, next, secrets)) return true

  // A vault without an index cannot record a choice, so its first import counts as one.
  return isUnordered && secrets.index === undefined
}

/** The changes on chain that publishing the folder would undo. */
function describeOverwrites(
  entries: readonly SecretChange[],
  unversioned: readonly SecretChange[],
  vaults: Vaults,
): Change[] {
  const written = entries.filter(({ action }) => action !== 'remove').map(({ name }) => name)
  const reverted = new Set([
    ...written.filter((name) => relationOf(name, vaults) === 'stale'),
    ...unversioned.map(({ name }) => name),
  ])
  if (vaults.secrets.isUnverified === true) return describeReverted(reverted)

  const onChain = versionsByName(vaults.old)
  const unseen = written.filter(
    (name) => onChain.has(name) && relationOf(name, vaults) === 'later' && !reverted.has(name),
  )
  return [...describeReverted(reverted), ...describeUnseen(new Set(unseen))]
}

const describeReverted = (names: ReadonlySet<string>): Change[] =>
  names.size === 0 ? [] : [stale(`the chain has later changes of ${[...names].join(', ')}`)]

function describeUnseen(names: ReadonlySet<string>): Change[] {
  if (names.size === 0) return []
  const cause = `this would overwrite a change of ${[...names].join(', ')} that this folder has not seen. Pull the commit that was deployed`
  return [{ ...stale(cause), ...needs('unseen-release') }]
}

export const incomparable = (needsFlag: boolean): Change => ({
  subject: 'secret',
  action: 'unknown',
  detail: `all secrets, including any ${MNEMONIC}, are replaced and cannot be compared`,
  ...(needsFlag && needs('unknown-secrets')),
})

function relationOf(name: string, vaults: Vaults): Relation {
  if (descendsFromChain(vaults)) return 'successor'

  const { old, next } = vaults
  const { index } = vaults.secrets
  const chainVersion = versionsByName(old).get(name)
  const folderVersion = versionsByName(next).get(name)
  if (index === undefined || folderVersion === undefined) return 'stale'

  // Every vault without an index uses FIRST_VERSION, so that version counts only with a common base.
  const isComparable = chainVersion !== FIRST_VERSION || haveSameBase(old, next)
  if (isComparable && earlierVersions(index.lineage, name).includes(chainVersion ?? ''))
    return 'successor'

  // Without a record, the chain's vault may have dropped the secret at any time before `since`.
  const chainTime = (chainVersion === undefined ? old.since : timeOf(chainVersion)) ?? old.updatedAt
  const folderTime = timeOf(folderVersion) ?? index.createdAt
  return folderTime > chainTime ? 'later' : 'stale'
}

/**
 * Whether `secrets set` or `secrets rm` named the mnemonic after the last one was published. A line
 * in an imported file is no such choice, and a rollback takes one back.
 */
function isUnpublishedChoice(
  head: ReleaseContent,
  next: SecretsSummary,
  { index }: StoredSecrets,
): boolean {
  const version = versionsByName(next).get(MNEMONIC) ?? ''
  return version === index?.lineage.wallet && (timeOf(version) ?? 0) > walletChangedAt(head)
}

function compareEntries(old: SecretsSummary, next: SecretsSummary): SecretChange[] {
  return differences(old.entries, next.entries)
    .filter(({ name }) => name !== MNEMONIC)
    .map(({ name: entry, action }) => ({
      subject: 'secret',
      action,
      name: nameOfEntry(entry),
      ...(!entry.includes('/') && { detail: 'app-only' }),
    }))
}

/** All values of a vault without an index have one version, which says nothing about another vault. */
function describeUnversioned(old: SecretsSummary, next: SecretsSummary): SecretChange[] {
  if (haveSameBase(old, next)) return []
  return Object.entries(old.entries)
    .filter(([entry, version]) => entry !== MNEMONIC && version === FIRST_VERSION)
    .filter(([entry]) => next.entries[entry] === FIRST_VERSION)
    .map(([entry]) => ({
      subject: 'secret',
      action: 'unknown',
      name: nameOfEntry(entry),
      detail: 'its value may differ',
    }))
}

const haveSameBase = (a: SecretsSummary, b: SecretsSummary): boolean =>
  (a.base ?? a.revision) === (b.base ?? b.revision)

const compareWallets = (old: SecretsSummary, next: SecretsSummary): Change[] =>
  old.mnemonic === next.mnemonic ? [] : [walletChange(`${walletOf(old)} -> ${walletOf(next)}`)]

const withRemovalFlag = (change: SecretChange): SecretChange => ({
  ...change,
  ...needs('lost-secret', change.name),
})

function summaryOf(release: ReleaseContent, local?: SecretsSummary): SecretsSummary | undefined {
  const revision = fingerprint(release.encryptedEnv)
  const candidates = [parseReleaseInfo(release)?.secrets, NO_SECRETS, local]
  return candidates.find((summary) => summary?.revision === revision)
}

const walletOf = ({ mnemonic }: SecretsSummary): string =>
  mnemonic === undefined ? DERIVED_WALLET : `imported mnemonic ${mnemonic}`
