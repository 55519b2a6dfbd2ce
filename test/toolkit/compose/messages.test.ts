import { expect, it } from 'vitest'
import { deployFiles } from '../release/deploy-kit.ts'
import { converted, INIT, ioOf, LOCK } from './follow-kit.ts'

const SOURCES = {
  'compose.yaml': 'services:\n  app: { image: a, environment: [TOKEN, LEVEL=info] }\n',
  '.env': 'TOKEN=example-token',
}

it('the suggested deploy of an app with .env has --env-file', async () => {
  const app = await converted(SOURCES)
  expect(app.text('pod.yaml')).toMatch(/^# .*deploy --env-file/)
  expect(await app.run(INIT)).toContain('Next:\n  eigenx-tee deploy --env-file .env')
})

it('a dry run names an unread .env once, and claims no update', async () => {
  const app = await converted(SOURCES)
  app.edit('pod.yaml', /image: .*/, `image: a@sha256:${'ee'.repeat(32)}`)
  const dryRun = async (flags = {}) => {
    const said: string[] = []
    const steps = { check: async () => ['stop here'] }
    await deployFiles(app.files, { dryRun: true, ...flags }, ioOf(app.files, said), steps)
    return said
  }
  expect((await dryRun()).filter((line) => line.includes('not read'))).toEqual([
    expect.stringContaining('--env-file'),
  ])
  app.edit('compose.yaml', 'info', 'debug')
  expect((await dryRun({ envFile: '.env' })).join()).toContain('has changes for pod.yaml')
})

it('the comments of an earlier version are no change of pod.yaml', async () => {
  const app = await converted(SOURCES)
  for (const path of ['pod.yaml', LOCK]) app.edit(path, '# Off, because', '# Older words')
  const before = app.text('pod.yaml')
  await app.run(INIT)
  expect(app.text('pod.yaml')).toBe(before)
})

it('an import claims no old value for a secret that has none', async () => {
  const app = await converted(SOURCES)
  for (const name of ['secrets.jwe', 'encryptedEnv.hex']) delete app.files[`release/${name}`]
  app.files['.env'] = 'OTHER=example-other'
  const said = await app.run('secrets import .env')
  expect(said).toContain('without converting')
  expect(said).not.toContain('keep their old values')
})
