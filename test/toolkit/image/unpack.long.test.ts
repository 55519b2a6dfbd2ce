import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { unpackIfArchive } from '../../../toolkit/image/podvm/unpack.ts'
import { runsWith } from '../../kit/system-programs.ts'

function unpack(archive: string, ...names: string[]) {
  const cwd = mkdtempSync(join(tmpdir(), 'eigenx-unpack-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  mkdirSync(join(cwd, 'bin'))
  for (const name of names) writeFileSync(join(cwd, 'bin', name), name)
  execFileSync('tar', ['-caf', archive, 'bin'], { cwd })
  return unpackIfArchive(join(cwd, archive), join(cwd, 'out'))
}

test.runIf(runsWith('xz'))('an archive is unpacked only if it has exactly one file', async () => {
  for (const archive of ['a.tar.xz', 'a.tar.gz', 'a.tgz', 'a.tar'])
    expect(readFileSync(await unpack(archive, 'agent'), 'utf8')).toBe('agent')
  await expect(unpack('a.tar.xz', 'agent', 'LICENSE')).rejects.toThrow('has 2 files')
  await expect(unpack('a.tar.xz')).rejects.toThrow('has 0 files')
})
