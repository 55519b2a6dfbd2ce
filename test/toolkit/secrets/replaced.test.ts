/** An old `.env` must not bring back a value that somebody has replaced. */
import { expect, test } from 'vitest'
import * as z from 'zod'
import { formatSecretsFile, parseSecretsFile } from '../../../toolkit/secrets/file.ts'
import { decryptWith, readDeveloperKey } from '../../../toolkit/secrets/keys.ts'
import { joinReplaced } from '../../../toolkit/secrets/replaced.ts'
import { type Checkout, checkout, readerOf } from '../release/kit.ts'
import { afterSecrets, person, pull, textOf } from '../release/team-kit.ts'
import { VAULT, vaultIn } from '../release/unsigned.ts'

const LEAKED = 'TOKEN=leaked-value\n'
const [alice, bob] = [await person(), await person()]
await alice.run('secrets import -', LEAKED)
await alice.run(`secrets add-recipient ${bob.key}`)
const rotated = await afterSecrets(alice, 'TOKEN=new-value')

async function expectRefusal(folder: Checkout, env = LEAKED): Promise<void> {
  const { code, said, files } = await folder.run('secrets import -', `${env}OTHER=1`)
  expect([code, files.size]).toEqual([2, 0])
  expect(said).toMatch(/old value of TOKEN.*secrets set TOKEN/)
  expect(said).not.toContain('-value')
}

test('a teammate’s old .env is refused, but a new value and "secrets set" are not', async () => {
  const folder = pull(bob, rotated)
  await expectRefusal(folder)
  await expectRefusal(folder, 'TOKEN=" leaked-value "\n')
  expect((await folder.run('secrets import -', 'TOKEN=newest-value')).said).not.toContain('warning')
  await expectRefusal(folder, 'TOKEN=new-value\n')
  await folder.run('secrets set TOKEN', 'leaked-value')
  expect((await folder.run('secrets import -', `${LEAKED}OTHER=1`)).code).toBe(0)
  expect(folder.secrets()).toEqual({ TOKEN: 'leaked-value', 'eigenx/env/OTHER': '1' })
})

test('a removed secret stays removed, also after other changes', async () => {
  await expectRefusal(
    await afterSecrets(alice, 'rm TOKEN', 'B=1', `remove-recipient ${bob.key}`, 'reseal'),
  )
})

test('a merge keeps what either branch replaced, and the value that loses a conflict', async () => {
  const other = await afterSecrets(pull(bob, alice), 'B=1')
  await expectRefusal(pull(bob, other, rotated))
  const prepared = pull(bob, rotated, other)
  expect((await prepared.prepare()).code).toBe(0)
  await expectRefusal(prepared)

  const rival = await afterSecrets(other, 'TOKEN=rival-value')
  const settled = await afterSecrets(pull(bob, rival, rotated), 'TOKEN=rival-value')
  await expectRefusal(settled, 'TOKEN=new-value\n')
  expect((await settled.run('secrets import -', 'TOKEN=rival-value')).code).toBe(0)
})

test('the hashes are only in the encrypted part, whose members are those that 0.6.0 allows', async () => {
  const [hash = ''] = (await vaultIn(rotated.files)).replaced?.get('TOKEN') ?? []
  expect(hash).toMatch(/ [\w-]{22}$/)
  expect(Object.values(rotated.files).join()).not.toContain(hash.slice(-22))
  const [version] = parseSecretsFile(textOf(rotated), VAULT).signed
  const key = (await readDeveloperKey(readerOf(rotated.files), undefined)) ?? expect.unreachable()
  const text = z.string()
  const plaintext = { author: text, team: text, values: z.record(text, text), seed: text }
  z.strictObject(plaintext).parse(await decryptWith(key, version?.values ?? ''))
})

test('the file’s size does not show that a value has returned', async () => {
  const again = await afterSecrets(rotated, 'TOKEN=leaked-value', 'TOKEN=x')
  const fresh = await afterSecrets(rotated, 'TOKEN=unique-value', 'TOKEN=x')
  expect(textOf(again).length).toBe(textOf(fresh).length)
})

test('import warns if an older version has dropped the hashes', async () => {
  const key = (await readDeveloperKey(readerOf(rotated.files), undefined)) ?? expect.unreachable()
  const team = parseSecretsFile(textOf(rotated), VAULT).signed[0]?.team ?? expect.unreachable()
  const vault = { ...(await vaultIn(rotated.files)), replaced: undefined }
  const signer = { identity: key.identities[0] ?? '', recipient: key.recipient }
  const folder = checkout({
    ...rotated.files,
    [VAULT]: await formatSecretsFile(vault, team, signer),
  })
  const { code, said } = await folder.run('secrets import -', LEAKED)
  expect([code, said]).toEqual([0, expect.stringContaining('keep no record of replaced values')])
})

test('a secret keeps its newest 256 hashes', () => {
  const records = Array.from({ length: 300 }, (_, at) => `${(at + 1).toString(36)}-00 hash`)
  const joined = joinReplaced(new Map([['A', records.toReversed()]]), new Map([['A', records]]))
  expect(joined.get('A')).toEqual(records.slice(-256))
})
