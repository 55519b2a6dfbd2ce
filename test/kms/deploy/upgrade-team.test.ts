import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'

const SCRIPT = join(import.meta.dirname, '../../../kms/deploy/upgrade-team.sh')
/** Until Helm runs, kms-2 is down, and no pod can parse the mounted configuration. */
const FILES = {
  kubectl: `case "$*" in
    get*) echo kms-1 kms-2 ;;
    'exec kms-2-0'* | exec*--config*) [ -e upgraded ] ;;
  esac`,
  helm: ': > upgraded',
  'eigenx-tee': '',
  'network.toml': '',
}

test('after a failed upgrade, a serving operator is restarted only when the set can spare it', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'upgrade-team-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  for (const [name, text] of Object.entries(FILES))
    writeFileSync(join(cwd, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 })
  const env = { PATH: `${cwd}:/usr/bin:/bin`, TIMEOUT: '0' }
  const output = execFileSync('sh', [SCRIPT, 'kms'], { cwd, env, encoding: 'utf8' })
  expect(output.trim().split('\n')).toEqual([
    'kms-2 is upgraded, and serves',
    'Waiting until the set can spare kms-1',
    'kms-1 is upgraded, and serves',
  ])
})
