import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { unpackIfArchive } from '../../../toolkit/image/podvm/unpack.ts'
import { runsWith } from '../../kit/system-programs.ts'

function unpack(...names: string[]) {
  const cwd = mkdtempSync(join(tmpdir(), 'eigenx-unpack-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  mkdirSync(join(cwd, 'bin'))
  for (const name of names) writeFileSync(join(cwd, 'bin', name), name)
  execFileSync('tar', ['-cJf', 'a.tar.xz', 'bin'], { cwd })
  return unpackIfArchive(join(cwd, 'a.tar.xz'), join(cwd, 'out'))
}

test.runIf(runsWith('xz'))('an archive is unpacked only if it has exactly one file', async () => {
  expect(readFileSync(await unpack('agent'), 'utf8')).toBe('agent')
  await expect(unpack('agent', 'LICENSE')).rejects.toThrow('has 2 files')
  await expect(unpack()).rejects.toThrow('has 0 files')
})
