/** `test/e2e/week.long.test.ts` runs such steps on a simulator. */
import { expect, it } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import {
  adviseLostKey,
  adviseOtherSimulator,
  adviseTakenId,
} from '../../../toolkit/cli/recovery-steps.ts'
import { converted, ioOf } from '../compose/follow-kit.ts'
import { APP, checkout, committed, configOf, readerOf, WORDS } from '../release/kit.ts'

const config = parseEigenxToml(configOf(APP))
const stepsOf = (message: string) => message.match(/(?<=^ {2}).*/gm)

const app = checkout({ 'prod.env': 'IN_FILE=a-first-value' })
await app.run('secrets import prod.env')
await app.run('secrets set BY_HAND --app-only', 'a-second-value')
await app.run('secrets set MNEMONIC', WORDS[0])

it('the steps after a lost key seal what the file lacks, and warn of an imported wallet', async () => {
  const clone = checkout(committed(app))
  expect((await clone.run('secrets set A', 'b')).said).toContain('#if-every-key-is-lost')
  const advice = await adviseLostKey(readerOf(clone.files), { envFile: 'prod.env' })
  expect(advice).toMatch(/^Only if nobody has a key.*IMPORTED/)
  expect(advice).toMatch(/Pull first.*leaked secret/)
  expect(stepsOf(advice)?.slice(2)).toEqual([
    'eigenx-tee secrets set BY_HAND --app-only',
    'eigenx-tee secrets set MNEMONIC',
    'eigenx-tee deploy --env-file prod.env --allow-stale',
  ])
})

it('the steps for a taken id keep the signer, and repeat no approval or provider’s URL', async () => {
  const flags = { keyFile: 'my key', changeWallet: true, rpcUrl: ['http://127.0.0.1/api-key'] }
  const advice = await adviseTakenId(readerOf(app.files), config, flags, undefined)
  expect(stepsOf(advice)).toEqual([
    'rm eigenx.toml',
    expect.stringMatching(/^eigenx-tee init --name [a-z\d-]+ .*--key-file 'my key' --rpc-url URL$/),
    'eigenx-tee secrets reseal',
    "eigenx-tee deploy --key-file 'my key' --rpc-url URL",
  ])
  expect(advice).toContain('also gets the imported mnemonic')
})

it('the steps for a clone overwrite no foreign network file, and request no mnemonic', async () => {
  const io = readerOf({ ...committed(app), 'network.toml': '' })
  const advice = await adviseOtherSimulator(io, config, {}, '.eigenx-sim')
  expect(advice).toMatch(/NEW derived wallet.*init --network \.eigenx-sim.*set IN_FILE/s)
  expect(advice).not.toMatch(/cp |reseal|MNEMONIC/)
})

it('the steps name each private file that a clone lacks, and keep a file that was set aside', async () => {
  const { files } = await converted({
    'compose.yaml': `services:
  app: { image: a, env_file: app.env, secrets: [token] }
secrets:
  token: { file: ./token.txt }
`,
    '.env': '',
    'app.env': 'API_KEY=example-api-key',
    'token.txt': 'example-token',
  })
  expect(await adviseLostKey(ioOf(files), {})).not.toContain('First write')
  const { 'app.env': _, 'token.txt': __, ...clone } = files
  const advice = await adviseLostKey(ioOf({ ...clone, 'release/secrets.jwe.locked': '' }), {})
  expect(advice).toContain('First write app.env. The app had: API_KEY.')
  expect(advice).toContain('First write token.txt.')
  expect(stepsOf(advice)?.[0]).toBe('mv release/secrets.jwe release/secrets.jwe.locked2')
})

it('deploy does not send the app of a deleted simulator to a cluster', async () => {
  const { code, said } = await checkout({
    'eigenx.release.toml': '[prepare]\nruntime_class = "kata-qemu-coco-dev"\n',
    'new/developer-key.hex': '',
    'new/operator-1': '',
  }).run('deploy --state new')
  expect([code, stepsOf(said)]).toEqual([2, ['eigenx-tee sim --state new -- bash']])
})
