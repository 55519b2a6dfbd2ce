/** Files and keys as users really have them, and values that they did not mean to seal. */
import { bech32 } from '@scure/base'
import { identityToRecipient } from 'age-encryption'
import { describe, expect, it } from 'vitest'
import { isMnemonic } from '../../../sdk/crypto/mnemonic.ts'
import { isKnownMnemonic, KNOWN_MNEMONICS } from '../../../toolkit/secrets/known-mnemonics.ts'
import { APP, capitals, checkout, configOf, podOf, WORDS } from './kit.ts'

const onMainnet = () => checkout({ 'eigenx.toml': configOf(APP).replace('31337', '1') })

describe('a publicly known mnemonic', () => {
  it('the publicly known mnemonics are valid and recognized, and a random one is not flagged', () => {
    expect(
      KNOWN_MNEMONICS.filter((words) => !isMnemonic(words) || !isKnownMnemonic(words)),
    ).toEqual([])
    expect(isKnownMnemonic(`${'abandon '.repeat(17)}agent`)).toBe(true)
    expect(
      isKnownMnemonic('ozone drill grab fiber curtain grace pudding thank cruise elder eight pink'),
    ).toBe(false)
  })

  it.each(['MNEMONIC', 'SEED_PHRASE'])(
    'a publicly known mnemonic is not imported as %s, except on a devnet',
    async (name) => {
      const file = `PORT=80\n${name}="${WORDS[0]}"\n`
      const [real, local] = [onMainnet(), checkout()]
      expect(await real.run('secrets import - --app-only', file)).toMatchObject({
        code: 2,
        said: expect.stringContaining('publicly known'),
      })
      expect(real.files['release/secrets.jwe']).toBeUndefined()
      expect((await local.run('secrets import - --app-only', file)).code).toBe(0)
    },
  )

  it('secrets set accepts a publicly known mnemonic with a warning, and prepare warns too', async () => {
    const app = onMainnet()
    expect((await app.run('secrets set MNEMONIC', WORDS[1])).said).toContain('publicly known')
    expect(app.secrets().MNEMONIC).toBe(WORDS[1])
    expect((await app.prepare()).text).toContain('MNEMONIC_PUBLIC')
  })
})

it.each([
  ['SOPS', 'TOKEN=ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]\nsops_version=3.9\n'],
  ['dotenvx', `DOTENV_PUBLIC_KEY="02ab"\nTOKEN="encrypted:${'B'.repeat(120)}"\n`],
  ['dotenv-vault', 'DOTENV_VAULT_PRODUCTION="AAAA"\n'],
  ['Ansible Vault', '$ANSIBLE_VAULT;1.1;AES256\n6162\n'],
  ['age', '-----BEGIN AGE ENCRYPTED FILE-----\nAAAA\n'],
])('a .env that is still encrypted with %s replaces no secret', async (tool, file) => {
  const app = checkout()
  await app.run('secrets set TOKEN --app-only', 'good')
  const { code, said } = await app.run('secrets import - --app-only', file)
  expect([code, said]).toEqual([2, expect.stringContaining(`still encrypted with ${tool}`)])
  expect(app.secrets()).toEqual({ TOKEN: 'good' })
})

it.each<[string, string | Uint8Array, RegExp]>([
  ['a keychain', '{"auths":{"r":{}},"credsStore":"desktop"}', /credential helper/],
  ['no login', '{"credsStore":"desktop"}', /not JSON with logins/],
  ['a token alone', 'ghp_abc', /not JSON with logins/],
  ['UTF-16', Buffer.from('\ufeff{"auths":{"r":{"auth":"dTpw"}}}', 'utf16le'), /UTF-16/],
  [
    'an ECR login beside a lasting one',
    '{"auths":{"r":{"auth":"dTpw"},"123456789012.dkr.ecr.us-east-2.amazonaws.com":{"auth":"dTpw"}}}',
    /^warning: The login for 123456789012\S+ in \S+ expires after 12 hours.*another registry/,
  ],
  [
    'an access token of Google',
    `{"auths":{"gcr.io":{"auth":"${btoa('oauth2accesstoken:p')}"}}}`,
    /expires after one hour/,
  ],
  ['a usable file', '{"auths":{"r":{"auth":"dTpw"}}}', /^$/],
])('registry credentials with %s get their warning', async (_, value, warning) => {
  const { code, err } = await checkout().run('secrets set default/credential/registry', value)
  expect(code).toBe(0)
  expect(err.filter((line) => line.startsWith('warning')).join()).toMatch(warning)
})

it('sealing to an app id with capitals says so', async () => {
  const app = checkout({ 'eigenx.toml': configOf(capitals(APP)) })
  expect((await app.run('secrets import -', 'A=1\n')).said).toContain('capital letters')
})

it('a file with too many secrets is refused before a key is made for them', async () => {
  const app = checkout()
  const file = Array.from({ length: 30_000 }, (_, at) => `V${at}=x\n`).join('')
  expect((await app.run('secrets import -', file)).said).toMatch(/^the secrets would take over/)
})

describe('age keys', () => {
  const identity = (byte: number) =>
    bech32.encodeFromBytes('AGE-SECRET-KEY-', new Uint8Array(32).fill(byte)).toUpperCase()

  it('every age identity in a key file is tried, and an unused one is not added as a recipient', async () => {
    const app = checkout({ keys: `# old\r\n${identity(1)}\r\n\r\n${identity(2)}\r\n` })
    const [old, used] = await Promise.all([1, 2].map(identity).map(identityToRecipient))
    await app.run('secrets set A --app-only', 'a')
    expect((await app.run(`secrets add-recipient \t${used}\r\n --release release`)).code).toBe(0)
    expect((await app.run('secrets set B --app-only --key keys', 'b')).code).toBe(0)
    const { out } = await app.run('secrets recipients')
    expect([out.includes(used ?? ''), out.includes(old ?? '')]).toEqual([true, false])
  })

  it.each([
    [identity(1), 'a private key'],
    ['ssh-ed25519', 'an SSH key'],
    ['age1yubikey1qqqq', 'an age plugin'],
  ])(
    'add-recipient names the type of an unsupported key without quoting it (%#)',
    async (given, named) => {
      const { code, said } = await checkout().run(`secrets add-recipient ${given}`)
      expect([code, said.includes(named), said.includes(given)]).toEqual([2, true, false])
    },
  )
})

it('--check mentions Helm 4 if a pod differs only in blank lines', async () => {
  const pod = (value: string) => podOf(0, `{ name: A, value: ${JSON.stringify(value)} }`)
  const app = checkout({ 'pod.yaml': pod('a\n  b'), blank: pod('a\n\n  b'), other: pod('a\n  c') })
  await app.prepare()
  const check = async (file: string) =>
    (await app.run(`release prepare ${file} --config eigenx.toml --check release`)).said
  expect(await check('blank')).toContain('Helm 4')
  expect(await check('other')).toContain('Use the same values')
})

describe('release prepare', () => {
  const variables = (count: number) =>
    `[public_env]\n${Array.from({ length: count }, (_, index) => `V${index}=""\n`).join('')}`
  const refusalOf = async (files: Record<string, string>, options?: string) => {
    const { code, said, files: written } = await checkout(files).prepare(options)
    expect([code, written.size]).toEqual([2, 0])
    return said
  }

  it('counts the pin and the release’s record among a pod’s 4,096 variables', async () => {
    expect((await checkout({ 'eigenx.release.toml': variables(4094) }).prepare()).code).toBe(0)
    for (const settings of [variables(4095), `disclose = true\n${variables(4094)}`])
      expect(await refusalOf({ 'eigenx.release.toml': settings })).toMatch(/4097 entries.* 4096/)
  })

  it.each([
    [{ ['N'.repeat(513)]: '' }, '1 to 512'],
    [{ '': '' }, '1 to 512'],
    [{ A: 'a'.repeat(128 * 1024) }, 'fit into a transaction'],
    [{ A: 1 }, 'publicEnv.A is a number, expected string'],
  ])('refuses a variable in release.json that no pod would get (%#)', async (publicEnv, cause) => {
    const json = JSON.stringify({ imageDigest: '', registry: '', publicEnv })
    expect(await refusalOf({ 'release/release.json': json })).toContain(cause)
  })

  it('refuses an eigenx.toml that exceeds a pod’s limit with its appended tables', async () => {
    const files = { 'eigenx.toml': `${`${configOf(APP)}#`.padEnd(64 * 1024 - 1, '.')}\n` }
    expect((await checkout(files).prepare()).code).toBe(0)
    expect(await refusalOf(files, '--require-guard')).toContain('65536 bytes')
  })

  it.each([
    ['{"config": {"Cmd": "/a"}}', 'config.Cmd is a string, expected array'],
    ['{"Cmd": "/a"}', 'Cmd is a string, expected array'],
    ['{"entrypoint": ["/a"]}', 'the member "entrypoint"'],
    ['{"manifests": []}', 'a manifest or an index'],
  ])('names what is wrong with the image configuration %s', async (json, cause) => {
    expect(await refusalOf({ 'image.json': json }, '--image-config a=image.json')).toContain(cause)
  })

  it('names the syntax error of an image configuration', async () => {
    const said = await refusalOf({ 'image.json': '{ "Cmd": [], }' }, '--image-config a=image.json')
    expect(said).toContain('column 14: a trailing comma')
  })
})
