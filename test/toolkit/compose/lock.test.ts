import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { readFileBounded } from '../../../sdk/node/files.ts'
import { type Lock, MAX_LOCK_BYTES, parseLock } from '../../../toolkit/compose/lock.ts'
import { readAppLock, writeComposeLock } from '../../../toolkit/release/folder/compose-lock.ts'
import { converted, ioOf, LOCK } from './follow-kit.ts'

it('an oversized lock file is refused before it is parsed', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'lock-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, LOCK), '')
  truncateSync(join(folder, LOCK), MAX_LOCK_BYTES + 1)
  const io = { ...ioOf({}), readFile: readFileBounded }
  await expect(readAppLock(io, join(folder, 'eigenx.toml'))).rejects.toThrow(
    `${LOCK}: too large for a lock file, which has at most ${MAX_LOCK_BYTES} bytes`,
  )
})

it('a lock file that would be too large to read is not written', async () => {
  const app = await converted({ 'compose.yaml': 'services: { a: { image: a } }', '.env': '' })
  const before = app.text(LOCK)
  const lock = { ...(parseLock(before) as Lock), notes: ['é'.repeat(MAX_LOCK_BYTES / 2)] }
  await expect(writeComposeLock(ioOf(app.files), '.', lock)).rejects.toThrow('would exceed')
  expect(app.text(LOCK)).toBe(before)
})
