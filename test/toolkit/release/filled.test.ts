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

describe('a reference that nothing replaces', () => {
  const HAS_TOKEN = variable('TOKEN', 'sealed.TOKEN')

  it.each([
    [withFile('header Authorization "Bearer $TOKEN"'), '/conf/a holds that public text'],
    [withFile('token: ${TOKEN}', HAS_TOKEN), '/conf/a holds that public text'],
    [withFile('token: ${TOKEN:-none}'), 'write ${sealed.TOKEN} in the file'],
    [withFile('#!/bin/sh\nexec app "$TOKEN"'), '/conf/a holds that public text'],
    [variable('HEADER', 'Bearer $TOKEN'), 'HEADER holds that public text'],
    [podOf(0).replace('[/app]', '[/app, sealed.TOKEN]'), 'The guard fills no command'],
    [withFile(btoa(URL)).replace(' data:', ' binaryData:'), 'sealed.TOKEN, which is not replaced'],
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
})

describe('a placeholder that the guard will not fill', () => {
  const inContainer = (field: string): string => `${podOf(0)}      ${field}\n`
  const inSecret = (text: string): string =>
    withFile(text)
      .replace('configMap: { name: v }', 'secret: { secretName: v }')
      .replace('ConfigMap', 'Secret')
      .replace(' data:', ' stringData:')
  const unpinned = (pod: string): string =>
    pod.replace('{ name: app }', '{ name: app, annotations: { eigenx.dev/unpinned-volumes: v } }')
  const fromConfigMap = (text: string): string =>
    withFile(text).replace(/volumeMounts: .*/, 'envFrom: [{ configMapRef: { name: v } }]')

  async function prepareWith(pod: string, settings: string) {
    const app = appWith(pod, settings)
    await app.run('secrets set TOKEN', 'example-value')
    const { code, text } = await app.prepare()
    return { code, text, count: text.match(/VARIABLE_PLACEHOLDER/g)?.length ?? 0 }
  }

  it.each([
    [
      variable('USERS', 'admin:${sealed.api-token}'),
      /USERS .*api-token\}, which is no placeholder/,
    ],
    [variable('A', `${URL} \${sealed.TOKEN:-hunter2}`), /A .*TOKEN…, which is no placeholder/],
    [variable('A', '$$${sealed.TOKEN'), /which is no placeholder/],
    [fromConfigMap('$${sealed.a.b}'), /a holds .* which is no placeholder/],
    [withFile('token: ${sealed. TOKEN}'), /\/conf\/a .* which is no placeholder/],
    [inSecret(URL), /\/conf\/a .* fills only pinned files/],
    [unpinned(withFile(URL)), /\/conf\/a .* fills only pinned files/],
    [inContainer('args: ["--token=${sealed.TOKEN}"]'), /The field args /],
    [inContainer('args: ["--token=${sealed.UNKNOWN}"]'), /The field args /],
    [
      inContainer(
        'readinessProbe: { httpGet: { port: 80, httpHeaders: [{ name: a, value: "${sealed.TOKEN}" }] } }',
      ),
      /The field readinessProbe /,
    ],
  ])('is refused by strict = "0.9", case %#', async (pod, message) => {
    const { code, text, count } = await prepareWith(pod, `strict = "0.9"\n${SETTINGS}`)
    expect([code, count]).toEqual([1, 1])
    expect(text).toMatch(message)
    expect(text).not.toContain('hunter2')
  })

  it('gets a warning in an older app', async () => {
    const pod = variable('USERS', 'admin:${sealed.api-token}')
    expect(await prepareWith(pod, `strict = "0.8"\n${SETTINGS}`)).toMatchObject({
      code: 0,
      text: expect.stringMatching(/USERS holds the public text .* With strict = "0.9"/),
    })
  })

  it('is refused without guarded start', async () => {
    const settings = `strict = "0.9"\n${SETTINGS.replace('guarded_start = true', '')}`
    const { code, text, count } = await prepareWith(withFile(URL, variable('A', URL)), settings)
    expect([code, count]).toEqual([1, 2])
    expect(text).toContain('Write guarded_start = true')
  })

  it.each([
    variable('A', '$${sealed.api-token}'),
    inContainer('args: ["$${sealed.length}"]'),
    withFile(btoa('${sealed.items.length}')).replace(' data:', ' binaryData:'),
    fromConfigMap(URL),
    withFile(URL, variable('A', URL)).replace('/conf }', '/conf.txt, subPath: a }'),
    withFile('${sealed.a-b}')
      .replace('/conf }', '/conf, subPath: b }')
      .replace('data: {', 'data: { b: x,'),
  ])('is not confused with an escaped, filled or unmounted one, case %#', async (pod) => {
    expect(await prepareWith(pod, `strict = "0.9"\n${SETTINGS}`)).toMatchObject({
      code: 0,
      count: 0,
    })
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
