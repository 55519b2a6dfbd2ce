// biome-ignore-all lint/suspicious/noTemplateCurlyInString: placeholders
/** Follows each piece of advice about a credential. The container must get the value, and no public text may have it. */
import { expect, it } from 'vitest'
import type { Files } from '../release/kit.ts'
import { INIT, PREPARE, SETTINGS, strictApp } from './follow-kit.ts'
import { app as composeOf } from './kit.ts'

type App = ReturnType<typeof strictApp>
type Step = (app: App) => unknown

const VALUE = 'Hd3madeUp8Kc5Ws1Ye7Qm'
const COMPOSE = 'compose.yaml'
const ENV = { '.env': `PW=${VALUE}` }
const OLDER = { 'eigenx.release.toml': SETTINGS }
const service = (keys: string, top = '') => ({ [COMPOSE]: composeOf(keys, top) })
const mounted = (a: string, top = '') => ({ ...service('volumes: [./a:/etc/a]', top), a })
const publicFile = (a: string) => mounted(a, 'configs: { a: { file: a } }')
const url = (password: string) => service(`environment: { URL: "db://u:${password}@db" }`)
const PLAIN = publicFile(`password: ${VALUE}`)
const FILLED = publicFile('password: ${sealed.PW}')

const write =
  (path: string, old: string | RegExp, now: string): Step =>
  (app) =>
    app.edit(path, old, now)
const toEnv: Step = (app) => Object.assign(app.files, ENV)
const seal = write(COMPOSE, /$/, 'secrets: { NAME: { file: ./a } }')
const raise = write('eigenx.release.toml', '0.9', '0.10')
const passVariable = write(COMPOSE, 'volumes', 'environment: [PW]\n    volumes')
const throughShell = write(COMPOSE, /run .*/, `[sh, -c, 'exec run "\${PW}"']`)

it.each<[advice: string, Files, ...Step[]]>([
  ['write ${NAME} in its place', url(VALUE), toEnv, write(COMPOSE, VALUE, '${PW}')],
  [
    'a variable with the value sealed.NAME',
    url(VALUE),
    toEnv,
    write(COMPOSE, /db:.*@db/, 'sealed.PW'),
  ],
  ['let a shell read it', service(`command: run --password ${VALUE}`), toEnv, throughShell],
  ['Let a shell expand it', { ...ENV, ...service('command: run ${PW}') }, throughShell],
  ['write ${NAME}.', url('${sealed.PW}'), toEnv, write(COMPOSE, 'sealed.', '')],
  [
    'Put PW into .env, and write ${PW}',
    { ...ENV, ...url('$${sealed.PW}') },
    write(COMPOSE, '${sealed.', '{'),
  ],
  ['write ${PW} in the Compose file', { ...ENV, ...url('$${PW}') }, write(COMPOSE, '$$', '$')],
  [
    'write ${PW} in the Compose file',
    { ...ENV, ...url('sealed.PW') },
    write(COMPOSE, 'sealed.PW', '${PW}'),
  ],
  ['Use the secret there', { ...ENV, ...url(VALUE) }, write(COMPOSE, VALUE, '${PW}')],
  [
    'into single quotes',
    { ...url('${PW}'), '.env': `PW=a$${VALUE}` },
    write('.env', /a.*/, `'a$${VALUE}'`),
  ],
  ['write ${sealed.NAME} in the file', PLAIN, toEnv, write('a', VALUE, '${sealed.PW}')],
  [
    'let a script read a variable',
    mounted(`#!/bin/sh\nrun --password ${VALUE}`),
    toEnv,
    write('a', VALUE, '$PW'),
    passVariable,
  ],
  [
    'Give the container the variable PW',
    { ...ENV, ...mounted('#!/bin/sh\nrun $PW') },
    passVariable,
  ],
  ['To seal a whole file, list it', PLAIN, seal],
  ['secrets: { NAME: { file: PATH } }', { ...PLAIN, ...OLDER }, seal],
  ['secrets: { NAME: { file: PATH } }', mounted(`"app" "${VALUE}"`), seal],
  [
    'write ${sealed.PW} in the file',
    { ...ENV, ...mounted('key: ${PW}') },
    write('a', 'PW', 'sealed.PW'),
  ],
  [
    'in the file. To have placeholders',
    { ...ENV, ...OLDER, ...mounted('key: ${PW}') },
    write('a', 'PW', 'sealed.PW'),
    raise,
  ],
  ['is not replaced. To have placeholders', { ...ENV, ...OLDER, ...FILLED }, raise],
  [
    'write exactly ${sealed.PW}',
    { ...ENV, ...mounted('key: sealed.PW') },
    write('a', 'sealed.PW', '${sealed.PW}'),
  ],
  [
    'Write exactly ${sealed.NAME}',
    { ...ENV, ...mounted('key: ${sealed.PW:-x}') },
    write('a', ':-x', ''),
  ],
  ['give it a value in .env', FILLED, toEnv],
  ['Run "secrets set PW"', FILLED, (app) => app.run('secrets set PW', VALUE)],
  [
    'secrets set PW FILE',
    service('secrets: [pw]', 'secrets: { pw: { external: true } }'),
    (app) => app.run('secrets set PW', VALUE),
  ],
  [
    'put a space after its ${',
    { ...ENV, ...mounted('"${sealed.PW}" + `${sealed.length}`') },
    write('a', 'sealed.l', ' sealed.l'),
  ],
  ['Choose another value', { ...FILLED, '.env': 'PW=a b' }, toEnv],
  [
    'write the value into the file, and list the file under "secrets"',
    { ...FILLED, '.env': `PW=a ${VALUE}` },
    write('a', '${sealed.PW}', `a ${VALUE}`),
    seal,
  ],
  ['Write the value itself there', { ...ENV, ...mounted('sealed.PW') }, write('a', /.+/, VALUE)],
])('%s (%#)', async (advice, files, ...steps) => {
  const app = strictApp(files)
  app.edit('eigenx.release.toml', /^/, 'disclose = true\n')
  const first = await app.attempt(INIT)
  expect(first.said.includes(advice) ? first.said : (await app.attempt(PREPARE)).said).toContain(
    advice,
  )
  for (const step of steps) await step(app)
  const said = (await app.run(INIT)) + (await app.run(PREPARE))
  expect(said).not.toMatch(/VARIABLE_PLACEHOLDER|PLAIN_CREDENTIAL|credentials|also public/)
  expect(Object.values(app.pod().app ?? {}).join()).toContain(VALUE)
  expect(said + app.committed()).not.toContain(VALUE)
})

it('the advice for the wallet gives the container the wallet', async () => {
  const app = strictApp(mounted('${sealed.MNEMONIC}'))
  const [, line] = /write "(.*)" under environment/.exec(await app.refused(INIT)) ?? []
  app.edit(COMPOSE, /volumes.*/, `environment: { ${line} }`)
  await app.run(INIT)
  await app.run(PREPARE)
  expect(app.text('pod.yaml')).toMatch(/value: "?sealed\.MNEMONIC/)
})
