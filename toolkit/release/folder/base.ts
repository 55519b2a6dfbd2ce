/**
 * The release on which a folder is based, and the matching record that each release carries.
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
import { RELEASE_INFO } from '../../chain/release-info.ts'

/** A fingerprint of each setting, by a name such as `app.image` or `app.env.PORT`. */
export const Settings = z.record(z.string(), z.string())
export type Settings = z.infer<typeof Settings>

/** The setting that says whether a release is disclosed. */
export const DISCLOSE = 'disclose'

export const withDisclosureSetting = (
  settings: Settings | undefined,
  isDisclosed: boolean | undefined,
): Settings | undefined =>
  settings && isDisclosed ? { ...settings, [DISCLOSE]: 'true' } : settings

/** Releases are named by their `workloadId`. */
export const Base = z.object({
  /** In lower case. A folder may be a copy of another app's. */
  app: z.string(),
  recordKey: z.string().regex(/^[0-9a-f]{64}$/),
  /** The last release that this folder published, or found on chain unchanged. */
  release: z.string().optional(),
  settings: Settings.optional(),
  /** A release that this folder has begun to send, or has handed to another wallet. */
  proposed: z.string().optional(),
  isProposalDisclosed: z.boolean().optional(),
  /** The release to which this folder's own `rollback` or `cancel` returned. */
  withdrawnTo: z.string().optional(),
  /** Those of each release that was withdrawn, which a job may have published. */
  withdrawn: z.union([z.array(Settings), Settings.transform((one) => [one])]).optional(),
  /** The same for the releases that the chain had then, because a withdrawal may never reach the chain. */
  withdrawnBefore: z.record(z.string(), z.array(Settings)).optional(),
})
export type Base = z.infer<typeof Base>

/** The settings that the folder's own `rollback` or `cancel` withdrew when it returned to this release. */
export function listWithdrawn(base: Base, release: string): Settings[] {
  if (release === base.withdrawnTo) return base.withdrawn ?? []
  return base.withdrawnBefore?.[release] ?? []
}

const SettingsRecord = z.object({
  settings: Settings,
  /** The git commit that holds these settings, if none was uncommitted. */
  commit: z
    .string()
    .regex(/^[0-9a-f]{40,64}$/)
    .optional(),
  /** The base of the folder that published. */
  base: z.string().optional(),
  /** The containers whose image came from `--image`, and not from that commit. */
  requested: z.array(z.string()).default([]),
})
export type SettingsRecord = z.infer<typeof SettingsRecord>

const MAX_RECORD = { maxOutputLength: 1024 * 1024 }
/** AES-GCM-SIV tolerates a fixed nonce (RFC 8452), and a repeated command prints the same transaction. */
const cipherOf = ({ recordKey }: Base) => gcmsiv(Buffer.from(recordKey, 'hex'), new Uint8Array(12))

const infoOf = ({ publicEnv }: ReleaseContent): Record<string, unknown> =>
  Object(tryJson(publicEnv[RELEASE_INFO] ?? ''))

export const hasRecord = (release: ReleaseContent): boolean => 'settings' in infoOf(release)

export function withRecord(
  content: ReleaseContent,
  record: SettingsRecord,
  base: Base,
): ReleaseContent {
  const sealed = cipherOf(base).encrypt(deflateRawSync(JSON.stringify(record)))
  const text = JSON.stringify({
    ...infoOf(content),
    settings: Buffer.from(sealed).toString('base64'),
  })
  return { ...content, publicEnv: { ...content.publicEnv, [RELEASE_INFO]: text } }
}

/** @returns `undefined` if the release has none, or a folder with another key wrote it. */
export function openRecord(release: ReleaseContent, base: Base): SettingsRecord | undefined {
  try {
    const sealed = Buffer.from(String(infoOf(release).settings), 'base64')
    const json = inflateRawSync(cipherOf(base).decrypt(sealed), MAX_RECORD)
    return SettingsRecord.safeParse(tryJson(json.toString())).data
  } catch {
    return undefined
  }
}
