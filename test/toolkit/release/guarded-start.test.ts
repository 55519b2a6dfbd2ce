/** Secrets and pinned files, from the developer's commands to the verifier. */
import { gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { MAX_SHOWN_LINES } from '../../../toolkit/assessment/guarded.ts'
import { assessRelease } from '../../../toolkit/assessment/release.ts'
import { toWorkload } from '../../../toolkit/assessment/workload.ts'
import { MAX_DISCLOSED_BYTES } from '../../../toolkit/chain/disclosed-files.ts'
import { DISCLOSED_FILES } from '../../../toolkit/chain/release-info.ts'
import { findDrift } from '../../../toolkit/release/drift/check.ts'
import { withDisclosure } from '../../../toolkit/release/folder/disclosure.ts'
import { readPublishableFolder } from '../../../toolkit/release/folder/folder.ts'
import { checkout, podOf, readerOf, WORDS } from './kit.ts'

const pins = (method = 'eigenx-snp'): string =>
  `[pins]\nmethods = ["${method}"]\nmin_binding = "launch"\n`
const GUARDED = '[prepare]\nguarded_start = true\n'
const variable = (name: string, value = `sealed.${name}`): string =>
  podOf(0, `{ name: ${name}, value: "${value}" }`)
const appWith = (pod: string, settings = pins() + GUARDED) =>
  checkout({ 'pod.yaml': pod, 'eigenx.release.toml': settings })
const ENV_FILE = `TOKEN=abc\nMNEMONIC="${WORDS[0]}"\n`

describe('with guarded start', () => {
  it('an import skips MNEMONIC, and stores nothing that the CDH would serve', async () => {
    const app = appWith(podOf(0))
    const { text, said } = await app.run('secrets import -', ENV_FILE)
    expect(app.secrets()).toEqual({ TOKEN: 'abc' })
    expect(said).toContain('secrets set MNEMONIC')
    expect(text).toBe('- name: TOKEN\n  value: sealed.TOKEN')
  })

  it.each(['--app-only', '--provider kbs', '--provider eigenx'])(
    'sealed.NAME needs its secret, which may be set with %s',
    async (flags) => {
      const app = appWith(variable('TOKEN'), pins('az-snp-vtpm') + GUARDED)
      expect(await app.prepare()).toMatchObject({
        code: 1,
        text: expect.stringContaining('SEALED_VALUE_UNKNOWN'),
      })
      await app.run(`secrets set TOKEN ${flags}`, 'abc')
      expect(await app.prepare()).toMatchObject({
        code: 0,
        text: expect.not.stringMatching(/UNSEALING_SLOW|SECRET_UNUSED/),
      })
      await app.run('secrets rm TOKEN')
      await expect(readPublishableFolder(readerOf(app.files), 'release')).rejects.toThrow(
        'needs TOKEN',
      )
    },
  )
})

describe('without guarded start', () => {
  it('an import of MNEMONIC warns', async () => {
    const app = appWith(podOf(0), pins())
    expect((await app.run('secrets import -', ENV_FILE)).said).toMatch(
      /^warning: MNEMONIC .* wallet/m,
    )
    expect(app.secrets().MNEMONIC).toBe(WORDS[0])
  })

  it('sealed.MNEMONIC is refused with the setting as the remedy', async () => {
    const { code, text } = await appWith(variable('MNEMONIC'), pins()).prepare()
    expect([code, text]).toEqual([1, expect.stringContaining('guarded_start')])
    expect(text).not.toContain('secrets set')
  })

  it.each([
    ['az-tdx-vtpm', true],
    ['eigenx-snp', false],
  ])('a sealed variable with %s is slow: %s', async (method, isSlow) => {
    const app = appWith(variable('TOKEN'), pins(method))
    await app.run('secrets set TOKEN', 'abc')
    expect((await app.prepare()).text.includes('UNSEALING_SLOW')).toBe(isSlow)
  })
})

it.each([
  [`\${TOKEN}`, ''],
  [`Bearer \${TOKEN:-none}`, GUARDED],
  ['$TOKEN', ''],
])('prepare names the placeholder %s and the unused secret', async (value, setting) => {
  const app = appWith(variable('TOKEN', value), pins() + setting)
  await app.run('secrets set TOKEN', 'abc')
  const { text } = await app.prepare()
  for (const part of ['VARIABLE_PLACEHOLDER', 'SECRET_UNUSED', 'sealed.TOKEN'])
    expect(text).toContain(part)
})

describe('the verifier', () => {
  const withProxy = (pod: string, command = '/proxy'): string => `${pod}    - name: proxy
      image: registry.example.com/proxy@sha256:${'2'.repeat(64)}
      command: [${command}]
`
  const withFile = (
    content: string,
    command?: string,
  ): string => `${withProxy(podOf(0), command)}      volumeMounts: [{ name: v, mountPath: /conf }]
  volumes: [{ name: v, configMap: { name: v } }]
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: v }, data: { a: ${JSON.stringify(content)} } }
`
  async function assess(pod: string, edit = (_: Record<string, string>): unknown => undefined) {
    const app = appWith(pod)
    await app.run('secrets set TOKEN', 'abc')
    await app.prepare()
    const folder = await readPublishableFolder(readerOf(app.files), 'release')
    const content = withDisclosure(folder.content, folder)
    edit(content.publicEnv)
    const { code, custody, reviews } = assessRelease(content, [])
    return {
      code,
      custody,
      folder,
      lines: reviews.code.flatMap(({ lines }) => lines.map((line) => line.join(' '))),
    }
  }
  const undisclose = (env: object) => Reflect.deleteProperty(env, DISCLOSED_FILES)

  it('passes two images without a review, and fails them if one marker is missing', async () => {
    const { code, custody, folder } = await assess(withProxy(variable('TOKEN')))
    expect([code.result, custody.result]).toEqual(['passed', 'passed'])
    expect(toWorkload(folder.initdata).containers.map(({ args }) => args)).toEqual([
      ['/app'],
      ['/proxy'],
    ])
    const toml = Buffer.from(folder.initdata.toml)
      .toString()
      .replace('/proc/eigenx-guard/2/proxy', '/bin/env')
    expect(toWorkload(parseInitdata(Buffer.from(toml))).problem?.result).toBe('failed')
  })

  it('fails a secret in a variable that loads code', async () => {
    expect((await assess(variable('NODE_OPTIONS', 'sealed.TOKEN'))).code.reason).toContain(
      'seals NODE_OPTIONS',
    )
  })

  it('asks for a review of the wallet in a variable, whatever its name', async () => {
    const { code, lines } = await assess(variable('SERVER_ID', 'sealed.MNEMONIC'))
    expect(code.needsReview).toBe(true)
    expect(lines).toContain('wallet in variable SERVER_ID')
  })

  it('shows every line of a pinned file for review, also of a script', async () => {
    const { code, lines } = await assess(withFile('é\nsame\nsame\n', 'sh, /conf/a'))
    expect(code.needsReview).toBe(true)
    expect(lines.filter((line) => line.startsWith('content'))).toEqual([
      'content /conf/a:1: é',
      'content /conf/a:2: same',
      'content /conf/a:3: same',
    ])
  })

  it('the drift check finds a ConfigMap that differs from the release', async () => {
    const { files, prepare } = appWith(withFile('released text'))
    await prepare()
    const drift = async () => (await findDrift(readerOf(files), 'release', {})).findings
    expect(await drift()).toEqual([])
    files['release/pod.yaml'] = String(files['release/pod.yaml']).replace('released text', 'other')
    expect(await drift()).toMatchObject([
      { severity: 'refuse', message: expect.stringContaining('"/conf/a"') },
    ])
  })

  it('does not pass a file by its hash', async () => {
    const { code, lines } = await assess(withFile('hidden'), undisclose)
    expect(code.result).toBe('unknown')
    expect(lines.join()).toContain('undisclosed file /conf/a')
  })

  it.each([
    ['undisclosed', 'hidden', undisclose],
    ['sealed', 'sealed.TOKEN', undefined],
    ['too long to show', '\n'.repeat(MAX_SHOWN_LINES + 1), undefined],
  ])('fails a script that is %s', async (_, content, edit) => {
    expect((await assess(withFile(content, 'sh, /conf/a'), edit)).code).toEqual({
      result: 'failed',
      reason: expect.stringContaining('runs code from /conf/a'),
    })
  })

  it.each(['["other"]', '{}', `["pinned"]${' '.repeat(MAX_DISCLOSED_BYTES)}`])(
    'fails other, malformed or oversized contents, case %#',
    async (json) => {
      const { code } = await assess(withFile('pinned'), (env) =>
        Object.assign(env, { [DISCLOSED_FILES]: gzipSync(json).toString('base64') }),
      )
      expect(code).toEqual({
        result: 'failed',
        reason: 'discloses other files than those that it pins',
      })
    },
  )
})

it('prepare warns of sealed.NAME in a probe or inside a longer file, which stays public text', async () => {
  const app =
    appWith(`${podOf(0)}      livenessProbe: { exec: { command: [/ping, -a, sealed.TOKEN] } }
      volumeMounts: [{ name: v, mountPath: /conf }]
  volumes: [{ name: v, configMap: { name: v } }]
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: v }, data: { part: token=sealed.TOKEN, whole: sealed.TOKEN } }
`)
  await app.run('secrets set TOKEN', 'abc')
  const { code, text, said } = await app.prepare('--allow-exec-probes')
  expect([code, text.match(/\S+(?= holds the public text)/g)], said).toEqual([
    0,
    ['hook', '/conf/part'],
  ])
})
