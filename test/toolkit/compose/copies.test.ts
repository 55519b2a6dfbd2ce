/** A file that repeats a secret of another file, when one conversion meets both for the first time. */
import { expect, it } from 'vitest'
import { converted, INIT, strictApp } from './follow-kit.ts'
import { app as composeOf } from './kit.ts'

const VALUE = 'Xq7madeUp4Tz9Lw2Rb6Vn'
const USERS = `"app" "${VALUE}"\n`

const projectOf = (secret: string, path: string, text: string) => ({
  'compose.yaml': composeOf('volumes: [./b:/b:ro]', `secrets: { ${secret} }`),
  [`conf/${path}`]: text,
  b: USERS,
  '.env': '',
})

it.each([
  ['a copy of a file in a folder', './conf', 'd/users', USERS],
  ['the password of a file in a folder', './conf', 'db_password.txt', VALUE],
  ['the password of a single file', './conf/db.password', 'db.password', VALUE],
])('%s under secrets is sealed', async (_, listed, path, text) => {
  const app = strictApp(projectOf(`a: { file: ${listed} }`, path, text))
  await app.run(INIT)
  expect(app.pod()).toMatchObject({ app: { '/b': USERS } })
  expect(app.committed()).not.toContain(VALUE)
})

it('a user name in a folder under secrets seals no other file', async () => {
  const app = strictApp(projectOf('db_secret: { file: ./conf }', 'username', VALUE))
  await app.run(INIT)
  expect(app.committed()).toContain(VALUE)
})

it('with an older strict, a public copy of a file in such a folder stays public', async () => {
  const app = await converted(projectOf('a: { file: ./conf }', 'ca.crt', USERS))
  expect(app.committed()).toContain(VALUE)
})

it('a config with the password of a mounted key file is sealed', async () => {
  const app = strictApp({
    'compose.yaml': composeOf(
      'volumes: [./b:/b:ro, ./c:/c:ro, ./password.txt:/p:ro]',
      'configs: { b: { file: ./b }, c: { file: ./c } }',
    ),
    'password.txt': `${VALUE}\n`,
    b: USERS,
    c: 'level = 1',
  })
  await app.run(INIT)
  expect(app.committed()).not.toContain(VALUE)
  expect(app.committed()).toContain('level = 1')
})
