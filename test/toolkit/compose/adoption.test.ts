/** The folder that 0.8.0 converted and deployed, before and after `init --compose` adopts it. */
import { readdirSync, statSync } from 'node:fs'
import { afterAll, expect, it } from 'vitest'
import { SECRETS_KEY } from '../../../toolkit/secrets/keys.ts'
import { openFixture } from '../../kit/releases.ts'
import { appOf, containersOf, IMPORT, INIT, LOCK } from './follow-kit.ts'

const fixture = openFixture('b286ed7d')
afterAll(() => fixture.remove())

function oldApp() {
  const paths = readdirSync(fixture.path('converted'), { recursive: true, encoding: 'utf8' })
  const files = paths
    .filter((path) => statSync(fixture.path(`converted/${path}`)).isFile())
    .map((path) => [path, `${fixture.read(`converted/${path}`)}`])
  const key = `${fixture.read('.config/eigenx-tee/secrets-key.json')}`
  return appOf({ ...Object.fromEntries(files), [SECRETS_KEY]: key })
}

it('an import suggests no removal of a secret in use, and names a copy of a changed password', async () => {
  const app = oldApp()
  app.edit('.env', 'the/mail+password=', 'another/password')
  const said = await app.run(IMPORT)
  expect(said).toContain('the old value of SMTP_PASSWORD is still in WEB_SMTP_URL')
  expect(said).not.toContain('secrets rm')
  expect(app.files).not.toHaveProperty([LOCK])
})

it('adopting changes nothing but the lock file, and the app then follows its files', async () => {
  const app = oldApp()
  app.edit('pod.yaml', '10Gi', '77Gi')
  const before = { ...app.files }
  await app.run(`${INIT} --disclose`)
  for (const path of Object.keys(before)) expect(app.files[path], path).toBe(before[path])
  app.edit('compose.yaml', 'LOG_LEVEL: info', 'LOG_LEVEL: debug')
  app.edit('.env', 'the/mail+password=', 'another/password')
  await app.run(IMPORT)
  expect(containersOf(app.text('pod.yaml'), {}).web?.LOG_LEVEL).toBe('debug')
  expect(app.text('pod.yaml')).toContain('77Gi')
  expect((await app.sealed()).get('WEB_SMTP_URL')).toBe('smtp://app:another/password@mail.example')
})

it('adopting seals an edited env_file, but keeps what "secrets set" has replaced', async () => {
  const app = oldApp()
  await app.run('secrets set SIGNING_KEY', 'set by name')
  app.files['web.env'] = 'API_TOKEN=rotated\n'
  expect(await app.run(INIT)).toContain('SIGNING_KEY keeps the value')
  const sealed = await app.sealed()
  expect([sealed.get('SIGNING_KEY'), sealed.get('API_TOKEN')]).toEqual(['set by name', 'rotated'])
})

it('a copy that the two readers of .env caused follows its variable', async () => {
  const app = oldApp()
  await app.run('secrets set DB_PASSWORD_2', 'a#b')
  app.edit('pod.yaml', /DB_PASSWORD\b/g, 'DB_PASSWORD_2')
  app.edit('.env', 'the-database_password', 'rotated')
  await app.run(INIT)
  expect((await app.sealed()).get('DB_PASSWORD_2')).toBe('rotated')
})

it('adopting replaces no secret with a .env that the user has not named', async () => {
  const app = oldApp()
  app.edit('.env', 'the-database_password', 'development')
  expect(await app.refused('init --compose compose.yaml')).toContain('would replace DB_PASSWORD,')
})
