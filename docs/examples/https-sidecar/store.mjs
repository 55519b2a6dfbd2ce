/**
 * Keeps the certificate in an S3-compatible bucket. The entries are authenticated and hold no secret,
 * so the bucket need not be trusted. For another store, replace this file.
 */
import { S3 } from '@aws-sdk/client-s3'

export async function openStore(eigenx) {
  const Bucket = eigenx.env('S3_BUCKET')
  if (!Bucket)
    throw new Error("S3_BUCKET is missing: without a store, restarts exhaust the CA's quota")
  const s3 = new S3({
    endpoint: eigenx.env('S3_ENDPOINT'),
    region: eigenx.env('S3_REGION') ?? 'us-east-1',
    forcePathStyle: true,
    requestChecksumCalculation: 'WHEN_REQUIRED',
    credentials: {
      accessKeyId: await eigenx.getSecret('S3_ACCESS_KEY_ID'),
      secretAccessKey: await eigenx.getSecret('S3_SECRET_ACCESS_KEY'),
    },
  })
  // Some servers cannot hold both of the objects `a` and `a/b`.
  const locate = (name) => ({ Bucket, Key: name.replaceAll('/', '_') })
  return {
    async get(name) {
      try {
        return await (await s3.getObject(locate(name))).Body.transformToString()
      } catch (error) {
        if (error.name !== 'NoSuchKey') throw error
      }
    },
    set: (name, Body) => s3.putObject({ ...locate(name), Body }),
  }
}
