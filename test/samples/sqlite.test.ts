/** The SQLite sample with two writers. servers.long.test.ts runs it with SQLite and a real S3 server. */
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { compileFunction } from 'node:vm'
import { expect, test } from 'vitest'
import { openStorage } from '../../sdk/storage.ts'
import { readPage, samplesIn } from './kit.ts'

const eigenx = { getStorageKey: async () => new Uint8Array(32).fill(7) }
const sample = samplesIn(readPage('docs/how-to/store-data.md')).find((one) =>
  one.includes('new Database'),
)
const opening = sample?.replace(/^import .*/gm, '').split('db.exec(')[0]

/** Its whole content is one text. */
function Database(this: { text: string }, source: Buffer | string) {
  this.text = source === ':memory:' ? '' : String(source)
  Object.assign(this, { pragma: () => {}, serialize: () => Buffer.from(this.text) })
}

async function startPod(s3: object) {
  const contextExtensions = [{ eigenx, s3, openStorage, buffer, Database }]
  const code = `return (async () => { ${opening}; return { db, save } })()`
  const { db, save } = await compileFunction(code, [], { contextExtensions })()
  const write = (text: string) => {
    db.text += text
    return save()
  }
  return { loaded: db.text, write }
}

function createBucket() {
  const objects = new Map<string, { ETag: string; Body: Buffer }>()
  const refusal = (name: string) => Object.assign(new Error(name), { name })
  let uploads = 0
  return {
    async getObject({ Key }: { Key: string }) {
      const found = objects.get(Key)
      if (found === undefined) throw refusal('NoSuchKey')
      return { ETag: found.ETag, Body: Readable.from([found.Body]) }
    },
    async putObject(put: { Key: string; Body: Buffer; IfMatch?: string; IfNoneMatch?: string }) {
      const current = objects.get(put.Key)?.ETag
      if (put.IfNoneMatch ? current : (put.IfMatch ?? current) !== current)
        throw refusal('PreconditionFailed')
      const ETag = `"${++uploads}"`
      objects.set(put.Key, { ETag, Body: put.Body })
      return { ETag }
    },
  }
}

test.each(['', 'old '])('of two pods that loaded %j, only the first writer saves', async (old) => {
  const s3 = createBucket()
  if (old) await (await startPod(s3)).write(old)
  const [first, second] = [await startPod(s3), await startPod(s3)]
  await Promise.all([first.write('a'), first.write('b')])
  for (const text of 'xy') await expect(second.write(text)).rejects.toThrow('PreconditionFailed')
  expect((await startPod(s3)).loaded).toBe(`${old}ab`)
})

test('a snapshot that was written with set is taken over', async () => {
  const s3 = createBucket()
  const storage = await openStorage(eigenx, { name: 'db' })
  await storage.bucket(Object(s3), { bucket: 'my-app' }).set('app.db', 'old ')
  await (await startPod(s3)).write('new')
  expect((await startPod(s3)).loaded).toBe('old new')
})
