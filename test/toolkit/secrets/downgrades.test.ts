/** Ways around the signature of a secrets file: the unsigned formats, and a ciphertext alone. */
import { expect, it } from 'vitest'
import { declaredEnv } from '../../../toolkit/chain/release-info.ts'
import { planRollback } from '../../../toolkit/release/plan/plan-app.ts'
import { makeRelease } from '../../kms/kit.ts'
import { forgeVault } from '../release/forgeries.ts'
import { type Checkout, checkout } from '../release/kit.ts'
import { afterSecrets, keyless, person, plan, pull, textOf, withText } from '../release/team-kit.ts'
import { encodeUnsigned, keyIn, makeUnsigned, VAULT } from '../release/unsigned.ts'

const [owner, mate, attacker] = await Promise.all([person(), person(), person()])
const recipients = [owner.key, mate.key]
const signed = await afterSecrets(owner, 'A=1')
const forged = forgeVault(textOf(signed))

async function unsigned(storage: string, list: string[]): Promise<Checkout> {
  const copy = checkout(signed.files)
  await makeUnsigned(copy, { recipients: list, storage: storage.repeat(32) })
  return copy
}

it('two unsigned versions need a flag as one does, and "release prepare" does not sign them', async () => {
  const old = await unsigned('11', recipients)
  const { release } = await plan(old)
  const { MNEMONIC: _, FORGED: __, ...values } = forged.content.values
  const vault = { ...forged, content: { ...forged.content, values } }
  const line = () => encodeUnsigned(vault, keyIn(attacker.files), { recipients })
  const text = (await line()) + (await line())
  const victim = withText(old, text)
  expect((await plan(victim, release)).flags).toEqual([
    '--replace-secrets',
    expect.stringMatching(/^--trust age1/),
  ])
  expect(await victim.prepare()).toMatchObject({
    code: 0,
    said: expect.stringContaining('"secrets merge"'),
  })
  expect(textOf(victim)).toBe(text)
})

it('the key of an unsigned branch from before a removal does not count after the merge', async () => {
  const [before, removal] = [
    await unsigned('11', [...recipients, attacker.key]),
    await unsigned('22', recipients),
  ]
  const merged = await afterSecrets(pull(removal, removal, before), 'merge')
  const key = { signing: keyIn(owner.files).signing, storage: '11'.repeat(32) }
  const { MNEMONIC: _, ...values } = forged.content.values
  const vault = { ...forged, content: { ...forged.content, values } }
  const line = await encodeUnsigned(vault, key, { recipients })
  for (const text of [textOf(merged) + line, line])
    expect(await withText(merged, text).run('secrets merge')).toMatchObject({
      code: 2,
      said: expect.stringContaining('--accept-unsigned'),
    })
  const laundered = await afterSecrets(withText(pull(mate, merged), line), 'upgrade')
  const { release } = await plan(merged)
  expect((await plan(laundered, release)).flags).toContain('--replace-secrets')
  expect((await plan(keyless(await afterSecrets(merged, 'B=1')), release)).flags).toEqual([])
})

it('a ciphertext alone needs a flag after a rollback to a release without a record', async () => {
  const { release } = await plan(signed)
  const earlier = makeRelease({ ...release, publicEnv: declaredEnv(release), encryptedEnv: 'aa' })
  const { content } = planRollback({ current: release, pending: undefined }, earlier)
  const victim = keyless(signed)
  delete victim.files[VAULT]
  victim.files['release/encryptedEnv.hex'] = 'bb'
  expect((await plan(victim, makeRelease(content))).flags).toEqual(['--replace-secrets'])
})
