import { createPublicKey, verify } from 'node:crypto'
import { describe, expect, it, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { findResource } from '../../../helper/broker/resources.ts'
import { openEnvironment, type ReleaseEnvironment } from '../../../helper/identity/environment.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { brokerPort } from '../../../policy/judge/guest-settings.ts'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { partialSign, publicShareOf } from '../../../sdk/crypto/bls.ts'
import { SECRETS_KEY } from '../../../toolkit/secrets/keys.ts'
import { APP_ID, makeCluster, singleOperatorToml } from '../../helper/kit.ts'
import { runCli } from '../../kit/cli.ts'

// With one operator the share is the master secret, and its partial the app key.
const secret = 42n
const cluster = makeCluster(1, undefined, secret)
const config = singleOperatorToml({
  kmsUrl: 'http://127.0.0.1:1',
  aaUrl: 'http://127.0.0.1:2',
  cluster,
})

/** A working folder: what a command writes is there for the next one. */
function workplace(files: Record<string, string | Uint8Array> = { 'eigenx.toml': config }) {
  const run = async (argv: readonly string[], stdin = '') => {
    const key = ['--key', 'home/key.json']
    const result = await runCli(['secrets', ...argv, ...key], files, { stdin: utf8ToBytes(stdin) })
    for (const [path, content] of result.files) files[path] = content
    return { ...result, text: result.out.join('\n'), said: result.err.join('\n') }
  }
  const environment = () =>
    openEnvironment({
      appId: APP_ID,
      appKey: partialSign(secret, APP_ID),
      encryptedEnv: String(files['release/encryptedEnv.hex']).trim(),
      publicEnv: '',
    })
  return { files, run, environment }
}

/** A variable as the hub gets it. */
const served = (environment: ReleaseEnvironment, name: string) =>
  Buffer.from(findResource(environment, APP_ID, `resource/eigenx/env/${name}`)).toString()

test('the master public key of the configuration is the one of these tests', () => {
  expect(config).toContain(bytesToHex(publicShareOf(secret)))
})

test('a secret is sealed to the app, and its reference stays when the value changes', async () => {
  const { run, environment, files } = workplace()
  const first = await run(['set', 'DB_PASSWORD'], 'old password\n')
  expect([first.code, first.said]).toEqual([0, expect.stringContaining('Made home/key.json')])
  const second = await run(['set', 'DB_PASSWORD'], 'new password')
  expect(second.text).toBe(first.text)
  expect(served(environment(), 'DB_PASSWORD')).toBe('new password')
  expect((await run(['list'])).text).toBe(first.text)
  const written = Object.entries(files).filter(([path]) => path.startsWith('release/'))
  expect(JSON.stringify(written)).not.toMatch(/password|b2xkIHBh|bmV3IHBh/)
})

test('the key in the release verifies a sealed reference, as the CDH does', async () => {
  const { run, environment } = workplace()
  const { text } = await run(['set', 'TOKEN'], 'x')
  const [, header = '', payload = '', signature = ''] =
    /value: sealed\.(.+)\.(.+)\.(.+)/.exec(text) ?? []
  const { kid } = JSON.parse(Buffer.from(header, 'base64url').toString())
  expect(kid).toBe('kbs:///eigenx/keys/release')
  const jwk = findResource(environment(), APP_ID, kid.replace('kbs:///', 'resource/'))
  const key = createPublicKey({ key: JSON.parse(Buffer.from(jwk).toString()), format: 'jwk' })
  const signed = Buffer.from(`${header}.${payload}`)
  const bytes = Buffer.from(signature, 'base64url')
  expect(verify('sha256', signed, { key, dsaEncoding: 'ieee-p1363' }, bytes)).toBe(true)
  // Members and their values as a genuine hub opened them.
  expect(JSON.parse(Buffer.from(payload, 'base64url').toString())).toEqual({
    ...{ version: '0.1.0', type: 'vault', name: 'kbs:///eigenx/env/TOKEN', provider: 'kbs' },
    ...{ provider_settings: {}, annotations: {} },
  })
})

test('a file is served under its KBS resource URI, byte for byte', async () => {
  const { run, environment } = workplace()
  const { text } = await run(['set', 'default/credential/registry'], '{"auths":{}}\n')
  expect(text).toBe('# kbs:///default/credential/registry')
  const bytes = findResource(environment(), APP_ID, 'resource/default/credential/registry')
  expect(Buffer.from(bytes).toString()).toBe('{"auths":{}}\n')
})

test('a removed secret is gone, and the others stay', async () => {
  const { run, environment } = workplace()
  await run(['set', 'A'], '1')
  await run(['set', 'B'], '2')
  expect((await run(['rm', 'A'])).code).toBe(0)
  expect([...environment().keys()].sort()).toEqual(['eigenx/env/B', 'eigenx/keys/release'])
  expect((await run(['rm', 'A'])).said).toContain('no secret A')
})

test('--app-only hides a secret from the CDH, even one that was served before', async () => {
  const { run, environment } = workplace()
  await run(['set', 'TOKEN'], 'x')
  expect((await run(['set', 'TOKEN', '--app-only'], 'x')).text).toMatch(/^# TOKEN.*getSecret/)
  expect(environment().get('TOKEN')?.value).toBe('x')
  expect(() => served(environment(), 'TOKEN')).toThrow(/no secret/)
})

test('an imported mnemonic has no sealed reference, and is not served to the CDH', async () => {
  const { run, environment } = workplace()
  const words = `${'test '.repeat(11)}junk`
  expect((await run(['set', 'MNEMONIC'], words)).text).toMatch(/^# MNEMONIC/)
  expect(environment().get('MNEMONIC')?.value).toBe(words)
  expect(() => served(environment(), 'MNEMONIC')).toThrow(/no secret/)
})

describe('release prepare with a sealed variable', () => {
  const withLine = async () => {
    const { run, files } = workplace()
    const { text } = await run(['set', 'DB_PASSWORD'], 'x')
    const image = `registry.example.com/app@sha256:${'ab'.repeat(32)}`
    files['pod.yaml'] = stringify({
      apiVersion: 'v1',
      kind: 'Pod',
      spec: { containers: [{ name: 'app', image, command: ['/app'], env: parse(text) }] },
    })
    files[SECRETS_KEY] = files['home/key.json'] ?? ''
    const prepare = (...options: string[]) =>
      runCli(
        [
          'release',
          'prepare',
          'pod.yaml',
          '--config',
          'eigenx.toml',
          '--out',
          'release',
          ...options,
        ],
        files,
      )
    return { run, files, prepare }
  }

  it('points the guest’s CDH and Attestation Agent at the helper', async () => {
    const { prepare } = await withLine()
    const { code, files } = await prepare()
    expect(code).toBe(0)
    const { data } = parseInitdata(utf8ToBytes(String(files.get('release/initdata.toml'))))
    expect(brokerPort(data)).toBe(8009)
    expect(data['aa.toml']).toContain(`url = "http://127.0.0.1:8009"`)
  })

  it('refuses a value that no secret of the release opens, and names the variable', async () => {
    const { run, prepare } = await withLine()
    await run(['rm', 'DB_PASSWORD'])
    const { code, out } = await prepare()
    expect([code, out.join()]).toEqual([1, expect.stringContaining('app.env.DB_PASSWORD')])
  })

  it('does not report an unknown sealed value if --cdh names another KBS', async () => {
    const { run, files, prepare } = await withLine()
    await run(['rm', 'DB_PASSWORD'])
    files['own.toml'] = '[kbc]\nname = "cc_kbc"\nurl = "https://kbs.example.com"\n'
    const { out } = await prepare('--cdh', 'own.toml')
    expect(out.join()).not.toContain('SEALED_VALUE_UNKNOWN')
  })

  it('checks the reference without a key', async () => {
    const { files, prepare } = await withLine()
    delete files[SECRETS_KEY]
    const { code, out } = await prepare()
    expect([code, out.join()]).toEqual([0, expect.not.stringContaining('SEALED_VALUE_UNKNOWN')])
  })
})

describe('refused with one line', () => {
  const CASES: readonly [name: string, argv: string[], files: Record<string, string>, RegExp][] = [
    ['a wrong name', ['set', 'A-B'], {}, /expected a variable/],
    ['a path that leaves its place', ['set', '../a/b'], {}, /expected a variable/],
    ['no configuration', ['set', 'A'], {}, /eigenx.toml/],
    ['a configuration without the key', ['set', 'A'], { 'eigenx.toml': 'x = 1' }, /eigenx|CONFIG/],
    ['a key of others', ['public-key'], { 'home/key.json': '{}' }, /secrets key file/],
  ]
  it.each(CASES)('%s', async (_, argv, files, reason) => {
    const { code, said, files: written } = await workplace(files).run(argv, 'x')
    expect([code, written.size]).toEqual([2, 0])
    expect(said).toMatch(reason)
  })

  it('secrets cannot be set or removed without a key that decrypts them', async () => {
    const { run, files } = workplace()
    await run(['set', 'A'], '1')
    delete files['home/key.json']
    for (const argv of [
      ['rm', 'A'],
      ['set', 'A'],
    ])
      expect((await run(argv, 'x')).said).toContain('does not open it')
    expect(files['home/key.json']).toBeUndefined()
  })
})
