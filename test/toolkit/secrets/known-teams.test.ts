import { expect, test } from 'vitest'
import { readKnownTeam } from '../../../toolkit/secrets/known-teams.ts'
import { readerOf } from '../release/kit.ts'

test('an unusable home folder means no known team, but a failing disk is an error', async () => {
  const key = { identities: [], recipients: ['age1'], recipient: 'age1', own: undefined }
  const read = (code: string) => {
    const readFile = () => Promise.reject(Object.assign(new Error(), { code }))
    return readKnownTeam({ ...readerOf({}), readFile }, key, { scope: 'app', folder: 'release' })
  }
  expect([await read('EACCES'), await read('ENOTDIR')]).toEqual([undefined, undefined])
  await expect(read('EIO')).rejects.toThrow('i/o error')
})
