/** The bucket backend with the AWS client, against SeaweedFS. */
import { createHash, randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { S3, S3Client } from '@aws-sdk/client-s3'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { EncryptedFolder, S3Api } from '../../../sdk/storage.ts'
import { type Seaweed, startSeaweed } from '../../kit/seaweedfs.ts'
import { runsWith } from '../../kit/system-programs.ts'
import { readText, storageWith } from './kit.ts'

const MIB = 1024 * 1024
const storage = await storageWith(0)
const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

describe.runIf(runsWith('weed'))('a bucket', () => {
  let server: Seaweed
  beforeAll(async () => {
    server = await startSeaweed()
  }, 120_000)
  afterAll(() => server?.stop())

  const at = (prefix: string, s3: S3Api = server.s3): EncryptedFolder =>
    storage.bucket(s3, { bucket: server.bucket, prefix })
  const keysAt = async (Prefix: string): Promise<string[]> => {
    const { Contents = [] } = await server.s3.listObjectsV2({ Bucket: server.bucket, Prefix })
    return Contents.map(({ Key = '' }) => Key)
  }

  test('stores, lists and deletes values, and holds neither names nor content', async () => {
    const files = at('basic/')
    const names = ['', '../2026/käse.csv', 'n'.repeat(175)]
    for (const name of names) await files.set(name, `content of ${name}`)
    await server.s3.putObject({ Bucket: server.bucket, Key: 'basic/README', Body: 'foreign' })
    expect((await files.names()).toSorted()).toEqual(names)
    for (const name of names) expect(await readText(files, name)).toBe(`content of ${name}`)
    for (const Key of await keysAt('basic/')) {
      const { Body } = await server.s3.getObject({ Bucket: server.bucket, Key })
      expect(`${Key} ${await Body?.transformToString()}`).not.toMatch(/content|\.csv/)
    }
    expect(await at('other/').names()).toEqual([])
    for (const name of [...names, 'never written']) await files.delete(name)
    expect(await files.get('')).toBeUndefined()
    expect(await keysAt('basic/')).toEqual(['basic/README'])
  })

  test('lists every page', async () => {
    const s3: S3Api = Object.assign(Object.create(server.s3), {
      listObjectsV2: (input: { Bucket: string }) =>
        server.s3.listObjectsV2({ ...input, MaxKeys: 2 }),
    })
    const names = ['a', 'b', 'c', 'd', 'e']
    for (const name of names) await at('pages/').set(name, name)
    expect((await at('pages/', s3).names()).toSorted()).toEqual(names)
  })

  test('takes a stream of several parts, and keeps it when the next upload fails', async () => {
    const files = at('large/')
    const data = randomBytes(9 * MIB)
    await files.set('k', new Blob([data]).stream())
    const failing = async function* () {
      yield data
      throw new Error('disk failed')
    }
    await expect(files.set('k', failing())).rejects.toThrow('disk failed')
    const { Uploads = [] } = await server.s3.listMultipartUploads({ Bucket: server.bucket })
    expect(Uploads).toEqual([])
    expect(sha256(await buffer((await files.get('k')) as never))).toBe(sha256(data))
  })

  test('unread and destroyed values give their connection back', async () => {
    const s3 = new S3({ ...server.config, requestHandler: { httpAgent: { maxSockets: 1 } } })
    const files = at('sockets/', s3)
    await files.set('small', 'x')
    await files.set('large', randomBytes(MIB))
    await files.get('small')
    ;(await files.get('large'))?.destroy()
    expect(await readText(files, 'small')).toBe('x')
    s3.destroy()
  })

  test('refuses an object that was copied over another', async () => {
    const files = at('swapped/')
    await files.set('a', 'for a')
    const [source] = await keysAt('swapped/')
    await files.set('b', 'for b')
    const Key = (await keysAt('swapped/')).find((key) => key !== source)
    const CopySource = `${server.bucket}/${source}`
    await server.s3.copyObject({ Bucket: server.bucket, Key, CopySource })
    await expect(readText(files, 'b')).rejects.toMatchObject({ code: 'CIPHERTEXT_INVALID' })
  })

  test('a missing bucket or wrong credentials are errors, not an empty store', async () => {
    const missing = storage.bucket(server.s3, { bucket: 'no-such-bucket' })
    await expect(missing.get('k')).rejects.toMatchObject({ name: 'NoSuchBucket' })
    await expect(missing.names()).rejects.toMatchObject({ name: 'NoSuchBucket' })
    const credentials = { ...server.config.credentials, secretAccessKey: 'wrong' }
    const denied = at('', new S3({ ...server.config, credentials }))
    await expect(denied.get('k')).rejects.toMatchObject({ name: 'SignatureDoesNotMatch' })
  })

  test('a client without the methods is told which class to use', () => {
    expect(() => at('', new S3Client(server.config) as never)).toThrow(/class S3/)
  })

  test('moves to a new key generation', async () => {
    const options = { bucket: server.bucket, prefix: 'rotation/' }
    const both = (await storageWith(1, 0)).bucket(server.s3, options)
    await at('rotation/').set('k', 'value')
    await both.set('k', (await both.get('k')) ?? '')
    expect(await readText((await storageWith(1)).bucket(server.s3, options), 'k')).toBe('value')
    expect(await keysAt('rotation/')).toHaveLength(1)
  })
})
