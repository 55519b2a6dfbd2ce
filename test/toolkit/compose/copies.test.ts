/** A file that repeats a secret of another file, when one conversion meets both for the first time. */
import { expect, it } from 'vitest'
import { converted, INIT, strictApp } from './follow-kit.ts'
import { app as composeOf } from './kit.ts'

const VALUE = 'Xq7madeUp4Tz9Lw2Rb6Vn'
const USERS = `"app" "${VALUE}"\n`

it.each([
  ['a copy of a file', 'a', 'd/users', USERS],
  ['the password of an entry', 'db_password', 'db', VALUE],
  ['the password of a file', 'a', 'db_password.txt', VALUE],
])('%s of a folder under secrets is sealed', async (_, key, path, text) => {
  const app = await converted({
    'compose.yaml': composeOf('volumes: [./b:/b:ro]', `secrets: { ${key}: { file: ./conf } }`),
    [`conf/${path}`]: text,
    b: USERS,
    '.env': '',
  })
  expect(app.pod()).toMatchObject({ app: { '/b': USERS } })
  expect(app.committed()).not.toContain(VALUE)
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
