import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { APP, capitals, checkout, committed, configOf, podOf, WORDS } from '../release/kit.ts'

afterEach(() => vi.unstubAllEnvs())

describe('secrets set', () => {
  it.each([
    ['a PEM key', '-----A\r\nB\n', '', '-----A\r\nB\n'],
    ['a line from Notepad', '\ufeffword \r\n', '', 'word '],
    ['a line from PowerShell', Buffer.from('\ufeffwörd\r\n', 'utf16le'), '', 'wörd'],
    ['raw bytes', '\ufeffword\n', '--raw --app-only', '\ufeffword\n'],
  ])('stores %s', async (_, input, options, value) => {
    const { run, secrets } = checkout()
    await run(`secrets set constructor ${options}`, input)
    expect(Object.values(secrets())).toEqual([value])
  })

  it.each([
    ['set MNEMONIC', WORDS[0].replace('junk', 'junc'), /BIP-39/],
    ['set MNEMONIC --provider eigenx', WORDS[0], /never served/],
    ['set A', '\n', /empty/],
    ['set A', 'a\0b', /NUL/],
    ['set A=junc', 'x', /standard input/],
    ['set A', 'x'.repeat(100_000), /holds 126976/],
    ['set eigenx/keys/release', 'x', /reserved/],
    ['import -', 'A=1\njunc', /line 2/],
    ['add-recipient junc', '', /age recipient/],
  ])('refuses %s and writes nothing (%#)', async (line, input, cause) => {
    const { code, said, files } = await checkout().run(`secrets ${line}`, input)
    expect([code, files.has('release/secrets.jwe')]).toEqual([2, false])
    expect(said).toMatch(cause)
    expect(said).not.toContain('junc')
  })

  it('keeps --app-only through a rotation and an import, and rewrites nothing unchanged', async () => {
    const { run, secrets } = checkout()
    await run('secrets set A --app-only', '1')
    await run('secrets set A', '2')
    await run('secrets import -', 'A=3\nB=4')
    expect(secrets()).toEqual({ A: '3', 'eigenx/env/B': '4' })
    expect((await run('secrets set A', '3')).files.size).toBe(0)
    await run('secrets set A --no-app-only', '3')
    expect(secrets()).toEqual({ 'eigenx/env/A': '3', 'eigenx/env/B': '4' })
  })

  it('survives an interruption between its two files, and overwrites no foreign ciphertext', async () => {
    const { run, files, secrets, prepare } = checkout()
    await run('secrets set A --app-only', '1')
    const older = files['release/encryptedEnv.hex'] ?? ''
    await run('secrets set A', '2')
    files['release/encryptedEnv.hex'] = older
    await prepare()
    expect(secrets()).toEqual({ A: '2' })
    files['release/encryptedEnv.hex'] = 'aabb'
    expect((await run('secrets set B', '1')).said).toContain('was not made from')
    delete files['release/secrets.jwe']
    expect((await run('secrets set B', '1')).said).toContain('secrets.jwe is missing')
  })

  it('emits a reference for the eigenx provider, which prepare accepts while the secret exists', async () => {
    const { run, files, prepare } = checkout()
    const [{ reference }] = JSON.parse(
      (await run('secrets set A --provider eigenx --json', '1')).text,
    )
    const payload = JSON.parse(Buffer.from(reference.split('.')[2], 'base64url').toString())
    expect(payload).toMatchObject({ provider: 'eigenx', name: 'A' })
    files['pod.yaml'] = podOf(0, `{ name: A, value: ${reference} }`)
    expect((await prepare()).code).toBe(0)
    await run('secrets rm A')
    expect((await run('release publish')).said).toContain('needs a sealed value')
    expect(await prepare()).toMatchObject({ code: 1, files: new Map() })
  })
})

it('shares secrets with an age identity from the environment until it is removed', async () => {
  const owner = checkout()
  const identity = await generateIdentity()
  const recipient = await identityToRecipient(identity)
  await owner.run('secrets set A --app-only', '1')
  await owner.run(`secrets add-recipient ${recipient}`)
  const shared = checkout(committed(owner))
  await owner.run(`secrets remove-recipient ${recipient}`)
  const own = (await owner.run('secrets public-key')).text
  expect((await owner.run('secrets recipients')).text).toBe(own)
  expect((await owner.run(`secrets remove-recipient ${own}`)).code).toBe(2)
  vi.stubEnv('EIGENX_SECRETS_KEY', `# from age-keygen\n${identity}\n`)
  await shared.run('secrets set B --app-only', '2')
  expect(shared.secrets()).toEqual({ A: '1', B: '2' })
  expect((await checkout(committed(owner)).run('secrets rm A')).said).toContain('does not open')
})

it('gives secrets to another app only with reseal', async () => {
  const { run, files, prepare, secrets } = checkout()
  await run('secrets set A --app-only', '1')
  files['eigenx.toml'] = configOf(capitals(APP))
  for (const { code, said } of [await prepare(), await run('secrets set B', '2')])
    expect([code, said]).toEqual([2, expect.stringContaining(`sealed to app ${APP}`)])
  await run('secrets reseal')
  expect(secrets(capitals(APP))).toEqual({ A: '1' })
})

describe('release prepare', () => {
  it('derives the same files from the sources alone, without a key', async () => {
    const first = checkout({
      'eigenx.release.toml': '[pins]\nmethods = ["eigenx-snp", "eigenx-tdx"]',
    })
    await first.run('secrets set A', '1')
    const { 'release/encryptedEnv.hex': _, ...sources } = committed(first)
    const { files } = await first.prepare()
    expect(files.get('release/release.json')).toContain('"eigenx-snp,eigenx-tdx"')
    expect((await checkout(sources).prepare()).files).toEqual(files)
  })

  it('keeps entries added to release.json, and names a pin that left the settings', async () => {
    const { run, files, prepare } = checkout({
      'eigenx.release.toml': 'pins.min_binding = "launch"',
    })
    await prepare()
    const json = JSON.parse(String(files['release/release.json']))
    json.publicEnv.EIGENX_TEE_MACHINES = 'aws'
    json.publicEnv.EIGENX_TEE_INITDATA_SHA384 += `,${'c'.repeat(96)}`
    files['release/release.json'] = JSON.stringify(json)
    for (const name of ['release.json', 'initdata.toml'])
      files[`old/${name}`] = files[`release/${name}`] ?? ''
    Object.assign(files, { 'eigenx.release.toml': '', 'pod.yaml': podOf(1) })
    expect((await prepare()).text).toMatch(/MIN_BINDING\s+Removed/)
    expect(JSON.parse(String(files['release/release.json'])).publicEnv).toEqual({
      EIGENX_TEE_MACHINES: 'aws',
      EIGENX_TEE_INITDATA_SHA384: expect.stringMatching(/^\w{96},c{96}$/),
    })
    expect((await run('release diff old release')).out).toContain(
      '- publicEnv.EIGENX_TEE_MIN_BINDING  launch',
    )
  })

  it('guards the spelling of app_id', async () => {
    const { files, prepare } = checkout()
    await prepare()
    files['eigenx.toml'] = configOf(capitals(APP))
    expect((await prepare()).said).toContain('another wallet')
    expect((await prepare('--change-wallet')).text).toContain('APP_ID_SPELLING')
  })

  it('warns that rpc_urls become public', async () => {
    const contracts = `allocation_manager = "${APP}"\nkey_registrar = "${APP}"`
    const config = configOf(APP)
      .replace(/bootstrap.*/, contracts)
      .replace('31337', '1\nrpc_urls = ["https://a.example", "https://b.example"]')
    expect((await checkout({ 'eigenx.toml': config }).prepare()).text).toContain('RPC_URLS_PUBLIC')
  })

  it.each([
    ['eigenx.release.toml', 'pins.machine = "aws"', /not a pin/],
    ['eigenx.release.toml', 'pins.machines = []', /malformed/],
    ['eigenx.release.toml', '\npins:', /line 2/],
    ['eigenx.toml', `mnemonic = "imported"\n${configOf(APP)}`, /no secret MNEMONIC/],
    ['release/release.json', '<<<<<<<', /may hold pins/],
    ['release/secrets.jwe', '<<<<<<<', /merge conflict/],
  ])('refuses a bad %s in JSON (%#)', async (path, content, cause) => {
    const { code, text, files } = await checkout({ [path]: content }).prepare('--json')
    expect([code, files.size]).toEqual([2, 0])
    expect(JSON.parse(text).error.message).toMatch(cause)
  })
})
