/**
 * Imports the key of an eigenx-kms-go operator set (docs/how-to/migrate-from-eigenx-kms-go.md):
 * parses the share that a Go operator exported, and seals it in this operator's store. The first
 * epoch then verifies and replaces it (`share.ts`).
 *
 * The export is the operator's key share record as JSON:
 *   { "Version": 1750000000, "PrivateShare": "<decimal>",
 *     "MasterPublicKey": { "CompressedBytes": "<base64, 96 bytes>" }, "ParticipantIDs": [..] }
 * Other fields are ignored. The share must be imported under its own operator address, which
 * determines its x-coordinate.
 * @module
 */

import * as z from 'zod'
import { bytesToHex, equalBytes, parseAnyBase64, parseHex } from '../../../sdk/bytes.ts'
import { G2_BYTES, parseG2 } from '../../../sdk/crypto/bls.ts'
import type { Group } from '../../../sdk/crypto/group.ts'
import { type EigenxError, isEigenxError, requestInvalid } from '../../../sdk/errors.ts'
import { parseJson, plainJson } from '../../../sdk/json.ts'
import { findJsonSyntaxError } from '../../../sdk/json-syntax.ts'
import { parseGnarkScalar } from '../../../sdk/wire/gnark-fr.ts'
import type { Store } from '../../store/store.ts'
import { importedShareWrite, readImportedShare } from './share.ts'

export const MAX_EXPORT_CHARS = 262_144

export type ExportedShare = {
  /** The old set's version, Unix seconds: all operators must import the same one. */
  version: number
  /** Secret. */
  share: bigint
  mpk: Uint8Array
  participants: number
}

const Text = z.string().max(200)
const Record = z.object({
  Version: Text.regex(/^\d{1,15}$/),
  PrivateShare: Text,
  MasterPublicKey: z.union([Text.max(400), z.object({ CompressedBytes: Text.max(400) })]),
  ParticipantIDs: z.array(z.unknown()).min(1).max(64),
})

/** @throws EigenxError REQUEST_INVALID; the message never holds a value from the file. */
export function parseExportedShare(text: string): ExportedShare {
  if (text.length > MAX_EXPORT_CHARS) throw invalid('the file is too long')
  let document: unknown
  try {
    // Numbers stay text: a share must not pass through a double.
    document = parseJson(
      text,
      { maxDepth: 8 },
      plainJson((digits) => digits),
    )
  } catch {
    throw invalid(
      `the file is not JSON (${findJsonSyntaxError(text) ?? 'a repeated key or deep nesting'})`,
    )
  }
  const parsed = Record.safeParse(document)
  if (!parsed.success)
    throw invalid(`wrong or missing: ${parsed.error.issues[0]?.path.join('.') ?? ''}`)
  const { Version, PrivateShare, MasterPublicKey, ParticipantIDs } = parsed.data
  const share = read('PrivateShare', () => parseGnarkScalar(PrivateShare))
  if (share === 0n) throw invalid('PrivateShare is zero')
  const key =
    typeof MasterPublicKey === 'string' ? MasterPublicKey : MasterPublicKey.CompressedBytes
  const mpk = parseHex(key, G2_BYTES) ?? parseAnyBase64(key)
  if (mpk?.length !== G2_BYTES) throw invalid('MasterPublicKey is not 96 bytes')
  read('MasterPublicKey', () => parseG2(mpk))
  return { version: Number(Version), share, mpk, participants: ParticipantIDs.length }
}

/**
 * Stores the share for the first epoch. Idempotent for the same share.
 * @throws EigenxError REQUEST_INVALID if this operator already has a key, or imported another
 * share.
 */
export async function importShare(
  group: Group,
  store: Store,
  exported: Pick<ExportedShare, 'share' | 'mpk'>,
): Promise<void> {
  const known = await readImportedShare(group, store)
  if (
    known !== undefined &&
    (known.share !== exported.share || !equalBytes(known.mpk, exported.mpk))
  )
    throw invalid('another share was imported before')
  const shares = await store.secretNames('share')
  if (shares.length > 0) throw invalid('this operator holds shares of a key already')
  await store.commit([importedShareWrite(group, exported.share, exported.mpk)])
}

/** For the operators to compare before they start. */
export function describeImport({ version, mpk, participants }: ExportedShare): string {
  return `Imported the share of version ${version} (${participants} participants).
Master public key: ${bytesToHex(mpk)}
Every operator must show the same version and key. Start them all; when the first epoch is active, destroy the old stores.`
}

function read<T>(field: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    if (isEigenxError(error)) throw invalid(`${field} is not valid`)
    throw error
  }
}

function invalid(reason: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid('export', `The share cannot be imported: ${reason}.`)
}
