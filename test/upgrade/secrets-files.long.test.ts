/** The secrets files that earlier releases wrote open, merge and upgrade. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { identityToRecipient } from 'age-encryption'
import { afterAll, describe, expect, test } from 'vitest'
import { SECRETS_KEY } from '../../toolkit/secrets/keys.ts'
import { openFixture, RELEASES } from '../kit/releases.ts'
import { type Checkout, checkout, committed } from '../toolkit/release/kit.ts'
import { afterSecrets, pull, textOf } from '../toolkit/release/team-kit.ts'
import { vaultIn } from '../toolkit/release/unsigned.ts'

const VALUE = 'a secret value'
const ENCODED = Buffer.from(VALUE).toString('base64')
const valuesOf = async ({ files }: Checkout) => (await vaultIn(files)).content.values

describe.each(RELEASES)('the secrets of %s', (release) => {
  const fixture = openFixture(release)
  afterAll(() => fixture.remove())

  function folder(path: string, config = 'eigenx.toml'): Checkout {
    const files = readdirSync(fixture.path(path)).map((name) => [
      `release/${name}`,
      readFileSync(join(fixture.path(path), name)),
    ])
    const key = release !== '6951a60' && fixture.read('.config/eigenx-tee/secrets-key.json')
    return checkout({
      ...Object.fromEntries(files),
      'eigenx.toml': fixture.read(config),
      ...(key && { [SECRETS_KEY]: key }),
    })
  }

  if (release === '6951a60') {
    test('secrets upgrade does not overwrite a ciphertext that has no secrets.jwe', async () => {
      const own = folder('release')
      const sealed = `${fixture.read('ciphertext')}`
      own.files['release/encryptedEnv.hex'] = sealed
      expect((await own.run('secrets upgrade')).said).toContain('secrets.jwe is missing')
      expect(own.files['release/encryptedEnv.hex']).toBe(sealed)
    })
    return
  }

  const values = { 'eigenx/env/TOKEN': ENCODED, APP_ONLY: VALUE, 'default/file/one': ENCODED }

  test('old secrets upgrade with one command, and keep their values and references', async () => {
    const old = folder('release')
    const { text } = await old.run('secrets list')
    const upgraded = await afterSecrets(old, 'upgrade')
    expect(await valuesOf(upgraded)).toEqual(values)
    expect(text).toContain('sealed.eyJ')
    expect((await checkout(committed(upgraded)).run('secrets list')).text).toBe(text)
    expect(textOf(await afterSecrets(upgraded, 'upgrade'))).toBe(textOf(upgraded))
  })

  test('old secrets merge with a branch that upgraded them, and two such branches merge', async () => {
    const old = folder('release')
    const [ours, theirs] = [await afterSecrets(old, 'OURS=1'), await afterSecrets(old, 'THEIRS=2')]
    expect(await valuesOf(await afterSecrets(pull(ours, ours, old), 'merge'))).toEqual({
      ...values,
      OURS: '1',
    })
    const merged = await afterSecrets(pull(ours, ours, theirs), 'merge')
    expect(await valuesOf(merged)).toEqual({ ...values, OURS: '1', THEIRS: '2' })
  })

  if (release === '30861f9') return
  const identity = `${fixture.read('identity.txt')}`.trim()

  test('a second recipient upgrades a team’s old secrets, and both recipients remain', async () => {
    const old = folder('rotated/release', 'rotated/eigenx.toml')
    const { out } = await old.run('secrets recipients')
    const upgraded = await afterSecrets(
      checkout({ ...old.files, [SECRETS_KEY]: identity }),
      'upgrade',
    )
    const own = pull(old, upgraded)
    // A signed file lists its recipients in the order in which they were added.
    expect([out.length, (await own.run('secrets recipients')).out.sort()]).toEqual([2, out.sort()])
    expect(await valuesOf(own)).toEqual({ 'eigenx/env/TOKEN': ENCODED, APP_ONLY: VALUE })
    expect((await vaultIn(own.files)).index.target.generation).toBe(1)
  })

  if (release === 'e124e422') return

  // A signed file shows who added the recipient, so a merge keeps the recipient without --trust.
  const isSigned = release !== '445e1523'
  test.each([
    ['merged', 'upgrade', true],
    ['unmerged', 'merge', isSigned],
    ['unmerged', 'merge --trust RECIPIENT', true],
  ])(
    'the folder %s has both branches’ changes after "secrets %s"',
    async (name, command, isKept) => {
      const recipient = await identityToRecipient(identity)
      const own = folder(`branches/${name}`)
      const { code, said } = await own.run(`secrets ${command.replace('RECIPIENT', recipient)}`)
      expect(code, said).toBe(0)
      if (!isSigned) expect(said).toContain(recipient)
      expect(await valuesOf(own)).toEqual({ KEPT: VALUE, OURS: VALUE, THEIRS: VALUE })
      expect((await own.run('secrets recipients')).out.includes(recipient)).toBe(isKept)
    },
  )
})
