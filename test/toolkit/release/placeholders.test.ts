import { expect, test } from 'vitest'
import { checkCommandPlaceholders } from '../../../toolkit/release/folder/placeholders.ts'
import { checkout, podOf } from './kit.ts'

test.each([
  [['redis', `--pass=\${SET}`], 'public text'],
  [['redis', `\${UNSET:-x}`], 'public text'],
  [['sh', 'start.sh', '$SET'], 'public text'],
  [['sh', '-c', 'exec redis "$0"', '$SET'], 'public text'],
  [['tini', '--', '/bin/bash', '-ec', `redis \${UNSET}`], 'no such variable'],
  [['sh', '-c', 'UNSET=$UNSET redis'], 'no such variable'],
  [['sh', '-c', `A=1; for B in 1; do echo $A $B $SET $OPEN $HOME \${UNSET:-x}; done`], undefined],
  [['app', '$(SET)', '^a$', '$2b$10$x', '$OF_IMAGE'], undefined],
])('the command %j gets the warning %s', (args, text) => {
  const container = { name: 'app', args, exec: [], env: ['SET='], open_env: ['OPEN'] }
  const messages = checkCommandPlaceholders(container, ['$OF_IMAGE']).map(({ message }) => message)
  expect(messages).toEqual(text ? [expect.stringContaining(text)] : [])
})

test('prepare warns of a placeholder in an argument', async () => {
  const pod = `${podOf(0)}      args: [--requirepass, '\${PASSWORD}']\n`
  const { text } = await checkout({ 'pod.yaml': pod }).prepare('--guarded-start')
  expect(text).toMatch(/^warn +VARIABLE_PLACEHOLDER.*\n.*PASSWORD/m)
})
