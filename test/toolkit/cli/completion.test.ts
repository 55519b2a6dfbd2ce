import { execFileSync } from 'node:child_process'
import { beforeAll, expect, it } from 'vitest'
import { runCli } from '../../kit/cli.ts'

let script = ''
beforeAll(async () => {
  script = (await runCli(['completion', 'bash'])).out.join('\n')
})

it.each([
  ['rel', 'release'],
  ['release pre', 'prepare'],
  ['release prepare pod.yaml --allow-i', '--allow-image-swap'],
  ['sim --tee ', 'snp tdx azure azure-tdx aws gcp'],
  ['sim --state . rest', 'restart-pod'],
  ['completion z', 'zsh'],
  // bash then offers files.
  ['release prepare ', ''],
  ['sim --pod ', ''],
])('bash completes "%s" to "%s"', (typed, expected) => {
  const words = ['eigenx-tee', ...typed.split(' ')]
  const call = `COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _eigenx_tee; printf %s "\${COMPREPLY[*]}"`
  expect(String(execFileSync('bash', ['--norc', '-c', `${script}\n${call}`, '-', ...words]))).toBe(
    expected,
  )
})
