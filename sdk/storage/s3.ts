/**
 * The backend for an S3-compatible bucket. The app brings the client, which signs, retries and
 * finds credentials; the types here are structural, so the SDK depends on no AWS package.
 * @module
 */
import { Readable } from 'node:stream'
import { configInvalid, EigenxError, inputTooLarge } from '../errors.ts'
import type { Backend } from './backend.ts'

type S3Object = { Bucket: string; Key: string }
type S3Upload = S3Object & { UploadId: string | undefined }
type S3Part = { PartNumber: number; ETag: string | undefined }

/** The methods used of the class `S3` in `@aws-sdk/client-s3`. */
export type S3Api = {
  getObject(input: S3Object): Promise<{ Body?: unknown }>
  putObject(input: S3Object & { Body: Uint8Array }): Promise<unknown>
  deleteObject(input: S3Object): Promise<unknown>
  listObjectsV2(input: {
    Bucket: string
    Prefix: string
    ContinuationToken: string | undefined
  }): Promise<{
    Contents?: { Key?: string | undefined }[] | undefined
    IsTruncated?: boolean | undefined
    NextContinuationToken?: string | undefined
  }>
  createMultipartUpload(input: S3Object): Promise<{ UploadId?: string | undefined }>
  uploadPart(
    input: S3Upload & { PartNumber: number; Body: Uint8Array },
  ): Promise<{ ETag?: string | undefined }>
  completeMultipartUpload(
    input: S3Upload & { MultipartUpload: { Parts: S3Part[] } },
  ): Promise<unknown>
  abortMultipartUpload(input: S3Upload): Promise<unknown>
}

export type BucketOptions = {
  /** An existing bucket. */
  bucket: string
  /** Put before every object key, such as `wallet/`. @default '' */
  prefix?: string | undefined
}

/** S3 requires 5 MiB of every part but the last; some services also require equal sizes. */
const PART_BYTES = 8 * 1024 * 1024
const MAX_PARTS = 10_000

/** @throws EigenxError CONFIG_INVALID */
export function s3Backend(s3: S3Api, options: BucketOptions): Backend {
  if (typeof s3?.getObject !== 'function')
    throw configInvalid('s3', 'a bucket needs an instance of the class S3 of @aws-sdk/client-s3', {
      hint: 'Write `new S3(config)` in place of `new S3Client(config)`; it is a subclass.',
    })
  if (typeof options?.bucket !== 'string' || options.bucket === '')
    throw configInvalid('bucket', 'the option `bucket` must name a bucket')
  const { bucket: Bucket, prefix = '' } = options
  const at = (key: string): S3Object => ({ Bucket, Key: `${prefix}${key}` })
  return {
    read: async (key) => {
      const object = await s3.getObject(at(key)).catch(missingKeyAsNothing)
      if (object === undefined) return undefined
      const body = object.Body as AsyncIterable<Uint8Array>
      return body instanceof Readable ? body : Readable.from(body)
    },
    write: (key, data) => upload(s3, at(key), data),
    remove: async (key) => void (await s3.deleteObject(at(key)).catch(missingKeyAsNothing)),
    list: async () => (await listKeys(s3, Bucket, prefix)).map((key) => key.slice(prefix.length)),
  }
}

/** Not every 404: a missing bucket must not look like an empty one. */
function missingKeyAsNothing(error: unknown): undefined {
  if (!(error instanceof Error && error.name === 'NoSuchKey')) throw error
}

async function listKeys(s3: S3Api, Bucket: string, Prefix: string): Promise<string[]> {
  const keys: string[] = []
  const tokens = new Set<string | undefined>()
  for (let token: string | undefined; !tokens.has(token); ) {
    tokens.add(token)
    const page = await s3.listObjectsV2({ Bucket, Prefix, ContinuationToken: token })
    for (const { Key = '' } of page.Contents ?? []) keys.push(Key)
    if (page.IsTruncated !== true) return keys
    token = page.NextContinuationToken
  }
  const reason = 'the listing is truncated and has no new continuation token'
  throw new EigenxError('STORE_UNAVAILABLE', `the bucket cannot be listed: ${reason}`, { reason })
}

/** Parts are buffered: S3 needs their length in advance, and the client can then retry them. */
async function upload(s3: S3Api, object: S3Object, data: Readable): Promise<void> {
  let started: S3Upload | undefined
  const Parts: S3Part[] = []
  try {
    for await (const Body of splitIntoParts(data)) {
      if (started === undefined && Body.length < PART_BYTES)
        return void (await s3.putObject({ ...object, Body }))
      if (Parts.length === MAX_PARTS) throw inputTooLarge('store', 'data', MAX_PARTS * PART_BYTES)
      started ??= { ...object, UploadId: (await s3.createMultipartUpload(object)).UploadId }
      const PartNumber = Parts.length + 1
      const { ETag } = await s3.uploadPart({ ...started, PartNumber, Body })
      Parts.push({ PartNumber, ETag })
    }
    if (started) await s3.completeMultipartUpload({ ...started, MultipartUpload: { Parts } })
  } catch (error) {
    if (started) await s3.abortMultipartUpload(started).catch(() => undefined)
    throw error
  }
}

/** A short part comes only after `data` has ended without error. */
async function* splitIntoParts(data: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of data) {
    chunks.push(chunk)
    for (size += chunk.length; size >= PART_BYTES; size -= PART_BYTES) {
      const joined = Buffer.concat(chunks)
      chunks = [joined.subarray(PART_BYTES)]
      yield joined.subarray(0, PART_BYTES)
    }
  }
  if (size > 0) yield Buffer.concat(chunks)
}
