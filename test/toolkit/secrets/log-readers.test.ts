import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from 'age-encryption'
import { expect, test } from 'vitest'
import { resolveLogReaders } from '../../../toolkit/secrets/log-readers.ts'
import type { StoredSecrets } from '../../../toolkit/secrets/store.ts'
import { scopeOf, startTeam } from '../../../toolkit/secrets/team.ts'
import { APP, checkout, MASTER_PUBLIC_KEY } from '../release/kit.ts'
import { makeUnsigned, VAULT } from '../release/unsigned.ts'

const SETTINGS = 'eigenx.release.toml'
const newRecipient = async () => identityToRecipient(await generateX25519Identity())
const hybrid = await identityToRecipient(await generateHybridIdentity())
const [mate, auditor] = [await newRecipient(), await newRecipient()]

test('the logs follow the secrets’ recipients, and only another reader is a warning', async () => {
  const { files, run, prepare } = checkout()
  const own = (await run('secrets public-key')).text
  files[SETTINGS] = `[prepare]\nlogs_to = ["team", "${own}", "${auditor}"]\n`
  const expectReaders = async (...readers: string[]) => {
    const { text } = await prepare()
    expect(String(files['release/initdata.toml']).match(/age1\w+/g)).toEqual(readers.sort())
    expect(text.match(/^warn +LOG_RECIPIENT.*\n.*/gm)).toEqual([expect.stringContaining(auditor)])
  }
  await expectReaders(own, auditor)
  await run(`secrets add-recipient ${mate}`)
  expect(files[SETTINGS]).not.toContain(own)
  await expectReaders(own, mate, auditor)
  expect((await run(`secrets remove-recipient ${mate}`)).said).toContain('reads the logs until')
  await expectReaders(own, auditor)
})

test('remove-recipient takes the key out of a list of its own', async () => {
  const { files, run } = checkout({ [SETTINGS]: `[prepare]\r\nlogs_to = "${mate}"\r\n` })
  await run(`secrets add-recipient ${mate}`)
  expect((await run(`secrets remove-recipient ${mate}`)).said).toContain('from logs_to')
  expect(files[SETTINGS]).toBe('[prepare]\r\nlogs_to = [\r\n  "team",\r\n]\r\n')
})

test.each<[string, StoredSecrets]>([
  ['an unsigned file’s recipient', { encryptedEnv: '', recipients: [mate] }],
  [
    'a post-quantum key',
    {
      encryptedEnv: '',
      team: startTeam(scopeOf({ appId: APP, masterPublicKey: MASTER_PUBLIC_KEY }), [hybrid], 0),
    },
  ],
])('%s gets no logs, with a warning', (_, secrets) => {
  const { recipients, review } = resolveLogReaders(['team'], secrets)
  expect([recipients, review([])]).toMatchObject([[], [{ code: 'LOGS_UNREADABLE' }]])
})

test('unsigned versions that merge with each other choose no reader', async () => {
  const project = checkout({ [SETTINGS]: '[prepare]\nlogs_to = ["team"]\n' })
  const { files, run, prepare } = project
  await run('secrets set A --app-only', '1')
  const recipients = [(await run('secrets public-key')).text, mate]
  const twin = checkout({ ...files })
  for (const one of [project, twin]) await makeUnsigned(one, { recipients })
  files[VAULT] = `${files[VAULT]}${twin.files[VAULT]}`
  const { text } = await prepare()
  expect(files['release/initdata.toml']?.toString().includes(mate)).toBe(false)
  expect(text).toContain('LOGS_UNREADABLE')
})
