import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'

const SCRIPT = join(import.meta.dirname, '../../../kms/deploy/upgrade-team.sh')

/** Until Helm runs, `kubectl exec` fails for `down`, and no pod can parse the mounted configuration. */
function upgrade(execError: string, getReady: string, down = 'kms-2-0') {
  const files = {
    kubectl: `case "$*" in
      'get statefulsets'*) echo kms-1 kms-2 ;;
      get*) ${getReady} ;;
      'exec ${down}'* | exec*--config*) [ -e upgraded ] || { echo '${execError}' >&2; exit 1; } ;;
    esac`,
    helm: ': > upgraded',
    'eigenx-tee': '',
    'network.toml': '',
  }
  const cwd = mkdtempSync(join(tmpdir(), 'upgrade-team-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(cwd, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 })
  const env = { PATH: `${cwd}:/usr/bin:/bin`, TIMEOUT: '0' }
  const result = spawnSync('sh', [SCRIPT, 'kms'], { cwd, env, encoding: 'utf8' })
  return { ...result, ranHelm: existsSync(join(cwd, 'upgraded')) }
}

test.each([
  ['does not serve', 'command terminated with exit code 1', 'echo 1'],
  ['does not run', 'error: container not found', 'true'],
])(
  'an operator that %s goes first, and the others when the set can spare them',
  (_, error, ready) => {
    const { status, stdout } = upgrade(error, ready)
    expect(status).toBe(0)
    expect(stdout.trim().split('\n')).toEqual([
      'kms-2 is upgraded, and serves',
      'Waiting until the set can spare kms-1',
      'kms-1 is upgraded, and serves',
    ])
  },
)

test.each(['echo 1', 'false'])(
  'nothing is restarted if kubectl cannot check an operator (%s)',
  (ready) => {
    const result = upgrade('Error from server (Forbidden)', ready)
    expect(result).toMatchObject({ status: 1, ranHelm: false })
    expect(result.stderr).toContain('Forbidden')
  },
)

test('an operator that has recovered before its turn is restarted only if the set can spare it', () => {
  const { stdout } = upgrade('command terminated with exit code 1', 'echo 1', 'kms-')
  expect(stdout).toContain('Waiting until the set can spare kms-2')
})

test('a check that was killed does not show that its operator is down', () => {
  const result = upgrade('command terminated with exit code 137', 'echo 1')
  expect(result).toMatchObject({ status: 1, ranHelm: false })
})
