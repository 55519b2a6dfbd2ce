/** Who may read and write a team's secrets. forgeries.long.test.ts tries many more attacks. */
import { describe, expect, it } from 'vitest'
import { missingFlags } from '../../../toolkit/chain/changes.ts'
import { planRollback } from '../../../toolkit/release/plan/plan-app.ts'
import { formatSecretsFile, parseSecretsFile } from '../../../toolkit/secrets/file.ts'
import { KNOWN_TEAMS } from '../../../toolkit/secrets/known-teams.ts'
import { formatMnemonicLine } from '../../../toolkit/secrets/mnemonic-line.ts'
import { changeTeam, startTeam } from '../../../toolkit/secrets/team.ts'
import { makeRelease } from '../../kms/kit.ts'
import { forgeVault, signerOf, valuesOpenedBy } from '../release/forgeries.ts'
import { APP, type Checkout, checkout, configOf, decrypt, podOf, WORDS } from '../release/kit.ts'
import {
  afterSecrets,
  homeOf,
  keyless,
  person,
  plan,
  pull,
  textOf,
  withText,
} from '../release/team-kit.ts'
import { encodeUnsigned, keyIn, makeUnsigned, VAULT, vaultIn } from '../release/unsigned.ts'

const [owner, mate, leaver, other] = await Promise.all([person(), person(), person(), person()])
const pair = await afterSecrets(owner, 'A=1', `add-recipient ${mate.key}`)
const three = await afterSecrets(pair, `add-recipient ${leaver.key}`)
const removed = await afterSecrets(three, `remove-recipient ${leaver.key}`, 'A=rotated')
const { release: first } = await plan(three)
const { release: second, lines: removal } = await plan(keyless(removed), first)
const forged = forgeVault(textOf(pair))
const scope = parseSecretsFile(textOf(pair), VAULT).signed[0]?.team.scope ?? ''
const strangersRoot = startTeam(scope, [owner.key, mate.key, other.key], 0)
const replaced = await formatSecretsFile(forged, strangersRoot, await signerOf(other.files))

async function refusal(victim: Checkout, line = 'set B --app-only'): Promise<string> {
  const { code, said, files } = await victim.run(`secrets ${line}`, 'later')
  expect([code, files.size], said).toEqual([2, 0])
  return said
}
const recipientsOf = async (own: Checkout) => (await own.run('secrets recipients')).out.sort()

it('the file shows a reviewer its team and which secrets changed', () => {
  expect(textOf(removed).split('\n').slice(1, -2)).toEqual([
    expect.stringMatching(`^team 20\\S+ add=${owner.key} app=${APP}/`),
    expect.stringContaining(` add=${mate.key} by=${owner.key} `),
    expect.stringContaining(` add=${leaver.key} by=${owner.key} `),
    expect.stringContaining(` remove=${leaver.key} by=${owner.key} `),
    '',
    expect.stringMatching(/^secret A 20\S+Z$/),
    '',
  ])
})

describe('an outsider', () => {
  it('a version appended by an outsider is refused', async () => {
    const recipients = [owner.key, mate.key]
    const unsigned = await encodeUnsigned(forged, keyIn(other.files), { recipients })
    const fresh = pull(mate, pair)
    expect(await refusal(withText(fresh, textOf(pair) + unsigned))).toContain('different keys')
    expect(await refusal(withText(fresh, textOf(pair) + replaced))).toContain(`by ${other.key}`)
  })

  it('prepare refuses a sealed environment that an outsider edited', async () => {
    const { ciphertext, summary } = (await vaultIn(pair.files)).index
    const text = textOf(pair)
      .replace(ciphertext, forged.index.ciphertext)
      .replace(summary.revision, forged.index.summary.revision)
    expect(await keyless(withText(pair, text)).prepare()).toMatchObject({
      code: 2,
      said: expect.stringContaining('line 7: its signature is invalid'),
    })
  })

  it('a team root replaced by an outsider is refused if the machine or the chain knows the team', async () => {
    const victim = withText(pair, replaced)
    expect(await refusal(victim)).toContain(`${other.key} was added by nobody you trust`)
    expect((await victim.prepare()).code).toBe(2)
    const { flags, lines, changes } = await plan(keyless(victim), first)
    expect(flags).toEqual([`--trust ${other.key}`])
    expect(lines.join()).not.toContain('the same values')
    expect(missingFlags(changes, { trust: [mate.key] })).toEqual(flags)
    expect(missingFlags(changes, { trust: [` ${other.key}\r`] })).toEqual([])
    await afterSecrets(victim, `merge --trust \t${other.key}`, 'B=1')
  })

  it('a new machine warns on first use, and the plan names an outsider if the chain records no team', async () => {
    const victim = withText(pull(mate, pair), replaced)
    expect((await victim.run('secrets merge')).said).toMatch(`not used these secrets before`)
    const { lines } = await plan(keyless(victim))
    expect(lines).toContainEqual(expect.stringContaining(`add recipient ${other.key}`))
  })

  it('an outsider needs --trust to become the first team of an app that has a release', async () => {
    const empty = checkout({})
    await empty.prepare()
    const { release } = await plan(empty)
    for (const victim of [withText(pull(mate, pair), replaced), keyless(withText(pair, replaced))])
      expect((await plan(victim, release)).flags).toContain(`--trust ${other.key}`)
    expect((await plan(pair, release)).flags).toEqual([])
  })

  it('resealing a file that an outsider planted needs --trust', async () => {
    const elsewhere = checkout({ ...other.files, 'eigenx.toml': configOf(`0x${'cd'.repeat(20)}`) })
    const planted = await afterSecrets(elsewhere, `add-recipient ${owner.key}`)
    expect(await refusal(withText(pair, textOf(planted)), 'reseal')).toContain('reseal --trust')
  })
})

describe('a removed recipient', async () => {
  const fork = await afterSecrets(pull(leaver, three), 'B=forged')

  it('a removed recipient cannot read later values, and its version is merged only with consent', async () => {
    const merged = pull(mate, removed, fork)
    expect(await refusal(merged, 'merge')).toContain(`has a version by ${leaver.key}`)
    const taken = await afterSecrets(merged, `merge --trust ${leaver.key}`)
    expect(taken.secrets()).toEqual({ A: 'rotated', B: 'forged' })
    expect(await valuesOpenedBy(leaver.files, textOf(fork))).toMatchObject({ A: '1' })
    expect(await valuesOpenedBy(leaver.files, textOf(taken))).toEqual({})
  })

  it('a removed recipient does not come back with an old file, also after a visit to an older branch', async () => {
    const visited = await afterSecrets(pull(removed, pair), 'C=1')
    for (const old of [three, fork]) {
      expect(await refusal(pull(visited, old))).toContain(`${leaver.key} was removed`)
      expect((await plan(keyless(old), second)).flags).toContain(`--trust ${leaver.key}`)
    }
  })

  it('a removed recipient stays removed on chain through a rollback, and through a release without secrets', async () => {
    const back = planRollback({ current: second, pending: undefined }, first).content
    for (const head of [makeRelease(back), (await plan(other, second)).release])
      expect((await plan(keyless(fork), head)).flags).toContain(`--trust ${leaver.key}`)
  })

  it('a recipient’s removal is recorded by the next release, even if no value changes', async () => {
    const { lines } = await plan(await afterSecrets(three, `remove-recipient ${leaver.key}`), first)
    expect(lines).toEqual([
      'change secret the same values, encrypted again',
      `remove recipient ${leaver.key}`,
    ])
    expect(removal).toEqual(['change secret A app-only', `remove recipient ${leaver.key}`])
  })

  it('a recipient’s removal is recorded once after a merge that keeps the published ciphertext', async () => {
    const main = await afterSecrets(pull(mate, three), 'B=1')
    const { release: published } = await plan(main, first)
    const branch = await afterSecrets(three, `remove-recipient ${leaver.key}`)
    const merged = keyless(await afterSecrets(pull(branch, main, branch), 'merge'))
    const { release, lines, flags } = await plan(merged, published)
    expect([lines, flags]).toEqual([[`remove recipient ${leaver.key}`], []])
    expect((await plan(keyless(fork), release)).flags).toContain(`--trust ${leaver.key}`)
    expect((await plan(merged, release)).lines).toEqual([])
  })

  it('an outsider’s team needs --trust even if it keeps the published ciphertext', async () => {
    const signer = await signerOf(other.files)
    const team = changeTeam([strangersRoot], [owner.key, other.key], signer, 1)
    const text = await formatSecretsFile(await vaultIn(removed.files), team, signer)
    const job = keyless(withText(removed, text))
    for (const { flags } of [await plan(job, second), await plan(job, first, second)])
      expect(flags).toEqual([`--trust ${other.key}`])
  })

  it('a removed recipient can be added again by a member', async () => {
    const again = await afterSecrets(pull(mate, removed), `add-recipient ${leaver.key}`, 'B=1')
    await afterSecrets(pull(removed, again), 'C=1')
    expect((await plan(keyless(again), second)).flags).toEqual([])
  })
})

describe('a file whose readable lines git has mixed', () => {
  const without = (from: Checkout, words: string): Checkout =>
    withText(from, textOf(from).replace(new RegExp(`^team .*${words}.*\n`, 'gm'), ''))
  const secretLineOf = (from: Checkout): string => /^secret A .*\n/m.exec(textOf(from))?.[0] ?? ''

  it('opens with its lines in any order, and with the line of a replaced value', async () => {
    const merged = pull(mate, removed, await afterSecrets(three, 'rm A'))
    const text = secretLineOf(three) + textOf(merged).split('\n').reverse().join('\n')
    expect(parseSecretsFile(text, VAULT).signed).toHaveLength(2)
  })

  it('cannot hide old versions behind the line of a later value', async () => {
    const replayed = withText(three, secretLineOf(removed) + textOf(pair) + textOf(three))
    expect(await refusal(replayed)).toContain('no version has this secret')
    expect((await replayed.run('secrets merge')).said).toContain(
      'no version has the value of "secret A',
    )
  })

  it('keeps a removal whose line is missing, and only "secrets merge" repairs it', async () => {
    const reverted = without(pull(mate, removed, three), 'remove=')
    expect(await refusal(reverted)).toContain('run "secrets merge"')
    expect((await reverted.run('secrets merge')).said).toContain(`${leaver.key} stays removed`)
    expect(await recipientsOf(keyless(reverted))).toEqual([owner.key, mate.key].sort())
  })

  it('gives no secret to a recipient whose addition no reviewer could see', async () => {
    const again = await afterSecrets(pull(mate, removed), `add-recipient ${leaver.key}`)
    for (const picked of [
      without(pull(mate, pair, three), `add=${leaver.key}`),
      without(pull(mate, removed, again), `add=${leaver.key} by=${mate.key}`),
    ]) {
      expect((await picked.run('secrets merge')).said).toContain('was left out')
      expect(await valuesOpenedBy(leaver.files, textOf(picked))).toEqual({})
    }
  })

  it('keeps a removal that a hidden line undoes by joining an older team', async () => {
    const teamOf = (from: Checkout) =>
      parseSecretsFile(textOf(from), VAULT).signed[0]?.team ?? expect.unreachable()
    const [byLeaver, byOther] = [await signerOf(leaver.files), await signerOf(other.files)]
    const unmerged = teamOf(await afterSecrets(pull(mate, removed), `add-recipient ${other.key}`))
    const all = [...teamOf(three).members, other.key]
    const joined = changeTeam(
      [unmerged, changeTeam([teamOf(three)], all, byLeaver, 0)],
      all,
      byOther,
      0,
    )
    const text = await formatSecretsFile(await vaultIn(three.files), joined, byLeaver)
    const fresh = without(withText(mate, text), other.key)
    expect(textOf(fresh).match(/^team .*/gm)).toEqual(textOf(removed).match(/^team .*/gm))
    expect(await refusal(fresh, 'merge')).toContain(`has a version by ${leaver.key}`)
  })

  it('a missing team root is not taken from inside a version', async () => {
    const planted = { ...strangersRoot, author: other.key }
    const text = await formatSecretsFile(forged, planted, await signerOf(other.files))
    expect(await refusal(without(withText(mate, text), 'app='), 'merge')).toContain('is missing')
  })
})

it('a checkout without the file of a known app warns of a second team, which can be undone', async () => {
  const outdated = checkout({ ...owner.files, ...homeOf(pair) })
  const { code, said } = await outdated.run('secrets set B', '1')
  expect([code, said]).toEqual([0, expect.stringMatching(/second team.*treats 1 of/s)])
  const back = await afterSecrets(pull(outdated, pair), `merge --trust ${mate.key}`)
  for (const quiet of [back, checkout(owner.files)])
    expect(await quiet.run('secrets set B', '1')).toMatchObject({
      code: 0,
      said: expect.not.stringContaining('second team'),
    })
})

describe('honest changes', async () => {
  const added = await afterSecrets(pull(mate, pair), `add-recipient ${other.key}`)

  it('a recipient added by a member is announced once, and needs no flag', async () => {
    const own = pull(pair, await afterSecrets(pull(other, added), 'B=1'))
    expect((await own.run('secrets merge')).said).toContain(`${other.key}, added by ${mate.key}`)
    expect((await own.run('secrets merge')).said).not.toContain(other.key)
    expect(await plan(keyless(own), first)).toMatchObject({
      flags: [],
      lines: expect.arrayContaining([`add recipient ${other.key} added by ${mate.key}`]),
    })
  })

  it('team changes on two branches merge in one step', async () => {
    const merged = await afterSecrets(pull(removed, removed, added), 'merge')
    expect(await recipientsOf(merged)).toEqual([owner.key, mate.key, other.key].sort())
    expect((await plan(keyless(merged), second)).flags).toEqual([])
    await afterSecrets(pull(added, merged), 'B=1')
  })

  it('a job that makes a new key and file in every run needs no flag', async () => {
    expect((await plan(await afterSecrets(other, 'A=2'), second)).flags).toEqual([])
  })

  it('references are signed with the author’s key, which the file does not hold', async () => {
    const both = await afterSecrets(pull(mate, await afterSecrets(pair, 'set V')), 'set W')
    const held = JSON.stringify(await vaultIn(both.files)) + textOf(both)
    for (const { signing, storage } of [keyIn(owner.files), keyIn(mate.files)])
      for (const secret of [signing.d, storage]) expect(held).not.toContain(secret)
    both.files['pod.yaml'] = podOf(0, '{ name: V, value: sealed.V }, { name: W, value: sealed.W }')
    expect((await keyless(both).prepare()).code).toBe(0)
  })

  it('a damaged local record of the team is an error', async () => {
    const own = checkout(pair.files)
    for (const path of Object.keys(own.files))
      if (path.startsWith(KNOWN_TEAMS)) own.files[path] = '{'
    expect(await refusal(own)).toContain('is damaged')
  })
})

describe('an unsigned file', async () => {
  const recipients = [owner.key, mate.key, leaver.key]
  async function unsigned(from: Checkout, storage = '11', list = recipients): Promise<Checkout> {
    const copy = checkout(from.files)
    await makeUnsigned(copy, { recipients: list, storage: storage.repeat(32) })
    return copy
  }
  const [old, oldBranch] = [await unsigned(three), await unsigned(await afterSecrets(three, 'B=2'))]
  const { release: onChain } = await plan(old)
  const upgraded = await afterSecrets(old, 'C=3')

  it('an unsigned file is published without a flag only if nothing changed, or a personal key verifies it', async () => {
    expect((await plan(keyless(old), onChain)).lines).toEqual([])
    const own = await afterSecrets(owner, 'A=2')
    await makeUnsigned(own)
    expect((await plan(own, onChain)).flags).toEqual([])
    for (const one of [keyless(own), oldBranch])
      expect(await plan(one, onChain)).toMatchObject({
        flags: ['--replace-secrets'],
        lines: [expect.stringContaining('cannot be verified')],
      })
    expect((await plan(old)).lines).toContain('add wallet unknown source')
  })

  it('an unsigned file is upgraded to the values that it holds, whatever its header has sealed', async () => {
    const { content } = await vaultIn(three.files)
    const text = await encodeUnsigned({ ...forged, content }, keyIn(other.files), { recipients })
    const signed = await afterSecrets(withText(old, text), 'upgrade')
    const { release, lines } = await plan(keyless(signed), onChain)
    expect(decrypt(APP, release.encryptedEnv)).toEqual({ A: '1' })
    expect(lines[0]).toContain('only secrets.jwe itself says')
  })

  it('an unsigned file merges with its upgrade, and two upgrades of it merge', async () => {
    for (const branch of [oldBranch, await afterSecrets(pull(mate, oldBranch), 'upgrade')]) {
      const merged = await afterSecrets(pull(upgraded, upgraded, branch), 'merge')
      expect(merged.secrets()).toEqual({ A: '1', B: '2', C: '3' })
      expect((await plan(keyless(merged), (await plan(upgraded)).release)).flags).toEqual([])
    }
  })

  it('an unsigned file needs consent if its key is unknown, or a removed recipient has it', async () => {
    const without = await afterSecrets(upgraded, `remove-recipient ${leaver.key}`)
    const hidden = await unsigned(await afterSecrets(three, 'B=2'), '11', [owner.key, mate.key])
    for (const [signed, branch] of [
      [upgraded, await unsigned(await afterSecrets(three, 'B=2'), '22')],
      [without, oldBranch],
      [without, hidden],
    ] as const) {
      expect(await refusal(pull(mate, signed, branch))).toContain('--accept-unsigned')
      expect(await refusal(pull(signed, branch))).toContain('--accept-unsigned')
      const laundered = await afterSecrets(pull(mate, branch), 'upgrade')
      expect((await plan(laundered, (await plan(signed)).release)).flags).not.toEqual([])
    }
    await afterSecrets(pull(without, without, hidden), 'merge --accept-unsigned')
  })

  it('keeps only the recipients of both unsigned branches, and names the others', async () => {
    const merged = pull(old, old, await unsigned(pair, '22', [owner.key, mate.key]))
    expect((await merged.run('secrets merge')).said).toContain(
      `${leaver.key} is a recipient on only`,
    )
    expect(await valuesOpenedBy(leaver.files, textOf(merged))).toEqual({})
  })

  it('an unsigned file is not merged with a line whose author knows only the public signing key', async () => {
    const { signing, storage } = keyIn(other.files)
    const key = { storage, signing: { ...keyIn(owner.files).signing, d: signing.d } }
    const line = await encodeUnsigned(forged, key, { recipients })
    expect(await refusal(withText(old, textOf(old) + line))).toContain('opens all of them')
  })

  it('cannot give one variable the reference of another', async () => {
    const vault = await vaultIn((await afterSecrets(owner, 'set V', 'set W')).files)
    vault.index.references.V = vault.index.references.W ?? ''
    const text = await encodeUnsigned(vault, keyIn(other.files))
    expect(await refusal(keyless(withText(old, text)), 'list')).toContain('damaged')
  })
})

describe('the line "mnemonic" of eigenx.toml', () => {
  const appWith = (line: string) => checkout({ 'eigenx.toml': `${line}\r\n${configOf(APP)}` })
  const lineOf = ({ files }: Checkout) => String(files['eigenx.toml']).split('\r\n')[0]

  it('a mnemonic setting that "init" wrote follows the wallet’s source', async () => {
    const app = appWith(formatMnemonicLine(false))
    const { said } = await app.run('secrets import -', `MNEMONIC=${WORDS[0]}`)
    expect([lineOf(app), said]).toEqual([
      formatMnemonicLine(true),
      expect.stringContaining('now has mnemonic = "imported"'),
    ])
    expect((await app.run('release rotate --derive-mnemonic')).code).toBe(0)
    expect(lineOf(app)).toBe(formatMnemonicLine(false))
    expect(app.files['eigenx.toml']).toContain('key_generations = [1, 0]')
  })

  it('a mnemonic setting that the user wrote changes only when a command names MNEMONIC', async () => {
    const app = appWith("mnemonic = 'derived' # ours")
    await app.run('secrets import -', `MNEMONIC=${WORDS[0]}`)
    expect((await app.prepare()).said).toContain('has a secret MNEMONIC')
    await app.run('secrets set MNEMONIC', WORDS[0])
    expect(lineOf(app)).toBe('mnemonic = "imported" # ours')
    await app.run('secrets rm MNEMONIC')
    expect(lineOf(app)).toBe('mnemonic = "derived" # ours')
  })
})
