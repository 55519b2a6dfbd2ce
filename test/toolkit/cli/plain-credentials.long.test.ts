/** What `deploy`, `publish` and `rollback` send to a real EVM node when a release holds a credential. */
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import type { Io } from '../../../toolkit/io.ts'
import { type Devnet, deployDevnet, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { deployOwnContracts } from '../../../toolkit/sim/contracts/own.ts'
import { type Anvil, startAnvil } from '../../kit/anvil.ts'
import { deployFiles, imageOf } from '../release/deploy-kit.ts'
import { APP, type Checkout, checkout, configOf, podOf, WORDS } from '../release/kit.ts'

const OWN = devKey(1).slice(2)
const OTHER = devKey(2).slice(2)
const STRICT = 'strict = "0.7"\n'
const GUARDED = '[prepare]\nguarded_start = true\n'
const ALLOWED = { allowPlainCredentials: true, allowUnverifiable: true }

let anvil: Anvil
let devnet: Devnet
beforeAll(async () => {
  anvil = await startAnvil()
  devnet = await deployOwnContracts(await deployDevnet({ rpcUrl: anvil.url }), [])
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1))
  vi.stubEnv('EIGENX_RPC_URLS', anvil.url)
})
afterAll(async () => {
  vi.unstubAllEnvs()
  await anvil.stop()
})

let apps = 0
async function newApp(pod: string, settings = ''): Promise<Checkout> {
  const draft = checkout({ 'eigenx.toml': configOf(APP, devnet) })
  const label = (await draft.run(`release app-id --name keys-${apps++}`)).text
  return checkout({
    'eigenx.toml': configOf(APP, devnet).replace(/.*/, label),
    'eigenx.release.toml': settings,
    'pod.yaml': pod,
    'image.json': '{"config":{"Cmd":["/app"]}}',
  })
}

const withArgument = (word: string): string => podOf(0).replace('[/app]', `[/app, "${word}"]`)
const withFile = (
  text: string,
): string => `${podOf(0)}      volumeMounts: [{ name: own, mountPath: /own }]
  volumes: [{ name: own, configMap: { name: own } }]
---
kind: ConfigMap
metadata: { name: own }
data: { a.toml: '${text}' }
`
const imageWith = (variable: string): Partial<Io> => ({
  readImage: async ({ digest = '' }) => ({ digest, config: { env: [variable] } }),
})

const prepare = (app: Checkout) => app.prepare(`--image-config ${imageOf(0)}=image.json`)

/** Somebody without the key prepares, so that `publish` has to find that key by itself. */
async function publish(app: Checkout, flags = '') {
  vi.stubEnv('ECLOUD_PRIVATE_KEY', '')
  const { code } = await prepare(app).finally(() => vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1)))
  expect(code).toBe(0)
  return app.run(`release publish --no-probe --timeout 0 --allow-unverifiable ${flags}`)
}

it.each([
  ['the command app', withArgument(`--private-key=0x${OWN}`), ''],
  ['the command app', withArgument(WORDS[0]), ''],
  ['the variable app.env.A', podOf(0, `{ name: A, value: "${btoa(OWN)}" }`), ''],
  ['the file app:/own/a.toml', withFile(`a = "${OWN.toUpperCase()}"`), GUARDED],
  ['the public variable A', podOf(0), `[public_env]\nA = "${OWN}"\n`],
])('no flag permits the signer’s key in %s', async (place, pod, settings) => {
  const app = await newApp(pod, settings)
  await expect(deployFiles(app.files, ALLOWED)).rejects.toThrow(`${place} holds the key`)
  expect((await prepare(app)).said).toContain(`${place} holds the key`)
  for (const flags of ['', '--disclose --allow-plain-credentials', '--dry-run']) {
    const { code, said, text } = await publish(app, flags)
    expect([code, said]).toEqual([2, expect.stringContaining(`${place} holds the key`)])
    expect(`${said}${text}`.toLowerCase()).not.toContain(OWN)
  }
})

it('refuses the signer’s key in an image’s settings, and in a comment of eigenx.toml', async () => {
  const app = await newApp(podOf(0))
  await expect(deployFiles(app.files, ALLOWED, imageWith(`A=${OWN}`))).rejects.toThrow('app.env.A')
  app.files['eigenx.toml'] += `# ${OWN}\n`
  await expect(deployFiles(app.files, ALLOWED)).rejects.toThrow('the file eigenx.toml')
})

it.each([
  ['an argument', withArgument(`--private-key=0x${OTHER}`), ''],
  ['a pinned file', withFile(`private_key = "${OTHER}"`), GUARDED],
  ['public_env', podOf(0), `[public_env]\nSIGNER_KEY = "${OTHER}"\n`],
])('another key in %s needs the flag with strict = "0.7", and else warns', async (_, pod, rest) => {
  const flags = { disclose: true, allowUnverifiable: true }
  const app = await newApp(pod, STRICT + rest)
  const refused = await deployFiles(app.files, flags)
  expect(refused.flags).toEqual(['--allow-plain-credentials'])
  expect(JSON.stringify(refused.publication?.changes)).not.toContain(OTHER)
  app.files['eigenx.release.toml'] = `strict = true\n${rest}`
  const warned = await deployFiles(app.files, { ...flags, dryRun: true })
  expect([warned.status, warned.said]).toEqual(['planned', expect.stringContaining('"0.7"')])
})

it('deploy needs the flag for a password without strict, but not for a token’s symbol', async () => {
  const flagsFor = async (entry: string) => {
    const options = { disclose: true, allowUnverifiable: true, dryRun: true }
    return (await deployFiles((await newApp(podOf(0, entry))).files, options)).flags
  }
  expect(await flagsFor('{ name: DB_PASSWORD, value: horse }')).toEqual([
    '--allow-plain-credentials',
  ])
  expect(await flagsFor('{ name: QUOTE_TOKEN, value: USDC }')).toEqual([])
})

it('publish refuses a sealed owner’s key with strict = "0.7", and else warns', async () => {
  const app = await newApp(podOf(0), STRICT)
  await app.run('secrets set A', OWN)
  const advice = expect.stringContaining('secrets rm A')
  expect(await publish(app, '--dry-run')).toMatchObject({ code: 2, said: advice })
  app.files['eigenx.release.toml'] = 'strict = true'
  expect(await publish(app, '--dry-run')).toMatchObject({ code: 0, said: advice })
})

it('rollback refuses a release that holds its signer’s key', async () => {
  const app = await newApp(withArgument(OTHER), 'disclose = true')
  await publish(app)
  app.files['pod.yaml'] = podOf(0)
  await publish(app)
  expect((await app.run('release rollback --dry-run --allow-unverifiable')).code).toBe(0)
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(2))
  const { said } = await app.run('release rollback --dry-run --allow-unverifiable')
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1))
  expect(said).toContain('the command app holds the key')
})

it('deploy refuses an old .env, and --allow-stale does not change that', async () => {
  const app = await newApp(podOf(0))
  app.files['.env'] = 'TOKEN=leaked-value\n'
  await app.run('secrets import .env')
  await app.run('secrets set TOKEN', 'new-value')
  const { status, reasons } = await deployFiles(app.files, { envFile: '.env', allowStale: true })
  expect([status, reasons]).toEqual(['refused', [expect.stringContaining('old value of TOKEN')]])
})
