/**
 * The stored forms of a folder's base and of a release's record. ../plan/lineage.ts explains both.
 *
 * A setting's fingerprint confirms a guess of its value, which an undisclosed release must not allow.
 * So the record on chain is encrypted, with a key that only the app's folders have. Pure.
 * @module
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { gcmsiv } from '@noble/ciphers/aes.js'
import * as z from 'zod'
import { tryJson } from '../../../sdk/bytes.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { fieldsOf, withFields } from '../../chain/release-info.ts'

/** A fingerprint of each setting, by a name such as `app.image` or `app.env.PORT`. */
export const Settings = z.record(z.string(), z.string())
export type Settings = z.infer<typeof Settings>

/** The setting that says whether a release is disclosed. */
export const DISCLOSE = 'disclose'

export function withDisclosureSetting(settings: Settings, isDisclosed: boolean): Settings {
  const { [DISCLOSE]: _, ...others } = settings
  return isDisclosed ? { ...others, [DISCLOSE]: 'true' } : others
}

/** Releases are named by their `workloadId`, and records by their `id`. */
export const MergeBase = z.object({
  /** In lower case. A folder may be a copy of another app's. */
  app: z.string(),
  recordKey: z.string().regex(/^[0-9a-f]{64}$/),
  /** The last release that this folder published, or found on chain unchanged. */
  release: z.string().optional(),
  settings: Settings.optional(),
  /** Its record, those that had last changed its settings, and those of this folder's later rollbacks. */
  seen: z.array(z.string()).optional(),
  /** The records that this folder has begun to send, or has handed to another wallet. */
  proposals: z.array(z.string()).optional(),
  /** The last such release, for a record without an id. */
  proposed: z.string().optional(),
  isProposalDisclosed: z.boolean().optional(),
  /** By the release to which this folder's own `rollback` or `cancel` returned, the settings that it withdrew. */
  withdrawnBefore: z.record(z.string(), z.array(Settings)).optional(),
  /** Version 0.7 kept the newest of those entries apart. */
  withdrawnTo: z.string().optional(),
  withdrawn: z.union([z.array(Settings), Settings.transform((one) => [one])]).optional(),
})
export type MergeBase = z.infer<typeof MergeBase>

export const listWithdrawn = (base: MergeBase, release: string): Settings[] =>
  (release === base.withdrawnTo ? base.withdrawn : base.withdrawnBefore?.[release]) ?? []

const Commit = z.string().regex(/^[0-9a-f]{40,64}$/)

const LastChange = z.object({
  /** The record that made it. */
  by: z.string(),
  /** The git commit that made it, if the commit's history also holds the value before. */
  commit: Commit.optional(),
  /** The values that rollbacks withdrew. An absent setting is ''. */
  withdrawn: z.array(z.string()).optional(),
})
export type LastChange = z.infer<typeof LastChange>

const SettingsRecord = z.object({
  settings: Settings,
  /** The git commit that holds these settings, if none was uncommitted. */
  commit: Commit.optional(),
  /** The base of the folder that published. */
  base: z.string().optional(),
  /** The containers whose image came from `--image` or `--resolve-tags`, and not from that commit. */
  requested: z.array(z.string()).default([]),
  /** The settings, such as `option allow_logs`, that a flag overrode. Absent before version 0.9. */
  overridden: z.array(z.string()).optional(),
  /** Follows from the settings and the record before, so a return to earlier settings has a new id. */
  id: z.string().optional(),
  /** Of each setting that has changed since the first record. */
  changes: z.record(z.string(), LastChange).optional(),
})
export type SettingsRecord = z.infer<typeof SettingsRecord>

export const containerOf = (setting: string): string | undefined =>
  /^([^. ]+)\.image$/.exec(setting)?.[1]

/** Whether a flag may have supplied the setting, so that the record's commit need not hold its value. */
export function isFromFlag(setting: string, record: SettingsRecord | undefined): boolean {
  if (setting.startsWith('option ')) return record?.overridden?.includes(setting) ?? true
  return record?.requested.includes(containerOf(setting) ?? '') === true
}

const MAX_RECORD = { maxOutputLength: 1024 * 1024 }
/** AES-GCM-SIV tolerates a fixed nonce (RFC 8452), and a repeated command prints the same transaction. */
const cipherOf = ({ recordKey }: MergeBase) =>
  gcmsiv(Buffer.from(recordKey, 'hex'), new Uint8Array(12))

export const hasRecord = (release: ReleaseContent): boolean => 'settings' in fieldsOf(release)

export function withRecord(
  content: ReleaseContent,
  record: SettingsRecord,
  base: MergeBase,
): ReleaseContent {
  const sealed = cipherOf(base).encrypt(deflateRawSync(JSON.stringify(record)))
  return withFields(content, { settings: Buffer.from(sealed).toString('base64') })
}

/** @returns `undefined` if the release has none, or a folder with another key wrote it. */
export function openRecord(
  release: ReleaseContent | undefined,
  base: MergeBase,
): SettingsRecord | undefined {
  try {
    const sealed = Buffer.from(String(fieldsOf(release).settings), 'base64')
    const json = inflateRawSync(cipherOf(base).decrypt(sealed), MAX_RECORD)
    return SettingsRecord.safeParse(tryJson(json.toString())).data
  } catch {
    return undefined
  }
}
