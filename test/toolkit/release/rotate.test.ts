import { describe, expect, it } from 'vitest'
import { openEnvironment } from '../../../helper/identity/environment.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import { windowAfterRotation } from '../../../toolkit/chain/generations.ts'
import { setKeyGenerations } from '../../../toolkit/eigenx-toml.ts'
import { compareReleases } from '../../../toolkit/release/plan/plan.ts'
import { makeRelease } from '../../kms/kit.ts'
import { APP, type Checkout, checkout, configOf, WORDS } from './kit.ts'

/** The app-only secrets, as a pod with the key of this generation opens them. */
function opened({ files }: Checkout, generation: number, held = generation) {
  const encryptedEnv = String(files['release/encryptedEnv.hex']).trim()
  const appKey = partialSign(42n, APP, held)
  const entries = openEnvironment({ appId: APP, appKey, generation, encryptedEnv, publicEnv: '' })
  return Object.fromEntries(
    [...entries].filter(([name]) => !name.includes('/')).map(([name, { value }]) => [name, value]),
  )
}

async function appWith(secrets: Record<string, string>, top = ''): Promise<Checkout> {
  const app = checkout({ 'eigenx.toml': top + configOf(APP) })
  for (const [name, value] of Object.entries(secrets))
    expect((await app.run(`secrets set ${name} --app-only`, value)).code).toBe(0)
  return app
}

const list = (app: Checkout, generations: number[]) => {
  app.files['eigenx.toml'] = setKeyGenerations(String(app.files['eigenx.toml']), generations)
}
const pinOf = ({ files }: Checkout) =>
  JSON.parse(String(files['release/release.json'])).publicEnv.EIGENX_TEE_KEY_GENERATIONS

describe('release rotate', () => {
  it('seals to a new generation, names the exposed secrets, and prepare pins the list', async () => {
    const app = await appWith({ TOKEN: 't' })
    await app.prepare()
    const { text } = await app.run('release rotate --json')
    expect(JSON.parse(text)).toEqual({ generations: [1, 0], exposed: ['TOKEN'] })
    expect(opened(app, 1)).toEqual({ TOKEN: 't' })
    expect(() => opened(app, 1, 0)).toThrow('does not open')
    expect((await app.prepare()).code).toBe(0)
    expect(pinOf(app)).toBe('1,0')
    await app.run('release rotate --to 7')
    await app.prepare()
    expect(pinOf(app)).toBe('7,1,0')
  })

  it('works without secrets, and keeps comments and line ends', async () => {
    const crLf = (text: string) => text.replaceAll('\n', '\r\n')
    const app = checkout({ 'eigenx.toml': crLf(`# ours\n${configOf(APP)}`) })
    expect((await app.run('release rotate')).code).toBe(0)
    const expected = configOf(APP).replace('\n', '\nkey_generations = [1, 0]\n')
    expect(app.files).toEqual({
      'eigenx.toml': crLf(`# ours\n${expected}`),
      'pod.yaml': expect.anything(),
    })
  })

  it.each([
    ['--keep-mnemonic', { MNEMONIC: WORDS[0], MNEMONIC_0: WORDS[0] }],
    ['--derive-mnemonic', { MNEMONIC_0: WORDS[0] }],
    ['--mnemonic-file -', { MNEMONIC: WORDS[1], MNEMONIC_0: WORDS[0] }],
  ])('with %s leaves the old generation its imported wallet', async (option, expected) => {
    const app = await appWith({ MNEMONIC: WORDS[0] })
    expect((await app.run(`release rotate ${option}`, `${WORDS[1]}\r\n`)).code).toBe(0)
    expect(opened(app, 1)).toEqual(expected)
  })

  it.each([
    ['', '', 'choose the new'],
    ['', '--mnemonic-file -', 'unchanged MNEMONIC'],
    ['', '--keep-mnemonic --derive-mnemonic', 'exclude each other'],
    ['mnemonic = "imported"\n', '--derive-mnemonic', 'change that line'],
    ['key_generations = [0, 5]\n', '--keep-mnemonic --to 5', 'above 5'],
    ['key_generations = [4294967295]\n', '--keep-mnemonic', 'at most'],
    ['key_generations = [3, 2, 1, 0]\n', '--keep-mnemonic', 'already lists 4'],
  ])('under %j with "%s" changes nothing, and says: %s', async (top, option, message) => {
    const app = await appWith({ MNEMONIC: WORDS[0] }, top)
    const before = { ...app.files }
    const { code, said } = await app.run(`release rotate ${option}`, WORDS[0])
    expect([code, said]).toEqual([2, expect.stringContaining(message)])
    expect(app.files).toEqual(before)
  })

  it('completes when it is repeated after an interruption', async () => {
    const app = await appWith({ MNEMONIC: WORDS[0] })
    await app.run('release rotate --mnemonic-file -', WORDS[1])
    const done = { ...app.files }
    app.files['eigenx.toml'] = configOf(APP)
    expect((await app.run('release rotate')).code).toBe(0)
    expect(app.files).toEqual(done)
  })
})

it('secrets of another generation are refused until resealed, and each generation keeps its wallet', async () => {
  const app = await appWith(
    { MNEMONIC: WORDS[0], MNEMONIC_1: WORDS[1] },
    'key_generations = [0, 1]\n',
  )
  list(app, [1, 0])
  expect((await app.prepare()).said).toContain('sealed to key generation 0, but 1 is first')
  expect((await app.run('secrets set A', 'a')).code).toBe(2)
  await app.run('secrets reseal')
  expect(opened(app, 1)).toEqual({ MNEMONIC: WORDS[1], MNEMONIC_0: WORDS[0] })
  list(app, [0, 1])
  await app.run('secrets reseal')
  expect(opened(app, 0)).toEqual({ MNEMONIC: WORDS[0], MNEMONIC_1: WORDS[1] })
})

it('removing key_generations removes its pin', async () => {
  const app = await appWith({}, 'key_generations = [0]\n')
  await app.prepare()
  expect(pinOf(app)).toBe('0')
  app.files['eigenx.toml'] = configOf(APP)
  await app.prepare()
  expect(pinOf(app)).toBeUndefined()
})

const pinning = (pin?: string, more = {}) =>
  makeRelease({ publicEnv: { ...(pin && { EIGENX_TEE_KEY_GENERATIONS: pin }), ...more } })
const WEAKEN = '--weaken-pin EIGENX_TEE_KEY_GENERATIONS'

it.each([
  [undefined, '0,1', []],
  [undefined, '1,0', ['--change-wallet']],
  ['1,0', '1', ['--change-wallet']],
  ['1', '1,0', []],
  ['1,0', '0,1', ['--change-wallet', WEAKEN]],
  ['1,0', undefined, ['--change-wallet', WEAKEN]],
  ['0', undefined, [WEAKEN]],
])('from generations %s to %s a release needs %j', (before, after, flags) => {
  const required = compareReleases(pinning(before), pinning(after)).flatMap(
    ({ requires }) => requires ?? [],
  )
  expect([...new Set(required)].sort()).toEqual(flags)
})

it('a rotation leaves the previous release no window, also if it replaces a pending one', () => {
  const [current, rotated] = [pinning(), pinning('1,0')]
  expect(windowAfterRotation({ current, pending: undefined }, rotated)).toBe(0)
  expect(windowAfterRotation({ current, pending: pinning('1,0', { A: 'a' }) }, rotated)).toBe(0)
  expect(windowAfterRotation({ current, pending: rotated }, rotated)).toBeUndefined()
  expect(windowAfterRotation({ current, pending: undefined }, pinning('0,1'))).toBeUndefined()
})

it('a list over several lines is replaced, and a lookalike in a string is left alone', () => {
  expect(setKeyGenerations('"key_generations" = [\n 1, # [new]\n 0,\n] # why\n', [2, 1])).toBe(
    '# [new]\n"key_generations" = [2, 1] # why\n',
  )
  const inString = 'a = """\nkey_generations = [0]\n"""\n'
  expect(setKeyGenerations(inString, [1])).toBe(`${inString}key_generations = [1]\n`)
  const inTable = '[a]\nkey_generations = [0]\n'
  expect(setKeyGenerations(inTable, [1])).toBe(`key_generations = [1]\n${inTable}`)
  for (const text of ['[key_generations]\n', 'a = [\n'])
    expect(() => setKeyGenerations(text, [1])).toThrow('in place')
})
