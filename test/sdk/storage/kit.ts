/** Storage keys of a pod that lists these key generations. */
import { createHash } from 'node:crypto'
import { text } from 'node:stream/consumers'
import { type EncryptedFolder, type EncryptedStorage, openStorage } from '../../../sdk/storage.ts'

export function podWith(...generations: [number, ...number[]]) {
  const clientOf = (generation: number) => ({
    getStorageKey: async (name = '') =>
      new Uint8Array(createHash('sha256').update(`${generation}/${name}`).digest()),
    getGenerations: async () => generations,
    generation: clientOf,
  })
  return clientOf(generations[0])
}

export const storageWith = (...generations: [number, ...number[]]): Promise<EncryptedStorage> =>
  openStorage(podWith(...generations), { name: 'reports' })

export async function readText(files: EncryptedFolder, name: string): Promise<string | undefined> {
  const stream = await files.get(name)
  return stream && (await text(stream))
}
