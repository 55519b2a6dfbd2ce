// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the texts under test have placeholders
import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { GuardedContainer, listSecretsOf, readGuardTable } from '../../../policy/guard-table.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { analyseFiles } from '../../../policy/judge/judge.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import type { PrepareInput } from '../../../policy/prepare/prepare.ts'
import { appOf, container, type Manifest, podYaml, prepare } from './kit.ts'
import { CONFIG } from './volume-kit.ts'

const URL = { name: 'URL', value: 'postgres://app:${sealed.PASSWORD}@localhost/app' }
const TEXT = 'token = "${sealed.TOKEN}"\n'
const MOUNT = { volumeMounts: [{ name: 'v', mountPath: '/conf' }] }

function release(fields: Manifest, configMap: Manifest = {}, changes: Partial<PrepareInput> = {}) {
  const map = stringify({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'v' },
    ...configMap,
  })
  const spec = { volumes: [{ name: 'v', configMap: { name: 'v' } }] }
  const prepared = prepare({
    podYaml: `${podYaml(spec, [container(fields)])}---\n${map}`,
    files: { 'eigenx.toml': CONFIG },
    guardedStart: true,
    allowExecProbes: true,
    ...changes,
  })
  const { data } = parseInitdata(Buffer.from(prepared.initdataToml))
  return { prepared, data, entry: readGuardTable(data)?.get('app') }
}

describe('the guard’s table', () => {
  it('lists each filled variable and file, whose text the policy and the manifest keep', () => {
    const { prepared, entry } = release({ env: [URL], ...MOUNT }, { data: { a: TEXT, b: 'plain' } })
    expect(entry?.filled).toEqual([
      { variable: 'URL', secrets: ['PASSWORD'] },
      { file: '/conf/a', secrets: ['TOKEN'] },
    ])
    expect(entry && listSecretsOf(entry)).toEqual(['PASSWORD', 'TOKEN'])
    expect(prepared.policyRego).toContain(`"URL=${URL.value}"`)
    expect(parsePod(prepared.podYaml).pod.containers[0]?.env).toEqual([URL])
  })

  it.each([
    ['an escaped variable', { env: [{ name: 'A', value: '$${sealed.X}' }] }, {}],
    [
      'a text that $(NAME) completes',
      {
        env: [
          { name: 'A', value: '$' },
          { name: 'B', value: '$(A){sealed.X}' },
        ],
      },
      {},
    ],
    ['an argument', { args: ['${sealed.X}'] }, {}],
    ['binaryData', MOUNT, { binaryData: { a: Buffer.from(TEXT).toString('base64') } }],
    ['a file that is not mounted', {}, { data: { a: TEXT } }],
  ])('has no new field for %s', (_, fields, configMap) => {
    expect(release(fields, configMap).data['eigenx.toml']).not.toContain('filled')
  })

  it('does not list a variable of the image', () => {
    const imageConfigs = { [String(container().image)]: { env: [`URL=${URL.value}`] } }
    expect(release({}, {}, { imageConfigs }).entry).not.toHaveProperty('filled')
  })

  it('follows $(NAME), a ConfigMap’s variables and a subPath', () => {
    const { entry } = release(
      {
        envFrom: [{ configMapRef: { name: 'v' } }],
        env: [URL, { name: 'COPY', value: '$(URL)?x=1' }],
        volumeMounts: [{ name: 'v', mountPath: '/etc/one', subPath: 'a' }],
      },
      { data: { a: TEXT } },
    )
    expect(entry?.filled?.map((one) => Object.values(one).join())).toEqual([
      'a,TOKEN',
      'URL,PASSWORD',
      'COPY,PASSWORD',
      '/etc/one,TOKEN',
    ])
  })

  it.each(['MNEMONIC', 'MNEMONIC_2'])('that fills in %s is malformed', (secret) => {
    const filled = [{ variable: 'A', secrets: [secret] }]
    expect(GuardedContainer.safeParse({ filled }).success).toBe(false)
  })

  it('is not enforced if it fills a variable whose text the policy does not pin', () => {
    const { data } = release({ env: [URL] })
    const codesOf = (toml = '') =>
      analyseFiles({ ...data, 'eigenx.toml': toml }).findings.map(({ code }) => code)
    expect(codesOf(data['eigenx.toml'])).toContain('GUARDED_START')
    expect(codesOf(data['eigenx.toml']?.replace('"URL"', '"HOSTNAME"'))).toContain(
      'GUARD_NOT_ENFORCED',
    )
  })
})

const POD_IP = { name: 'IP', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } }

it.each([
  [
    'the mnemonic in a variable',
    { env: [{ name: 'A', value: 'a ${sealed.MNEMONIC}' }] },
    '',
    'the mnemonic inside',
  ],
  ['the mnemonic in a file', MOUNT, 'a ${sealed.MNEMONIC_1}', 'the mnemonic inside'],
  ['an unfinished escape', MOUNT, 'a $${sealed.X}', 'continues an escape'],
  [
    'an escape from $(NAME)',
    {
      env: [
        { name: 'A', value: '%' },
        { name: 'B', value: '$(A)${sealed.X}' },
      ],
    },
    '',
    'continues an escape',
  ],
  [
    'a value of the host',
    { env: [POD_IP, { name: 'A', value: '$(IP) ${sealed.X}' }] },
    '',
    'text around a secret',
  ],
  [
    'an escaped neighbour',
    { env: [{ name: 'A', value: 'a ${sealed.X} b$${sealed.X}' }] },
    '',
    'is escaped',
  ],
  ['$(NAME) in an argument', { env: [URL], args: ['$(URL)'] }, '', 'would keep its placeholder'],
  [
    '$(NAME) in a probe',
    { env: [URL], livenessProbe: { exec: { command: ['/a', '$(URL)'] } } },
    '',
    'would keep its placeholder',
  ],
])('a placeholder is refused with %s', (_, fields, file, message) => {
  expect(() => release(fields, { data: { a: file } })).toThrow(message)
})

it('without guarded start, a placeholder stays text', () => {
  const { prepared } = release({ env: [URL], args: ['$(URL)'] }, {}, { guardedStart: false })
  expect(appOf(prepared).args).toContain(URL.value)
})
