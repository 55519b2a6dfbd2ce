/**
 * Compares a release with the one on chain: what changes, and which changes need a flag because
 * they can lose a wallet, a secret or a pin. Pure.
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { PIN_KEYS } from '../../policy/judge/release.ts'
import type { ReleaseContent } from '../../sdk/chain/app-releases.ts'
import type { ReleaseFolder } from './folder.ts'
import { describeGenerationChanges } from './generations.ts'
import { isPin, isWeaker, pinItems, pinName } from './pins.ts'
import {
  declaredEnv,
  describeKeyChange,
  fingerprint,
  isSame,
  keySourceOf,
  parseReleaseInfo,
  RELEASE_INFO,
  type ReleaseInfo,
  type SecretsSummary,
  workloadId,
} from './release-info.ts'
import { MNEMONIC, nameOfEntry } from './secrets/entries.ts'

const MAX_SUPERSEDED = 32
/** Older than every vault, also than one without an index. */
const NO_SECRETS: SecretsSummary = { revision: fingerprint(''), updatedAt: -1, entries: {} }

export type Change = {
  subject: 'image' | 'pin' | 'variable' | 'secret' | 'wallet' | 'folder'
  action: 'add' | 'remove' | 'change' | 'unknown'
  name?: string
  detail?: string
  /** The flag without which this change is refused. */
  requires?: string
}

export type Plan = { content: ReleaseContent; changes: readonly Change[] }

export type Approvals = {
  removeSecret?: readonly string[]
  weakenPin?: readonly string[]
  confirmAppId?: string
  changeWallet?: boolean
  replaceSecrets?: boolean
  allowStale?: boolean
}

/** @param head - The newest release on chain, if there is one. */
export function planUpgrade(head: ReleaseContent | undefined, folder: ReleaseFolder): Plan {
  const { content: prepared, secrets } = folder
  const base = secrets.index?.base
  const known = head && summaryOf(head, base)
  const superseded = head ? [...(parseReleaseInfo(head)?.superseded ?? []), workloadId(head)] : []
  const info: ReleaseInfo = {
    key: keySourceOf(folder.config),
    images: [...folder.images],
    secrets: secrets.listing?.summary,
    superseded: superseded.filter((id) => id !== workloadId(prepared)).slice(-MAX_SUPERSEDED),
  }
  if (head?.encryptedEnv === prepared.encryptedEnv) info.secrets ??= known
  // The time stays, so that no older checkout brings removed secrets back.
  else if (head && prepared.encryptedEnv === '')
    info.secrets = { ...NO_SECRETS, updatedAt: known?.updatedAt ?? 0 }
  const publicEnv = { ...declaredEnv(prepared), [RELEASE_INFO]: JSON.stringify(info) }
  const content = { ...prepared, publicEnv }
  if (head === undefined) return { content, changes: describeFirst(content) }
  if (isSame(head, content)) return { content, changes: [] }
  const changes = [
    ...compareWorkloads(head, content),
    ...compareKeys(head, content),
    ...checkSpelling(head, folder),
    ...compareFolderSecrets(head, content, folder),
  ]
  if (parseReleaseInfo(head)?.superseded.includes(workloadId(content)))
    changes.push(stale('a later release has replaced this manifest and these pins'))
  return { content, changes }
}

/**
 * Between two releases of the chain, as in a rollback.
 * @param base - May describe the secrets of one that has no record.
 */
export function compareReleases(
  before: ReleaseContent,
  after: ReleaseContent,
  base?: SecretsSummary,
): Change[] {
  const changes = [...compareWorkloads(before, after), ...compareKeys(before, after)]
  if (before.encryptedEnv === after.encryptedEnv) return changes
  const [old, next] = [summaryOf(before, base), summaryOf(after, base)]
  if (old && next) return [...changes, ...compareSecrets(old, next, false)]
  return [...changes, incomparable(old !== undefined || next !== undefined)]
}

/** The flags that the changes require and the command lacks. */
export function missingFlags(changes: readonly Change[], approvals: Approvals): string[] {
  const given = [
    ...(approvals.removeSecret ?? []).map((name) => `--remove-secret ${name}`),
    ...(approvals.weakenPin ?? []).map((name) => `--weaken-pin ${pinName(name)}`),
    `--confirm-app-id ${approvals.confirmAppId}`,
    approvals.changeWallet && '--change-wallet',
    approvals.replaceSecrets && '--replace-secrets',
    approvals.allowStale && '--allow-stale',
  ]
  const required = new Set(changes.flatMap(({ requires }) => requires ?? []))
  return [...required].filter((flag) => !given.includes(flag))
}

export function compareEnv(
  before: Readonly<Record<string, string>>,
  after: Readonly<Record<string, string>>,
): Change[] {
  return differences(before, after).map(({ name, action, old, next }) => ({
    subject: isPin(name) ? 'pin' : 'variable',
    action,
    name,
    detail: [old, next].filter((value) => value !== undefined).join(' -> '),
    ...(isPin(name) && isWeaker(name, old, next) && { requires: `--weaken-pin ${name}` }),
  }))
}

function describeFirst(content: ReleaseContent): Change[] {
  const summary = summaryOf(content)
  const changes: Change[] = [
    ...imagesOf(content).map((name): Change => ({ subject: 'image', action: 'add', name })),
    ...compareEnv({}, declaredEnv(content)),
    ...(summary ? compareEntries(NO_SECRETS, summary, true) : []),
    { subject: 'wallet', action: 'add', detail: summary ? walletOf(summary) : 'unknown source' },
  ]
  return changes.map(({ requires: _, ...change }) => change)
}

function compareWorkloads(before: ReleaseContent, after: ReleaseContent): Change[] {
  const [old = {}, next = {}] = [before, after].map((release) =>
    Object.fromEntries(imagesOf(release).map((image) => [image, ''])),
  )
  const changes = differences(old, next).map(
    ({ name, action }): Change => ({ subject: 'image', action, name }),
  )
  if (before.registry !== after.registry)
    changes.push({
      subject: 'image',
      action: 'change',
      detail: `${before.registry} -> ${after.registry}`,
    })
  if (!isDeepStrictEqual(before.containerPolicy, after.containerPolicy))
    changes.push({ subject: 'pin', action: 'change', name: 'container policy' })
  return [...changes, ...compareEnv(declaredEnv(before), declaredEnv(after))]
}

function compareKeys(before: ReleaseContent, after: ReleaseContent): Change[] {
  const [old, next] = [parseReleaseInfo(before), parseReleaseInfo(after)]
  const cause = old && next && describeKeyChange(old.key, next.key)
  const causes = [
    ...(cause === undefined ? [] : [cause]),
    ...describeGenerationChanges(before, after),
  ]
  return causes.map(walletChange)
}

/** A release without a record shows its spelling of app_id only through its initdata hash. */
function checkSpelling(head: ReleaseContent, { config, sameAppIdAs }: ReleaseFolder): Change[] {
  const pinned = pinItems(head.publicEnv[PIN_KEYS.initdata])
  if (parseReleaseInfo(head) || pinned.some((hash) => sameAppIdAs.includes(hash))) return []
  const { appId } = config
  const detail = `the release on chain does not record its app_id: the keys stay the same if it was spelled ${appId}`
  // Lower case is what `release app-id` prints.
  const flag = appId !== appId.toLowerCase() && { requires: `--confirm-app-id ${appId}` }
  return [{ subject: 'wallet', action: 'unknown', detail, ...flag }]
}

function compareFolderSecrets(
  head: ReleaseContent,
  content: ReleaseContent,
  { secrets: { index, jwe } }: ReleaseFolder,
): Change[] {
  if (head.encryptedEnv === content.encryptedEnv) return []
  const [old, next] = [summaryOf(head, index?.base), summaryOf(content)]
  if (old === undefined || next === undefined) {
    // A ciphertext from `encrypt` is always a whole environment, and never has a listing.
    const isExternal = jwe === undefined && next === undefined
    return [incomparable(!isExternal || Object.keys(old?.entries ?? {}).length > 0)]
  }
  const isDescendant = index?.history.includes(old.revision) === true
  // Every value of a vault that was created later has been set on purpose since.
  const isNewer = (index?.createdAt ?? 0) > old.updatedAt
  const changes = compareSecrets(old, next, isDescendant)
  if (isDescendant || isNewer || content.encryptedEnv === '') return changes
  return [...changes, stale('the secrets on chain have changes that this secrets.jwe lacks')]
}

function compareSecrets(
  old: SecretsSummary,
  next: SecretsSummary,
  isDescendant: boolean,
): Change[] {
  const changes = compareEntries(old, next, isDescendant)
  if (old.mnemonic === next.mnemonic) return changes
  return [...changes, walletChange(`${walletOf(old)} -> ${walletOf(next)}`)]
}

/** @param isDescendant - `next` was edited from `old`, so a changed delivery was asked for. */
function compareEntries(
  old: SecretsSummary,
  next: SecretsSummary,
  isDescendant: boolean,
): Change[] {
  const remaining = new Set(Object.keys(next.entries).map(nameOfEntry))
  return differences(old.entries, next.entries)
    .filter(({ name }) => name !== MNEMONIC)
    .map(({ name: entry, action }) => {
      const name = nameOfEntry(entry)
      const isLost = action === 'remove' && !(isDescendant && remaining.has(name))
      return {
        subject: 'secret',
        action,
        name,
        ...(!entry.includes('/') && { detail: 'app-only' }),
        ...(isLost && { requires: `--remove-secret ${name}` }),
      }
    })
}

type Difference = Pick<Change, 'action'> & { name: string } & Record<
    'old' | 'next',
    string | undefined
  >

function differences(
  before: Readonly<Record<string, string>>,
  after: Readonly<Record<string, string>>,
): Difference[] {
  const [from, to] = [new Map(Object.entries(before)), new Map(Object.entries(after))]
  return [...new Set([...from.keys(), ...to.keys()])].flatMap((name): Difference[] => {
    const [old, next] = [from.get(name), to.get(name)]
    const action = old === undefined ? 'add' : next === undefined ? 'remove' : 'change'
    return old === next ? [] : [{ name, action, old, next }]
  })
}

function summaryOf(release: ReleaseContent, local?: SecretsSummary): SecretsSummary | undefined {
  const revision = fingerprint(release.encryptedEnv)
  const candidates = [parseReleaseInfo(release)?.secrets, NO_SECRETS, local]
  return candidates.find((summary) => summary?.revision === revision)
}

const imagesOf = (release: ReleaseContent): string[] => [
  ...new Set([release.imageDigest, ...(parseReleaseInfo(release)?.images ?? [])]),
]

const walletOf = ({ mnemonic }: SecretsSummary): string =>
  mnemonic === undefined ? 'derived mnemonic' : `imported mnemonic ${mnemonic}`

const walletChange = (detail: string): Change => ({
  subject: 'wallet',
  action: 'change',
  detail,
  requires: '--change-wallet',
})

const stale = (cause: string): Change => ({
  subject: 'folder',
  action: 'change',
  detail: `stale: ${cause}`,
  requires: '--allow-stale',
})

export const incomparable = (needsFlag: boolean): Change => ({
  subject: 'secret',
  action: 'unknown',
  detail: `all secrets, including any ${MNEMONIC}, are replaced and cannot be compared`,
  ...(needsFlag && { requires: '--replace-secrets' }),
})
