/**
 * A vault is one version of an app's secrets: the values, and a public index. The index includes the
 * environment as sealed to the app, so `prepare` and `publish` need no key. Its summary, which goes
 * on chain, has each secret's current version. Its lineage has the earlier versions, for merges.
 * @module
 */
import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import * as z from 'zod'
import { toBase64, utf8ToBytes } from '../../sdk/bytes.ts'
import { encryptForApp } from '../../sdk/crypto/ibe.ts'
import type { Rng } from '../../sdk/crypto/scalars.ts'
import { differences } from '../chain/changes.ts'
import { fingerprint, SecretsSummary } from '../chain/release-info.ts'
import { MNEMONIC, nameOfEntry, normaliseMnemonic } from './entries.ts'
import {
  assignSecretVersions,
  changeSetting,
  FIRST_VERSION,
  Lineage,
  NO_LINEAGE,
  TARGET,
  versionsByName,
} from './lineage.ts'
import { VerificationKey, verificationEntries } from './references.ts'
import { joinReplaced, listEnded, type Replaced } from './replaced.ts'

export const MAX_HISTORY = 1024

export const Texts = z.record(z.string(), z.string())

export const VaultIndex = z.strictObject({
  /** Whose key opens the sealed environment. Generation 0 is left out. */
  target: z.object({
    appId: z.string(),
    masterPublicKey: z.string(),
    generation: z.int().optional(),
  }),
  /** The release's encryptedEnv, base64. */
  ciphertext: z.string(),
  summary: SecretsSummary,
  /** Keyed by NAME for the provider kbs, and by `eigenx:NAME` for eigenx. */
  references: Texts,
  keys: z.record(z.string(), VerificationKey),
  /** Unix milliseconds; 0 if the vault predates its index. */
  createdAt: z.number(),
  /** Fingerprints of earlier ciphertexts, oldest first. */
  history: z.array(z.string()),
  /** What the vault held before it had an index, which the chain does not record. */
  base: SecretsSummary.optional(),
  lineage: Lineage,
  /** Digests of the keys of the unsigned files from which it took values. */
  unsigned: z.array(z.string()),
})
export type VaultIndex = z.infer<typeof VaultIndex>
export type SealTarget = VaultIndex['target']
export type VaultContent = Pick<VaultIndex, 'references' | 'keys'> & {
  values: Record<string, string>
}

export type OpenVault = {
  content: VaultContent
  /** Known only to those who can read this version. A merge derives its randomness from it. */
  seed: string
  replaced?: Replaced | undefined
  index: VaultIndex | undefined
}
export type IndexedVault = OpenVault & { index: VaultIndex }

/** The vault's hashes of replaced values, with those of its values that `next` has no longer. */
export function replacedBy(
  { content: { values }, index, replaced }: OpenVault,
  next: SecretsSummary,
): Replaced {
  const versions = index ? versionsByName(index.summary) : new Map<string, string>()
  return joinReplaced(replaced, listEnded({ values, versions }, versionsByName(next)))
}

export const newSeed = (): string => randomBytes(32).toString('base64url')

export const isIntact = (index: VaultIndex): boolean =>
  fingerprint(encryptedEnvOf(index)) === index.summary.revision

/** The plaintext of the sealed environment. */
export const environmentOf = ({ values, keys }: VaultContent): Uint8Array =>
  utf8ToBytes(JSON.stringify({ ...values, ...verificationEntries(keys) }))

export function sealTo(target: SealTarget, plaintext: Uint8Array, rng?: Rng): Uint8Array {
  const { appId, generation } = target
  const masterPublicKey = Buffer.from(target.masterPublicKey, 'hex')
  return encryptForApp({ appId, generation, masterPublicKey, plaintext }, rng)
}

export const mnemonicOf = ({ values }: Pick<VaultContent, 'values'>): string | undefined =>
  values[MNEMONIC]?.trim().split(/\s+/).join(' ')

/** Of a vault without an index. @param encryptedEnv - Hex. */
export function summariseUnindexed(
  { values }: Pick<VaultContent, 'values'>,
  encryptedEnv: string,
): SecretsSummary {
  const mnemonic = fingerprintMnemonic({ values })
  return {
    revision: fingerprint(encryptedEnv),
    updatedAt: 0,
    entries: Object.fromEntries(Object.keys(values).map((entry) => [entry, FIRST_VERSION])),
    ...(mnemonic !== undefined && { mnemonic }),
  }
}

function fingerprintMnemonic(content: Pick<VaultContent, 'values'>): string | undefined {
  const words = mnemonicOf(content)
  return words === undefined ? undefined : fingerprint(`eigenx-tee/mnemonic/v1 ${words}`)
}

/**
 * An index for a vault that has none. It has no ciphertext yet.
 * @param facts.copies - The ciphertexts beside it, in hex: one for each merged branch.
 */
export function indexUnindexed(
  content: VaultContent,
  facts: {
    target: SealTarget
    copies: readonly string[]
    isMerge: boolean
    keyDigest: string
    jwe: string
  },
): VaultIndex {
  const { target, copies, isMerge, keyDigest, jwe } = facts
  const base = summariseUnindexed(content, isMerge ? jwe : (copies[0] ?? ''))
  // Nothing orders the values of two such branches, so they must not share a version.
  const unordered = Object.keys(base.entries).map((entry) => [entry, fingerprint(jwe)])
  return {
    target,
    ciphertext: '',
    summary: isMerge ? { ...base, entries: Object.fromEntries(unordered) } : base,
    references: content.references,
    keys: content.keys,
    createdAt: 0,
    history: [],
    base,
    lineage: NO_LINEAGE,
    unsigned: [keyDigest],
  }
}

type Change = {
  content: VaultContent
  target: SealTarget
  now: number
  /** Secrets that the command set or removed, also to no effect. */
  named: ReadonlySet<string>
  /** The user typed the name MNEMONIC, which is consent to another wallet. */
  choosesWallet: boolean
  /** The chain must learn of this change, although the values may stay. */
  needsRelease: boolean
}

/**
 * Builds the vault's public index after a change to its secrets or its target (the key they are sealed to).
 * The secrets are sealed again only if necessary, because a new ciphertext needs a new release.
 * @throws UsageError for an invalid mnemonic
 */
export function nextIndex(before: OpenVault, change: Change): VaultIndex {
  const oldIndex = before.index
  const { content, target, now } = change
  const { references, keys } = content

  const changed = listChangedSecrets(before, change)
  const isRetargeted = oldIndex !== undefined && !isDeepStrictEqual(oldIndex.target, target)
  const isCiphertextCurrent =
    changed.size === 0 && !isRetargeted && isDeepStrictEqual(oldIndex?.keys, keys)
  // References are not in the ciphertext, so they can change without sealing again.
  if (oldIndex && isCiphertextCurrent && !change.needsRelease) return { ...oldIndex, references }

  refuseInvalidMnemonic(content)
  const sealed = sealTo(target, environmentOf(content))

  // The summary has each secret's current version. The lineage has the earlier ones, for merges.
  const { summary, lineage } = recordVersions(oldIndex, change, { sealed, changed, isRetargeted })

  return {
    createdAt: now,
    unsigned: [],
    ...oldIndex, // An existing vault keeps its `createdAt`, `unsigned` and `base`.
    target,
    ciphertext: toBase64(sealed),
    summary,
    references,
    keys,
    history: oldIndex ? [...oldIndex.history, oldIndex.summary.revision].slice(-MAX_HISTORY) : [],
    lineage,
  }
}

/** Gives a new version to a changed target and to each changed secret. */
function recordVersions(
  oldIndex: VaultIndex | undefined,
  change: Change,
  {
    sealed,
    changed,
    isRetargeted,
  }: { sealed: Uint8Array; changed: ReadonlySet<string>; isRetargeted: boolean },
): Pick<VaultIndex, 'summary' | 'lineage'> {
  const { content, now } = change

  // The summary lists only secrets, so the lineage holds the target's version.
  let lineage = oldIndex?.lineage ?? NO_LINEAGE
  if (isRetargeted) lineage = changeSetting(lineage, TARGET, now)

  const assigned = assignSecretVersions(
    { summary: oldIndex?.summary, lineage },
    { entries: Object.keys(content.values), changed, now },
  )
  const summary = nextSummary(oldIndex, change, sealed, assigned.versions)
  lineage = assigned.lineage

  // Another mnemonic is another wallet, so a release's plan looks for the user's consent.
  if (change.choosesWallet) lineage = withWalletConsent(lineage, summary)
  return { summary, lineage }
}

function refuseInvalidMnemonic({ values }: VaultContent): void {
  const mnemonic = values[MNEMONIC]
  if (mnemonic !== undefined) normaliseMnemonic(mnemonic) // Throws with the cause.
}

function nextSummary(
  oldIndex: VaultIndex | undefined,
  { content, now }: Change,
  sealed: Uint8Array,
  { entries, ...removals }: Pick<SecretsSummary, 'entries' | 'removed' | 'since'>,
): SecretsSummary {
  const mnemonic = fingerprintMnemonic(content)
  return {
    revision: fingerprint(Buffer.from(sealed).toString('hex')),
    updatedAt: Math.max(now, oldIndex?.summary.updatedAt ?? 0),
    entries,
    ...(mnemonic !== undefined && { mnemonic }),
    ...removals,
    ...(oldIndex?.base && { base: oldIndex.base.revision }),
  }
}

/** Records that the user has consented to the current version of the mnemonic. */
function withWalletConsent(lineage: Lineage, summary: SecretsSummary): Lineage {
  const mnemonicVersion = versionsByName(summary).get(MNEMONIC)
  return mnemonicVersion === undefined ? lineage : { ...lineage, wallet: mnemonicVersion }
}

/** Naming a secret settles its merge conflict, which is a change even if the value stays. */
function listChangedSecrets(before: OpenVault, { content, named }: Change): Set<string> {
  const { conflicts } = before.index?.lineage ?? NO_LINEAGE
  const edited = differences(before.content.values, content.values).map(({ name }) =>
    nameOfEntry(name),
  )
  const settled = conflicts.filter((name) => named.has(name))
  return new Set([...edited, ...settled])
}

export const encryptedEnvOf = ({ ciphertext }: VaultIndex): string =>
  Buffer.from(ciphertext, 'base64').toString('hex')
