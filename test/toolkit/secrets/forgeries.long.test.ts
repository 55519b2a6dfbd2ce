/** Every forgery against every kind of reader, and a mutator for every field of the file. */
import { describe, expect, it } from 'vitest'
import { isEigenxError } from '../../../sdk/errors.ts'
import { UsageError } from '../../../toolkit/io.ts'
import { parseSecretsFile } from '../../../toolkit/secrets/file.ts'
import { forge, valuesOpenedBy } from '../release/forgeries.ts'
import { type Checkout, checkout, configOf, WORDS } from '../release/kit.ts'
import { afterSecrets, keyless, person, plan, pull, textOf, withText } from '../release/team-kit.ts'
import { forgetTeams, makeUnsigned, VAULT } from '../release/unsigned.ts'

const [owner, mate, leaver, outsider] = await Promise.all([person(), person(), person(), person()])
const team = [owner.key, mate.key].sort()
const shared = await afterSecrets(
  owner,
  'A=old',
  `add-recipient ${mate.key}`,
  `add-recipient ${leaver.key}`,
)
const current = await afterSecrets(shared, `remove-recipient ${leaver.key}`, 'A=rotated')
const staging = checkout({ ...shared.files, 'eigenx.toml': configOf(`0x${'cd'.repeat(20)}`) })
const files = {
  current: textOf(current),
  earlier: textOf(shared),
  otherApp: textOf(await afterSecrets(staging, 'reseal', 'A=staging')),
}
const { release } = await plan(current)
const teamLines = (text: string) => text.match(/^team .*/gm)

/** Whether `release upgrade` would go ahead without a flag. */
async function isPublished(from: Checkout, onChain = release): Promise<boolean> {
  if ((await from.prepare()).code !== 0) return false
  return (await plan(from, onChain)).flags.length === 0
}

for (const [who, attacker] of Object.entries({
  'an outsider': outsider,
  'a removed member': leaver,
}))
  describe.each(Object.entries(await forge(attacker.files, files)))(`${who}: %s`, (name, text) => {
    /** @returns Whether the command took the file. */
    async function set(victim: Checkout): Promise<boolean> {
      const { code, files: written } = await victim.run('secrets set B --app-only', 'later')
      expect(code === 0 ? 0 : [code, written.size]).toEqual(code === 0 ? 0 : [2, 0])
      return code === 0
    }

    async function expectUnharmed(victim: Checkout): Promise<void> {
      expect(await valuesOpenedBy(attacker.files, textOf(victim))).toEqual({})
      expect(victim.secrets()).toEqual({ A: 'rotated', B: 'later' })
      expect((await victim.run('secrets recipients')).out.sort()).toEqual(team)
    }

    it('the forgery is refused or harmless on a machine that knows the team', async () => {
      const victim = withText(current, text)
      const isHarmless = name === 'the version from before the removal, appended'
      expect(await set(victim)).toBe(isHarmless)
      if (isHarmless) await expectUnharmed(victim)
    })

    it('the forgery is not published by a job without a key', async () => {
      expect(await isPublished(keyless(withText(current, text)))).toBe(false)
    })

    it('the forgery fools a new machine only by replacing team lines, and is then not published', async () => {
      const victim = withText(pull(mate, current), text)
      if (!(await set(victim))) return
      if (name.endsWith('appended')) return expectUnharmed(victim)
      expect(teamLines(text) ?? []).not.toContain(teamLines(files.current)?.at(-1))
      expect(await isPublished(victim)).toBe(false)
    })
  })

/** The value with one leaf changed or one member dropped, in every possible place. */
function* mutants(value: unknown, path = ''): Generator<[string, unknown]> {
  if (typeof value === 'number') yield [path, value + 1]
  else if (typeof value === 'string')
    yield [path, `${value.slice(0, -1)}${value.endsWith('0') ? 1 : 0}`]
  else if (Array.isArray(value)) {
    yield [`${path} added`, [...value, value[0] ?? '0']]
    for (const [at, item] of value.entries())
      for (const [where, mutant] of mutants(item, `${path}.${at}`))
        yield [where, value.map((one, other) => (other === at ? mutant : one))]
  } else {
    const members = value as Record<string, unknown>
    yield [`${path} added`, { ...members, added: '0' }]
    for (const [name, item] of Object.entries(members)) {
      yield [`${path}.${name} dropped`, { ...members, [name]: undefined }]
      for (const [where, mutant] of mutants(item, `${path}.${name}`))
        yield [where, { ...members, [name]: mutant }]
    }
  }
}

describe('a mutator', async () => {
  const rich = await afterSecrets(current, 'set V', 'C=1', 'rm C', `MNEMONIC=${WORDS[0]}`)
  const text = textOf(rich)
  const refuses = (edited: string): boolean => {
    try {
      parseSecretsFile(edited, VAULT)
      return false
    } catch (error) {
      return isEigenxError(error, 'CONFIG_INVALID')
    }
  }

  it('a mutation of any field of the index is refused', () => {
    const [json = ''] = /\{.*\}/.exec(text) ?? []
    const all = [...mutants(JSON.parse(json))]
    expect([refuses(text), all.length > 60]).toEqual([false, true])
    for (const [path, mutant] of all)
      expect(refuses(text.replace(json, JSON.stringify(mutant))), path).toBe(true)
  })

  it('a changed or dropped word or line of the secrets file is refused', () => {
    const start = text.indexOf('\n')
    for (const { 0: word, index } of text.slice(start).matchAll(/[^\s=]+|^.+/gm)) {
      const [before, rest] = [text.slice(0, start + index), text.slice(start + index + word.length)]
      for (const edit of ['', word.slice(0, -1) + (word.endsWith('2') ? 3 : 2)])
        expect(refuses(before + edit + rest), word.slice(0, 40)).toBe(true)
    }
    for (const line of text.match(/^[a-z].*\n/gm) ?? [])
      expect(refuses(text.replace(line, '')), line.slice(0, 40)).toBe(true)
  })

  it('no mutation of an unsigned header makes a job publish other secrets', async () => {
    const old = checkout(rich.files)
    await makeUnsigned(old, { recipients: team, storage: '11'.repeat(32) })
    const [encoded = '', ...rest] = textOf(old).split('.')
    const header = JSON.parse(Buffer.from(encoded, 'base64url').toString())
    const { release: head } = await plan(old)
    for (const [path, mutant] of mutants(header)) {
      const edited = [Buffer.from(JSON.stringify(mutant)).toString('base64url'), ...rest].join('.')
      const planned = await plan(keyless(withText(old, edited)), head).catch((error) => {
        if (!(error instanceof UsageError) && !isEigenxError(error)) throw error
      })
      // Without its index the file lists nothing, and the ciphertext is gone with it.
      if (planned?.flags.length === 0)
        expect(planned.release.encryptedEnv, path).toBe(head.encryptedEnv)
      const member = withText(old, edited)
      forgetTeams(member.files)
      expect((await member.run('secrets upgrade')).code, path).toBe(2)
    }
  }, 120_000)
})
