/** Wrong files get an error that names the cause. */
import { expect, test } from 'vitest'
import { checkout } from './kit.ts'

test.each([
  ['secrets.jwe', 'x\n'],
  ['secrets.jwe', 'x\r'],
  ['encryptedEnv.hex', '00\r\n'],
])('%s with 2 MB of lines %j is refused', async (name, line) => {
  const { code, said } = await checkout({ [`release/${name}`]: Buffer.alloc(2e6, line) }).prepare()
  expect(code).not.toBe(0)
  expect(said).toContain(`${name} has over 262144 lines`)
})

test('a second [prepare] table is named as the cause', async () => {
  const { said } = await checkout({ 'eigenx.release.toml': '[prepare]\n\n[prepare]\n' }).prepare()
  expect(said).toContain('line 3: this table or key is defined twice')
})
