/** An app of 0.5.0 has no `# owner:` line, so `secrets import` seals its owner's key. */
import { entropyToMnemonic } from 'bip39'
import { expect, test } from 'vitest'
import { toHex } from '../../../sdk/bytes.ts'
import { evmAccount } from '../../../sdk/crypto/wallets.ts'
import { deploy, readAppConfig } from '../../../toolkit/release/deploy/deploy.ts'
import { withUnsavedFiles } from '../../../toolkit/release/folder/unsaved.ts'
import type { Target } from '../../../toolkit/release/rollout/target.ts'
import { devAddress, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { checkout, committed, type Files, readerOf } from './kit.ts'

const PHRASE = entropyToMnemonic(devKey(1).slice(2, 34))
const OWNER = evmAccount(PHRASE, 0)
const REACHED = ['reached the target']

async function deployAs(from: string, files: Files, flags = {}): Promise<readonly string[]> {
  const io = withUnsavedFiles({
    ...readerOf(files),
    err: () => {},
    now: () => new Date('2028-01-01'),
    readImage: async ({ digest = '' }) => ({ digest, config: {} }),
  })
  const target = { check: async () => REACHED } as Partial<Target> as Target
  return (await deploy(io, await readAppConfig(io), target, { from, ...flags } as never)).reasons
}

test.each([
  ['PRIVATE_KEY', toHex(OWNER.privateKey)],
  ['MNEMONIC', PHRASE],
])('deploy refuses while %s seals the key of its account', async (name, value) => {
  const app = checkout({ '.env': `${name}=${value}\nHOT_KEY=${devKey(2)}` })
  await app.run('secrets import .env')
  expect(await deployAs(devAddress(3), app.files)).toEqual(REACHED)
  // A CI job without a secrets key can still deploy.
  expect(await deployAs(devAddress(3), committed(app))).toEqual(REACHED)
  for (const flags of [{ envFile: '.env' }, {}])
    await expect(deployAs(OWNER.address, app.files, flags)).rejects.toThrow(`secrets rm ${name}`)
  await app.run(`secrets rm ${name}`)
  expect(await deployAs(OWNER.address, app.files)).toEqual(REACHED)
})
