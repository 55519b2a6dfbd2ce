/** `.env` files as people have them, in an app of `init --image`. */
import { entropyToMnemonic } from 'bip39'
import { expect, onTestFinished, test, vi } from 'vitest'
import { toHex } from '../../../sdk/bytes.ts'
import { evmAccount } from '../../../sdk/crypto/wallets.ts'
import { formatOwnerLine } from '../../../toolkit/release/env/owners.ts'
import { formatDeployment, listSealedNames } from '../../../toolkit/release/prepare/deployment.ts'
import { devAddress, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { checkout } from '../release/kit.ts'

function newApp(manifest = formatDeployment('app', [])) {
  const project = checkout({
    'pod.yaml': manifest,
    'eigenx.release.toml': `${formatOwnerLine(devAddress(1))}[prepare]\nguarded_start = true\n`,
  })
  return {
    ...project,
    load: (text: string, flags = '') => project.run(`secrets import - ${flags}`, text),
    variables: () => [...listSealedNames(String(project.files['pod.yaml']))],
  }
}

test('import skips the owner’s key under any name, and seals other keys', async () => {
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(3))
  onTestFinished(() => void vi.unstubAllEnvs())
  const app = newApp()
  const skipped = {
    OF_INIT: devKey(1).slice(2).toUpperCase(),
    ECLOUD_PRIVATE_KEY: devKey(2),
    IN_A_LIST: `["${devKey(2)}"]`,
    ENCODED: Buffer.from(devKey(1).slice(2), 'hex').toString('base64'),
    OF_THE_SHELL: devKey(3),
    EIGENX_SECRETS_KEY: 'x',
    EIGENX_KEYSTORE_PASSWORD: 'x',
  }
  const lines = Object.entries({ ...skipped, HOT_KEY: devKey(4) }).map((pair) => pair.join('='))
  const { said } = await app.load(lines.join('\n'))
  expect([app.secrets(), app.variables()]).toEqual([{ HOT_KEY: devKey(4) }, ['HOT_KEY']])
  expect(said.match(/(?<=^Skipped: )\w+/gm)).toEqual(Object.keys(skipped))
  expect(said).not.toMatch(/[0-9a-f]{64}/i)
  expect((await app.run('secrets set OF_INIT', devKey(1))).said).toContain('warning: OF_INIT')
  expect((await app.load(lines[0] ?? '')).said).toContain('secrets rm OF_INIT')
  expect(app.variables()).toEqual(['HOT_KEY'])
})

test.each([devKey(1), `K${devKey(1).slice(2)}`, `KEY=${devKey(1)}`])(
  'the owner’s key cannot become a secret’s name: %#',
  async (name) => {
    const app = newApp()
    const before = Object.keys(app.files)
    const { said } = await app.run(`secrets set ${name}`, 'value')
    expect(said).toContain('the name holds the key')
    expect(said).not.toMatch(/[0-9a-f]{64}/i)
    expect(Object.keys(app.files)).toEqual(before)
  },
)

test('import names a runtime setting, and seals it only if the manifest asks for that', async () => {
  const app = newApp(formatDeployment('app', ['JAVA_OPTS']))
  const { said } = await app.load('PYTHONUNBUFFERED=1\nHTTPS_PROXY=x\nJAVA_OPTS=y\nURL_PUBLIC=z')
  expect(app.secrets()).toEqual({ JAVA_OPTS: 'y', URL_PUBLIC: 'z' })
  expect(app.variables()).toEqual(['JAVA_OPTS', 'URL_PUBLIC'])
  expect(said).toMatch(/sealing JAVA_OPTS.*Skipped PYTHONUNBUFFERED, HTTPS_PROXY.*Dockerfile/s)
  expect(said).toContain('unlike in EigenCompute: URL_PUBLIC')
})

test('import does not advise making a proxy’s password public', async () => {
  const { said } = await newApp().load('HTTPS_PROXY=socks5://me:horse-battery@localhost')
  expect(said).toContain('HTTPS_PROXY looks like a credential')
  expect(said).not.toContain('horse-battery')
})

test('import takes empty values and names deleted lines, but erases nothing unasked', async () => {
  const app = newApp()
  await app.load('A=\nB=1')
  const again = await app.load('A=')
  expect([again.files.size, again.said]).toEqual([0, expect.stringContaining('sealed values: B.')])
  expect(again.said).not.toContain('secrets rm')
  expect([(await app.load('A=\nB=')).code, app.secrets()]).toEqual([2, { A: '', B: '1' }])
  await app.load('B=', '--allow-empty')
  expect(app.secrets()).toEqual({ A: '', B: '' })
})

test('set and rm edit only a manifest that says so', async () => {
  const app = newApp()
  for (const rest of ['A', 'B --app-only', 'NODE_OPTIONS'])
    await app.run(`secrets set ${rest}`, '1')
  expect(app.variables()).toEqual(['A'])
  await app.run('secrets rm A')
  expect(app.files['pod.yaml']).toBe(formatDeployment('app', []))

  app.files['pod.yaml'] = formatDeployment('app', ['B']).replace(/.*secrets set.*\n/, '')
  await app.run('secrets set C', '1')
  expect((await app.run('secrets rm B')).said).toContain('still names sealed.B')
  expect(app.variables()).toEqual(['B'])
})

test('import skips the owner’s seed phrase, and the container keeps its own wallet', async () => {
  const [own = '', other] = [1, 2].map((index) => entropyToMnemonic(devKey(index).slice(2, 34)))
  const app = newApp()
  const { said } = await app.load(`EIGENX_PRIVATE_KEY=${toHex(evmAccount(own, 2).privateKey)}
SEED_PHRASE="${own}"
LISTED=${own.toUpperCase().replaceAll(' ', ', ')}
MNEMONIC=${own}
HOT_SEED=${other}`)
  expect([app.secrets(), app.variables()]).toEqual([{ HOT_SEED: other }, ['MNEMONIC', 'HOT_SEED']])
  expect(said).toContain('Skipped: SEED_PHRASE')
})

test.each([
  ['', 'the value in pod.yaml counts'],
  ['# ', 'Dockerfile'],
])('a setting counts in the manifest unless it is a comment (%j)', async (mark, advice) => {
  const line = `            ${mark}- { name: NODE_OPTIONS, value: x }\n`
  const app = newApp(formatDeployment('app', []) + line)
  expect((await app.load('NODE_OPTIONS=y')).said).toContain(advice)
})

test('import refuses an odd name without a value only while the name is new', async () => {
  const app = newApp()
  expect((await app.load('aB3xY9kQ2mZw=')).said).toContain('would become a public name')
  await app.load('aB3xY9kQ2mZw=""')
  expect(await app.load('aB3xY9kQ2mZw=')).toMatchObject({ code: 0 })
  expect(app.secrets()).toEqual({ aB3xY9kQ2mZw: '' })
})
