import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { markPrompt } from '../../../toolkit/sim/shell-prompt.ts'

test('bash shows the mark once, before the prompt that the user sets', () => {
  const { stderr } = spawnSync('bash', ['--norc', '--noediting', '-i'], {
    env: { PATH: '/usr/bin:/bin', HISTFILE: '/dev/null', ...markPrompt(['/bin/bash']) },
    input: 'PS1="mine> "\ntrue\n',
    encoding: 'utf8',
  })
  expect(stderr).toContain('(sim) mine> (sim) mine> ')
})

test('other commands get no such variable', () => {
  expect([markPrompt(['bash', 'test.sh']), markPrompt(['npm'])]).toEqual([{}, {}])
})
