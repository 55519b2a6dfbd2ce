import { existsSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { createClient } from '../../../sdk/index.ts'
import { createTestHelper, type TestHelperOptions } from '../../../toolkit/sim/testing.ts'

async function start(options?: TestHelperOptions) {
  const helper = await createTestHelper(options)
  onTestFinished(helper.stop)
  return helper
}

test('a test helper has the same wallet in every run, and another for each app id', async () => {
  const addressOf = async (appId?: string) =>
    (await (await start({ appId })).client.getAddresses()).evm[0]?.address
  expect(await addressOf()).toMatchInlineSnapshot(`"0x527Dba69be5aA5C20Ec1eE5291d6717eB57D1D40"`)
  expect(await addressOf(`0x${'22'.repeat(20)}`)).not.toBe(await addressOf())
})

test('a test helper serves the given secrets and an imported wallet on its port', async () => {
  const MNEMONIC = `${'abandon '.repeat(11)}about`
  const { url } = await start({ secrets: { TOKEN: 'grüße\n', MNEMONIC }, port: 0 })
  const client = createClient({ endpoint: url ?? expect.unreachable() })
  expect(await client.getSecret('TOKEN')).toBe('grüße\n')
  expect(await client.getMnemonic()).toBe(MNEMONIC)
  await expect(client.getSecret('OTHER')).rejects.toMatchObject({ code: 'SECRET_NOT_FOUND' })
})

test('a test helper cannot attest, and reports the test-helper mark', async () => {
  const { client } = await start()
  await expect(client.attest('data')).rejects.toMatchObject({ code: 'NOT_IN_TEE' })
  expect(await client.info()).toMatchObject({ marks: ['test-helper'], origin: { operators: 0 } })
})

test('a test helper opens no port by default, and removes its socket', async () => {
  const { url, endpoint, stop } = await start()
  await stop()
  expect([url, existsSync(endpoint)]).toEqual([undefined, false])
})

test.each([{ appId: 'wallet' }, { secrets: { TOKEN: undefined } }])('%o is refused', (options) =>
  expect(start(options as TestHelperOptions)).rejects.toMatchObject({ code: 'CONFIG_INVALID' }),
)
