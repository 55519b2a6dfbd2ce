import { expect, it, vi } from 'vitest'
import { readBackups } from '../../../kms/commands/backup-input.ts'

const folder = vi.hoisted(() => ({ names: [] as string[] }))
vi.mock('node:fs/promises', () => ({
  stat: async (path: string) => ({ isDirectory: () => path === '.' }),
  readdir: async () => folder.names,
}))
// Each file's content is its path.
vi.mock('../../../sdk/node/files.ts', () => ({ readFileBounded: async (path: string) => path }))
vi.mock('../../../kms/custody/backup-file.ts', () => ({ decryptBackup: (path: string) => path }))
vi.mock('../../../kms/custody/restore.ts', () => ({ verifyBackup: (path: string) => [path] }))

const OPERATOR = `0x${'ab'.repeat(20)}` as const
const series = (domain: string, length: number): string[] =>
  Array.from({ length }, (_, i) => `${OPERATOR}-${domain}-${`${i}`.padStart(10, '0')}-01234567.age`)

function read(names: string[], files: string[] = []): ReturnType<typeof readBackups> {
  folder.names = names
  return readBackups(['.', ...files], { how: 'identities', identities: [] }, OPERATOR, [])
}

it('reads the newest backups of each key from a bucket that never expired a file', async () => {
  const [master, delegation] = [series('bbbbbbbb', 20_001), series('aaaaaaaa', 3)]
  expect(await read(['manual.age', ...master.toReversed(), ...delegation])).toEqual({
    saved: [...delegation, ...master.slice(-1_000), 'manual.age'],
    skipped: [expect.stringMatching(/^Skipped the 19001 oldest/)],
  })
})

it('reads an old backup that is named beside its folder', async () => {
  const names = series('bbbbbbbb', 20_001)
  expect((await read(names, names.slice(0, 1))).saved).toEqual([names[0], ...names.slice(-1_000)])
})

it('reads every file within the limit', async () => {
  const names = series('bbbbbbbb', 1_001)
  expect(await read(names)).toEqual({ saved: names, skipped: [] })
})

it('refuses too many files whose names have no epoch', async () => {
  const names = Array.from({ length: 20_001 }, (_, i) => `${i}.age`)
  await expect(read(names)).rejects.toThrow('at most 20000 files')
})
