// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the texts under test have placeholders
/** Secrets inside variables and files, in the developer's commands. */
import { describe, expect, it } from 'vitest'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { containerEnvironment } from '../../../toolkit/sim/run.ts'
import { type Checkout, checkout, committed, podOf } from './kit.ts'

const SETTINGS =
  '[pins]\nmethods = ["eigenx-snp"]\nmin_binding = "launch"\n[prepare]\nguarded_start = true\n'
const URL = 'postgres://app:${sealed.TOKEN}@localhost/app'
const MISFIT = 'x@other.example.com/'
const variable = (name: string, value: string): string => podOf(0, JSON.stringify({ name, value }))
const withFile = (
  text: string,
  pod = podOf(0),
): string => `${pod}      volumeMounts: [{ name: v, mountPath: /conf }]
  volumes: [{ name: v, configMap: { name: v } }]
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: v }, data: { a: ${JSON.stringify(text)} } }
`
const appWith = (pod: string, settings = SETTINGS): Checkout =>
  checkout({ 'pod.yaml': pod, 'eigenx.release.toml': settings })

async function warningsOf(pod: string, settings = SETTINGS): Promise<string> {
  const app = appWith(pod, settings)
  await app.run('secrets set TOKEN', 'example-value')
  const { code, text, said } = await app.prepare()
  expect(code, text + said).toBe(0)
  return text
}

describe.each([
  ['DATABASE_URL', variable('DATABASE_URL', URL), 'value'],
  ['/conf/a', withFile(`url = ${URL}`), 'file'],
])('a secret inside %s', (name, pod, whole) => {
  const refusal = new RegExp(
    `TOKEN could change .* in ${name}, .* store the whole ${whole} as one secret`,
  )

  it('must exist, is then used without a warning, and stays out of the folder', async () => {
    const app = appWith(pod, `strict = "0.8"\ndisclose = true\n${SETTINGS}`)
    expect((await app.prepare()).text).toContain('no secret for sealed.TOKEN')
    expect((await app.run('secrets import -', 'TOKEN=example-value')).said).not.toContain(
      'no container',
    )
    const { code, text } = await app.prepare()
    expect([code, text.match(/VARIABLE_PLACEHOLDER|SECRET_UNUSED|PLAIN_CREDENTIAL/)]).toEqual([
      0,
      null,
    ])
    expect(Object.values(app.files).join()).not.toContain('example-value')
  })

  it.each([
    ['set TOKEN', MISFIT],
    ['set TOKEN --provider kbs', '443/'],
    ['set TOKEN --allow-empty', ''],
    ['import -', `OTHER=1\nTOKEN=${MISFIT}`],
  ])('is not sealed by "secrets %s" if it does not fit', async (command, input) => {
    const app = appWith(pod)
    const { code, said } = await app.run(`secrets ${command}`, input)
    expect([code, app.files['release/secrets.jwe']]).toEqual([2, undefined])
    expect(said).toMatch(refusal)
    expect(said).not.toMatch(/other\.example|443/)
  })

  it.each(['', '--provider kbs'])(
    'that was sealed earlier with %j is checked by each later command',
    async (flags) => {
      const app = appWith(podOf(0))
      await app.run(`secrets set TOKEN ${flags}`, MISFIT)
      app.files['pod.yaml'] = pod
      expect(await app.prepare()).toMatchObject({ code: 1, text: expect.stringMatching(refusal) })
      for (const command of ['secrets reseal', 'secrets merge'])
        expect(await app.run(command)).toMatchObject({
          code: 0,
          said: expect.stringMatching(refusal),
        })
      // A job without a secrets key cannot read the value.
      expect((await checkout(committed(app)).prepare()).code).toBe(0)
    },
  )

  it('that changed after "release prepare" is not published', async () => {
    const app = appWith(pod)
    await app.run('secrets set TOKEN', 'example-value')
    await app.prepare()
    delete app.files['pod.yaml']
    expect(await app.run('secrets set TOKEN', MISFIT)).toMatchObject({
      code: 0,
      said: expect.stringMatching(refusal),
    })
    expect(await app.run('release publish release --dry-run')).toMatchObject({
      code: 2,
      said: expect.stringMatching(refusal),
    })
  })
})

it('a token with dots fits outside a URL, and its placeholder is no plain credential', async () => {
  const app = appWith(
    variable('API_TOKEN', 'Bearer ${sealed.TOKEN}'),
    `disclose = true\n${SETTINGS}`,
  )
  expect((await app.run('secrets set TOKEN', 'a.b+c/d=')).code).toBe(0)
  expect(await app.prepare()).toMatchObject({
    code: 0,
    text: expect.not.stringContaining('PLAIN_CREDENTIAL'),
  })
  const initdata = parseInitdata(Buffer.from(app.files['release/initdata.toml'] ?? ''))
  expect(await containerEnvironment(initdata, '', undefined)).toEqual({
    API_TOKEN: 'Bearer ${sealed.TOKEN}',
  })
})

it.each([variable('CODE', 'n = ${sealed.length}'), withFile('price = `$${sealed.length}`')])(
  'a text whose placeholder names no secret stays as in 0.7.0 with a warning, unless the folder is strict, case %#',
  async (pod) => {
    const app = appWith(pod, `strict = "0.7"\n${SETTINGS}`)
    await app.run('secrets set TOKEN', 'example-value')
    expect(await app.prepare()).toMatchObject({
      code: 0,
      text: expect.stringContaining('the app has no secret length'),
    })
    const { data } = parseInitdata(Buffer.from(app.files['release/initdata.toml'] ?? ''))
    expect(data['eigenx.toml']).not.toContain('filled')
    expect((await appWith(pod, `strict = "0.8"\n${SETTINGS}`).prepare()).code).not.toBe(0)
  },
)

describe('a placeholder that nothing fills', () => {
  const HAS_TOKEN = variable('TOKEN', 'sealed.TOKEN')

  it.each([
    [withFile('header Authorization "Bearer $TOKEN"'), '/conf/a holds that public text'],
    [withFile('token: ${TOKEN}', HAS_TOKEN), '/conf/a holds that public text'],
    [withFile('token: ${TOKEN:-none}'), 'write ${sealed.TOKEN} in the file'],
    [withFile('#!/bin/sh\nexec app "$TOKEN"'), '/conf/a holds that public text'],
    [withFile('token: ${sealed.TOKEN:-none}'), 'write exactly ${sealed.TOKEN}'],
    [variable('HEADER', 'Bearer $TOKEN'), 'HEADER holds that public text'],
    [podOf(0).replace('[/app]', '[/app, "${sealed.TOKEN}"]'), 'The guard fills no command'],
  ])('gets a warning, case %#', async (pod, warning) => {
    expect(await warningsOf(pod)).toContain(warning)
  })

  it.each([
    withFile('set $host $TOKEN_FILE ${OTHER}'),
    withFile('#!/bin/sh\nexec app "$TOKEN"', HAS_TOKEN),
    withFile('header Authorization "Bearer {$TOKEN}"', HAS_TOKEN),
  ])('is not confused with a reference that the program reads, case %#', async (pod) => {
    expect(await warningsOf(pod)).not.toContain('VARIABLE_PLACEHOLDER')
  })

  it('is named without guarded start, and in a volume that is not pinned', async () => {
    const unguarded = SETTINGS.replace('guarded_start = true', '')
    expect(await warningsOf(variable('A', URL), unguarded)).toMatch(
      /public text sealed.TOKEN.* guarded_start = true/,
    )
    expect(await warningsOf(withFile(URL), unguarded)).toContain('fills only pinned files')
    const unpinned = withFile(URL).replace(
      '{ name: app }',
      '{ name: app, annotations: { eigenx.dev/unpinned-volumes: v } }',
    )
    expect(await warningsOf(unpinned, SETTINGS)).toContain('fills only pinned files')
  })
})

describe('an import of URLs', () => {
  const ENV =
    'PRICE_API_URL=https://prices.example/feedpath\nDB=postgres://app:hunter2hunter2@dbhostname/app\nTOKEN=example-value\n'

  it('names each new one for a disclosed app, prints no part of a value, and seals them all', async () => {
    const app = appWith(podOf(0), `disclose = true\n${SETTINGS}`)
    const { said, text } = await app.run('secrets import -', ENV)
    expect(said).toMatch(/sealed with their addresses: PRICE_API_URL, DB\..*\$\{sealed\./s)
    expect(said + text + Object.values(committed(app)).join()).not.toMatch(
      /prices\.example|feedpath|hunter2hunter2|dbhostname/,
    )
    expect(Object.keys(app.secrets())).toHaveLength(3)
    expect((await app.run('secrets import -', ENV)).said).not.toContain('addresses')
  })

  it('says nothing for an app that is not disclosed', async () => {
    expect((await appWith(podOf(0)).run('secrets import -', ENV)).said).not.toContain('addresses')
  })
})
