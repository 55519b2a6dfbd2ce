/** The secrets files as a git merge leaves them. git-histories.long.test.ts merges in a real repository. */
import { expect, it } from 'vitest'
import { SECRETS_KEY } from '../../../toolkit/secrets/keys.ts'
import { mergeVaults, resealVault } from '../../../toolkit/secrets/merge.ts'
import { valuesOpenedBy } from '../release/forgeries.ts'
import { APP, type Checkout, checkout, committed, WORDS } from '../release/kit.ts'
import { dropIndex, VAULT, vaultIn } from '../release/unsigned.ts'

const FILES = ['release/secrets.jwe', 'release/encryptedEnv.hex']
const union = (ours: string, theirs: string) => ours + theirs
const markers = (ours: string, theirs: string) =>
  `<<<<<<< HEAD\n${ours}||||||| base\nolder\n=======\n${theirs}>>>>>>> other\n`.replaceAll(
    '\n',
    '\r\n',
  )

/** `NAME=value` sets an app-only secret. */
async function branch(from: Checkout, ...commands: string[]): Promise<Checkout> {
  const copy = checkout(from.files)
  for (const command of commands) {
    const [name, value] = command.split('=')
    const line = value === undefined ? command : `secrets set ${name} --app-only`
    expect(await copy.run(line, value), command).toMatchObject({ code: 0 })
  }
  return copy
}

const merge = (ours: Checkout, theirs: Checkout, join = union): Checkout =>
  checkout({
    ...ours.files,
    ...Object.fromEntries(
      FILES.map((path) => [path, join(String(ours.files[path]), String(theirs.files[path]))]),
    ),
  })

const base = await branch(
  checkout({ 'release/.gitattributes': '*.toml -text' }),
  'A=1',
  'B=1',
  'C=1',
)
const alice = await branch(base, 'A=2', 'secrets rm C')
const bob = await branch(base, 'B=2', 'D=2')

it('keeps the changes of both branches, with the same ciphertext in every checkout', async () => {
  const merged = [merge(alice, bob), merge(bob, alice, markers)]
  expect(await merged[0]?.prepare()).toMatchObject({ code: 0 })
  expect(await merged[1]?.run('secrets merge')).toMatchObject({ code: 0 })
  for (const one of merged) {
    expect(one.secrets()).toEqual({ A: '2', B: '2', D: '2' })
    expect((await checkout(committed(one)).prepare()).code).toBe(0)
  }
  expect(new Set(merged.map(({ files }) => files['release/encryptedEnv.hex'])).size).toBe(1)
  expect(base.files['release/.gitattributes']).toBe(
    '*.toml -text\nsecrets.jwe merge=union\nencryptedEnv.hex merge=union\n',
  )
})

it('seals with randomness that depends on a secret of each version', async () => {
  const [ours, theirs] = [await vaultIn(alice.files), await vaultIn(bob.files)]
  const ciphertexts = [
    mergeVaults(ours, theirs),
    mergeVaults({ ...ours, seed: 'a guess' }, theirs),
    mergeVaults(ours, { ...theirs, seed: 'a guess' }),
    resealVault(ours),
    resealVault({ ...ours, seed: 'a guess' }),
    resealVault({ ...ours, content: theirs.content }),
  ].map(({ index }) => index.ciphertext.slice(0, 64))
  expect(new Set(ciphertexts).size).toBe(6)
  // Somebody who could read an earlier version must not know it.
  expect(new Set([ours.seed, theirs.seed, (await vaultIn(base.files)).seed]).size).toBe(3)
  expect(alice.files[VAULT]).not.toContain(ours.seed)
})

it('an older branch brings back no removed secret, and no reference to an app-only one', async () => {
  const [ours, theirs] = [await vaultIn(alice.files), await vaultIn(bob.files)]
  const references = { 'eigenx:A': 'sealed.a', 'eigenx:B': 'sealed.b' }
  const merged = mergeVaults(ours, { ...theirs, content: { ...theirs.content, references } })
  expect(Object.keys(merged.content.references)).toEqual(['eigenx:B'])
  const sibling = {
    ...theirs,
    index: { ...theirs.index, summary: { ...theirs.index.summary, revision: 'x' } },
  }
  for (const again of [mergeVaults(merged, sibling), mergeVaults(sibling, merged)])
    expect([again.content.values, again.index.lineage.conflicts]).toEqual([
      { A: '2', B: '2', D: '2' },
      [],
    ])
})

it('asks for a key, and writes nothing without one', async () => {
  const { code, said, files } = await checkout(committed(merge(alice, bob))).prepare()
  expect([code, files.size, said]).toEqual([2, 0, expect.stringContaining('"secrets merge"')])
})

it('lets the user decide a secret that both changed, once', async () => {
  const other = await branch(base, 'A=3', 'C=3', 'E=3')
  const merged = merge(alice, other)
  expect(await merged.run('secrets merge')).toMatchObject({
    code: 1,
    said: expect.stringContaining('changed A, C differently'),
  })
  await merged.run('secrets set A', '3')
  expect((await merged.prepare()).said).toContain('changed C differently')
  await merged.run('secrets rm C')
  const again = await branch(merge(merged, await branch(alice, 'F=4')), 'secrets merge')
  expect(again.secrets()).toEqual({ A: '3', B: '1', E: '3', F: '4' })
  expect((await merge(alice, await branch(base, 'A=2')).run('secrets merge')).code).toBe(0)
})

it('an unresolved conflict survives a second merge', async () => {
  const conflicted = merge(alice, await branch(base, 'A=3'))
  await conflicted.run('secrets merge')
  expect(await merge(conflicted, bob).run('secrets merge')).toMatchObject({
    code: 1,
    said: expect.stringContaining('changed A differently'),
  })
})

it('seals to the generation of the branch that rotated, and gives it no older mnemonic', async () => {
  const rotated = await branch(base, 'release rotate')
  const merged = await branch(merge(rotated, bob), 'secrets merge')
  expect(merged.secrets(APP, 1)).toMatchObject({ D: '2' })
  const words = merge(rotated, await branch(base, `MNEMONIC=${WORDS[0]}`))
  expect((await words.run('secrets merge')).said).toContain('changed MNEMONIC')
  const further = merge(rotated, await branch(base, 'release rotate --to 5'))
  expect((await further.run('secrets merge')).said).toContain('different apps or key generations')
})

it('merges vaults without an index, and lets the user decide every value that differs', async () => {
  const [ours, theirs] = [await branch(base, 'A=2'), await branch(base, 'D=2')]
  for (const one of [ours, theirs]) await dropIndex(one)
  const merged = merge(ours, theirs)
  expect((await merged.prepare()).said).toContain('"secrets merge"')
  expect((await merged.run('secrets merge')).said).toContain('changed A differently')
  expect((await branch(merged, 'A=2')).secrets()).toEqual({ A: '2', B: '1', C: '1', D: '2' })
})

it('never lets a removed recipient back in', async () => {
  const [leaver, joiner] = [checkout(), checkout()]
  const [left, joined] = [
    (await leaver.run('secrets public-key')).text,
    (await joiner.run('secrets public-key')).text,
  ]
  const shared = await branch(base, `secrets add-recipient ${left}`)
  const removed = await branch(shared, `secrets remove-recipient ${left}`)
  for (const command of ['E=5', `secrets add-recipient ${joined}`]) {
    const merged = await branch(merge(await branch(shared, command), removed), 'secrets merge')
    expect((await merged.run('secrets recipients')).text).not.toContain(left)
    const outside = checkout({
      ...committed(merged),
      [SECRETS_KEY]: leaver.files[SECRETS_KEY] ?? '',
    })
    expect((await outside.run('secrets rm A')).said).toContain('does not open')
    expect(await valuesOpenedBy(leaver.files, String(merged.files[VAULT]))).toEqual({})
    expect((await merged.run('secrets recipients')).out.includes(joined)).toBe(command !== 'E=5')
  }
  expect((await merge(bob, shared).run('secrets recipients')).text).toContain(left)
})
