import { expect, test } from 'vitest'
import { checkout, podOf } from './kit.ts'

test('too many sealed variables are named as the cause of a large eigenx.toml', async () => {
  const names = Array.from({ length: 250 }, (_, index) => `V${index}`.padEnd(128, '_'))
  const pod = podOf(0, names.map((name) => `{ name: ${name}, value: sealed.${name} }`).join())
  const { code, said } = await checkout({ 'pod.yaml': pod }).prepare('--guarded-start')
  expect(code).not.toBe(0)
  expect(said).toMatch(/sealed variables .* the limit is 65536 bytes.*env_file/s)
})
