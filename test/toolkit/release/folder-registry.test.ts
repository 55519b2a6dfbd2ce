import { expect, test } from 'vitest'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { checkout, readerOf } from './kit.ts'

test('a folder is refused if release.json names another repository than its pod', async () => {
  const { files, prepare } = checkout()
  await prepare()
  const path = 'release/release.json'
  const read = (registry: string) => {
    const json = JSON.stringify({ ...JSON.parse(String(files[path])), registry })
    return readReleaseFolder(readerOf({ ...files, [path]: json }), 'release')
  }
  for (const registry of ['registry.example.com/app', ''])
    expect((await read(registry)).content.registry).toBe(registry)
  await expect(read('mirror.example.com/app').then(() => 'read')).rejects.toThrow(
    'no pod of it would get a key',
  )
})
