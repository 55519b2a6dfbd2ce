/** Folders that 0.9.0 and 0.10.0 converted: lock files with public and sealed files, and short initdata. */
import { readdirSync, statSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { LACKS_RULES, parseAnnotation } from '../../policy/initdata/short-form.ts'
import { SECRETS_KEY } from '../../toolkit/secrets/keys.ts'
import { openFixture, type Release } from '../kit/releases.ts'
import { appOf, containersOf, IMPORT } from '../toolkit/compose/follow-kit.ts'

function readFolder(release: Release, folder: string) {
  const fixture = openFixture(release)
  const files = Object.fromEntries(
    readdirSync(fixture.path(folder), { recursive: true, encoding: 'utf8' })
      .filter((path) => statSync(fixture.path(`${folder}/${path}`)).isFile())
      .map((path) => [path, `${fixture.read(`${folder}/${path}`)}`]),
  )
  files[SECRETS_KEY] = `${fixture.read('.config/eigenx-tee/secrets-key.json')}`
  fixture.remove()
  return files
}

const files = readFolder('4196458b', 'locked')
const ask = () => expect.unreachable('a question about a file that the folder has')

test('the short form expands to the release’s initdata', () => {
  const [, value = ''] = /cc_init_data"?: (.+)/.exec(files['release/pod.yaml'] ?? '') ?? []
  const annotation = Buffer.from(parse(value))
  expect(parseInitdata(annotation).data['policy.rego']).toContain(LACKS_RULES)
  expect(`${Buffer.from(parseAnnotation(annotation).toml)}`).toBe(files['release/initdata.toml'])
})

test.each(['0.9', '0.10'])(
  'with strict = "%s", each file stays public or sealed',
  async (level) => {
    const settings = `${files['eigenx.release.toml']}`.replace('"0.9"', `"${level}"`)
    const app = appOf({ ...files, 'eigenx.release.toml': settings }, { ask })
    app.files['web.conf'] = 'workers = 8\n'
    app.files['users.txt'] = 'admin another-password\n'
    await app.run(IMPORT)
    const { web } = containersOf(app.text('pod.yaml'), Object.fromEntries(await app.sealed()))
    expect(web).toMatchObject({
      API_TOKEN: 'the-token-of-dotenv',
      '/etc/web.conf': 'workers = 8\n',
      '/etc/literal.conf':
        level === '0.9' ? files['literal.conf'] : 'example = the-token-of-dotenv\n',
      '/etc/tls.key': files['tls.key'],
      '/srv/site/index.html': files['site/index.html'],
      '/srv/data': 'volume @local/data',
      '/run/secrets/users': 'admin another-password\n',
    })
    expect(app.text('pod.yaml')).toContain('workers = 8')
    expect(app.committed()).not.toMatch(/another-password|PRIVATE KEY/)
  },
)

test('the answers of 0.10.0 hold, also for a file that is mounted again', async () => {
  const app = appOf(readFolder('e65680c7', 'answered'), { ask })
  app.files['compose.yaml'] += '      - ./debug.conf:/etc/debug.conf:ro\n'
  app.files['users.txt'] = 'alice bob charlotte\n'
  await app.run(IMPORT)
  const { web } = containersOf(app.text('pod.yaml'), Object.fromEntries(await app.sealed()))
  expect(web).toMatchObject({
    '/etc/web.conf': 'token = the-token-of-dotenv\n',
    '/etc/users.txt': 'alice bob charlotte\n',
  })
  expect(app.text('pod.yaml')).toContain('level = 3')
  expect(app.committed()).not.toMatch(/charlotte|the-token-of-dotenv/)
})
