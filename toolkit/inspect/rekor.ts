/**
 * Prepares the transparency log entries of a Sigstore bundle for @sigstore/verify 3, the last major
 * version for Node 20.
 *
 * Rekor v2 logs a DSSE envelope as a `hashedrekord` entry with the digest of the signed bytes, the
 * envelope's pre-authentication encoding, where the library expects the digest of the payload. This
 * module compares that digest and the certificate. The library verifies the entry's signature, its
 * inclusion proof and the checkpoint.
 * @module
 */
import { createHash } from 'node:crypto'
import type { Bundle, Envelope, TransparencyLogEntry } from '@sigstore/bundle'
import { type SignedEntity, toSignedEntity } from '@sigstore/verify'
import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'

const REKOR_V2 = 'hashedrekord 0.0.2'
const ENTRY_TYPES = ['dsse 0.0.1', 'dsse 0.0.2', 'intoto 0.0.2', REKOR_V2]
/** Log entries of one bundle, and its timestamps. Signers add one or two of each. */
const MAX_PROOFS = 8
/** A signature line of a checkpoint, from a signer whose name is a host or a path. */
const SIGNATURE_LINE = /^— [\w./:-]+ [\w+/=]+$/

const HashedRekord = z.object({
  spec: z.object({
    hashedRekordV002: z.object({
      data: z.object({ algorithm: z.string(), digest: z.string() }),
      signature: z.object({
        verifier: z.object({ x509Certificate: z.object({ rawBytes: z.string() }).optional() }),
      }),
    }),
  }),
})

const typeOf = ({ kindVersion }: TransparencyLogEntry): string =>
  `${kindVersion.kind} ${kindVersion.version}`
const recordOf = ({ canonicalizedBody }: TransparencyLogEntry) =>
  HashedRekord.safeParse(tryJson(canonicalizedBody)).data?.spec.hashedRekordV002

/** @returns What in the bundle cannot be verified, though it may be valid. */
export function findUnsupported({ verificationMaterial }: Bundle): string | undefined {
  const { tlogEntries, timestampVerificationData } = verificationMaterial
  const timestamps = timestampVerificationData?.rfc3161Timestamps ?? []
  if (Math.max(tlogEntries.length, timestamps.length) > MAX_PROOFS)
    return `more than ${MAX_PROOFS} log entries or timestamps`
  for (const entry of tlogEntries) {
    if (!ENTRY_TYPES.includes(typeOf(entry))) return `a log entry of the type ${typeOf(entry)}`
    const algorithm = recordOf(entry)?.data.algorithm ?? 'SHA2_256'
    if (algorithm !== 'SHA2_256') return `a Rekor v2 entry that uses ${algorithm}`
  }
  return undefined
}

/** @throws Error if an entry of Rekor v2 records another envelope or certificate. */
export function toLoggedEntity(bundle: Bundle, { payloadType, payload }: Envelope): SignedEntity {
  const entity = toSignedEntity(bundle)
  const { signature } = entity
  const tlogEntries = entity.tlogEntries.map(withNamedSigners)
  const records = tlogEntries.filter((entry) => typeOf(entry) === REKOR_V2).map(recordOf)
  if (records.length === 0) return { ...entity, tlogEntries }
  const signed = createHash('sha256')
    .update(`DSSEv1 ${Buffer.byteLength(payloadType)} ${payloadType} ${payload.length} `)
    .update(payload)
    .digest()
  for (const record of records) {
    if (record?.data.digest !== signed.toString('base64'))
      throw new Error('its log entry records another envelope')
    if (record.signature.verifier.x509Certificate?.rawBytes !== certificateOf(bundle))
      throw new Error('its log entry records another certificate')
  }
  return {
    ...entity,
    tlogEntries,
    signature: {
      signature: signature.signature,
      compareSignature: (other) => signature.compareSignature(other),
      verifySignature: (key) => signature.verifySignature(key),
      // The same bundle may also have an entry of Rekor v1.
      compareDigest: (digest) => digest.equals(signed) || signature.compareDigest(digest),
    },
  }
}

/** In base64. Undefined if a key signed the bundle. */
function certificateOf({ verificationMaterial: { content } }: Bundle): string | undefined {
  if (content.$case === 'publicKey') return undefined
  const leaf =
    content.$case === 'certificate'
      ? content.certificate
      : content.x509CertificateChain.certificates[0]
  return leaf?.rawBytes.toString('base64')
}

/** Leaves out the checkpoint's signature lines that cannot be those of a log. The signed text stays. */
function withNamedSigners<Entry extends SignedEntity['tlogEntries'][number]>(entry: Entry): Entry {
  const { inclusionProof } = entry
  if (inclusionProof?.checkpoint === undefined) return entry
  const [text, ...rest] = inclusionProof.checkpoint.envelope.split('\n\n')
  const lines = rest.flatMap((part) => part.split('\n')).filter((line) => SIGNATURE_LINE.test(line))
  const envelope = `${text}\n\n${lines.join('\n')}\n`
  return { ...entry, inclusionProof: { ...inclusionProof, checkpoint: { envelope } } }
}
