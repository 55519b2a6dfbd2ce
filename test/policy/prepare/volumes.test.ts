import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { APP_DIGEST } from '../rule-sets/agent-requests.ts'
import { container, dataOf, FILES, type Manifest, podYaml, prepare } from './kit.ts'

const SEALED = 'sealed.x.y.z'
const object = (kind: string, fields: Manifest): string =>
  `---\n${stringify({ kind, metadata: { name: 'o' }, ...fields })}`
const MAP = object('ConfigMap', { data: { 'a.conf': '1' }, binaryData: { 'b.bin': 'AA==' } })

function release(yaml: string) {
  const made = prepare({ podYaml: yaml, files: { 'eigenx.toml': FILES['eigenx.toml'] } })
  expect(made.findings.filter(({ severity }) => severity === 'refuse')).toEqual([])
  return { ...made, pod: parsePod(made.podYaml).pod, data: Object(dataOf(made.policyRego)) }
}

describe('subPaths of an emptyDir', () => {
  const volumes = [{ name: 'v', emptyDir: { sizeLimit: '1Gi' } }]
  const at = (subPath: string, mountPath = `/${subPath}`) => ({ name: 'v', mountPath, subPath })

  it('become volumes of their own, which containers share as before', () => {
    const initContainers = [container({ name: 'init', volumeMounts: [at('Logs/', '/x')] })]
    const app = container({ volumeMounts: [at('Logs'), at('logs')] })
    const { pod, data, podYaml: written } = release(podYaml({ volumes, initContainers }, [app]))
    const names = pod.volumes?.map(({ name }) => name) ?? []
    expect(pod.volumes).toEqual(names.map((name) => ({ name, emptyDir: { sizeLimit: '1Gi' } })))
    expect(new Set(names).size).toBe(2)
    expect(pod.initContainers?.[0]?.volumeMounts).toEqual([{ name: names[0], mountPath: '/x' }])
    expect(data.containers[0].mounts.map(({ volume }: Manifest) => volume)).toEqual(names)
    expect(release(written).data).toEqual(data)
  })

  it('are refused where one holds another', () => {
    const yaml = podYaml({ volumes }, [container({ volumeMounts: [at('a'), at('a/b')] })])
    expect(() => release(yaml)).toThrow('app.volumeMounts.v.subPath')
  })
})

describe('an emptyDir inside a folder of the host', () => {
  const yamlOf = (configMap: Manifest, mountPath = '/config/plugins'): string =>
    podYaml(
      {
        automountServiceAccountToken: true,
        volumes: [
          { name: 'config', configMap },
          { name: 'plugins', emptyDir: {} },
        ],
      },
      [
        container({
          volumeMounts: [
            { name: 'config', mountPath: '/config' },
            { name: 'plugins', mountPath },
          ],
        }),
      ],
    )

  it('has the files around it mounted one by one, without those that it hides', () => {
    const items = ['a.conf', 'plugins/main.js'].map((path) => ({ key: 'k', path }))
    const { pod, findings } = release(yamlOf({ name: 'x', items }))
    expect(pod.containers[0]?.volumeMounts).toEqual([
      { name: 'config', mountPath: '/config/a.conf', subPath: 'a.conf' },
      { name: 'plugins', mountPath: '/config/plugins' },
    ])
    expect(findings).toContainEqual(
      expect.objectContaining({ code: 'VOLUME_SPLIT', severity: 'warn' }),
    )
  })

  it.each(['/config/plugins', '/config//a/b', '/run/secrets/kubernetes.io/serviceaccount/x'])(
    'is refused at %s if the files are not known',
    (mountPath) => {
      expect(() => release(yamlOf({ name: 'x' }, mountPath))).toThrow('the host could replace it')
    },
  )
})

describe('beside a sealed variable', () => {
  const yamlOf = (volume: Manifest, mount: Manifest = {}, objects = MAP): string =>
    podYaml({ volumes: [{ name: 'v', ...volume }] }, [
      container({
        env: [{ name: 'DB', value: SEALED }],
        volumeMounts: [{ name: 'v', mountPath: '/etc/app', ...mount }],
      }),
    ]) + objects
  const items = [{ key: 'k', path: 'sub/c' }]

  it.each<[string, Manifest, Manifest, Record<string, string>]>([
    [
      'a ConfigMap of the file',
      { configMap: { name: 'o' } },
      {},
      { '/etc/app/b.bin': 'b.bin', '/etc/app/a.conf': 'a.conf' },
    ],
    ['listed items', { secret: { secretName: 'x', items } }, {}, { '/etc/app/sub/c': 'sub/c' }],
    ['a folder of items', { configMap: { items } }, { subPath: 'sub' }, { '/etc/app/c': 'sub/c' }],
    ['one file', { configMap: { name: 'x' } }, { subPath: 'k' }, { '/etc/app': 'k' }],
    [
      'a projection',
      { projected: { sources: [{ downwardAPI: { items } }] } },
      {},
      { '/etc/app/sub/c': 'sub/c' },
    ],
  ])('%s is mounted file by file', (_, volume, mount, expected) => {
    const { pod, data } = release(yamlOf(volume, mount))
    const mounts = pod.containers[0]?.volumeMounts ?? []
    expect(Object.fromEntries(mounts.map((one) => [one.mountPath, one.subPath]))).toEqual(expected)
    expect(data.shared_scratch).toBe(false)
    expect(data.containers[0].mounts).toEqual(
      Object.keys(expected).map((destination) => ({ destination, kind: 'file', read_only: true })),
    )
  })

  it.each<[string, Manifest]>([
    ['a ConfigMap of the cluster', { configMap: { name: 'x' } }],
    ['an optional item', { configMap: { name: 'x', items, optional: true } }],
    ['a token, which must be renewed', { projected: { sources: [{ serviceAccountToken: {} }] } }],
  ])('%s is refused', (_, volume) => {
    expect(() => release(yamlOf(volume))).toThrow('spec.volumes.v')
  })
})

describe('a Secret with a sealed value', () => {
  const secrets = [
    object('Secret', { stringData: { KEY: SEALED } }),
    object('Secret', { data: { KEY: Buffer.from(SEALED).toString('base64') } }),
  ]

  it.each(secrets)('is refused as a volume, which the host could swap', (secret) => {
    const volumes = [{ name: 'v', secret: { secretName: 'o' } }]
    const app = container({ volumeMounts: [{ name: 'v', mountPath: '/s' }] })
    expect(() => release(podYaml({ volumes }, [app]) + secret)).toThrow('sealed file')
  })

  it.each(secrets)('is pinned as a variable', (secret) => {
    const env = [{ name: 'A', valueFrom: { secretKeyRef: { name: 'o', key: 'KEY' } } }]
    const yaml = podYaml({}, [container({ env, envFrom: [{ secretRef: { name: 'o' } }] })])
    expect(release(yaml + secret).sealed.map(({ path }) => path)).toEqual([
      'app.env.KEY',
      'app.env.A',
    ])
    const plain = () => release(yaml + object('Secret', { stringData: { KEY: 'hunter2' } }))
    expect(plain).toThrow('2 reasons')
    expect(plain).not.toThrow('hunter2')
  })
})

it.each([
  ['Sealed files', 'seal-secrets', 'path = "tls.key", mode = 0o440, secret = "TLS_KEY"'],
  ['Guarded start', 'guarded-start', 'path = "site.conf", mode = 0o644, sha256'],
])(
  'the manual’s pod under "%s" is released with its file and without a warning',
  (name, file, entry) => {
    const path = new URL(`../../../docs/how-to/${file}.md`, import.meta.url)
    const page = readFileSync(path, 'utf8').split(`# ${name}\n`)[1] ?? ''
    const yaml = (/```yaml\n(apiVersion.+?)```/s.exec(page)?.[1] ?? '').replaceAll(
      'sha256:…',
      APP_DIGEST,
    )
    const images = yaml.match(/\S+@sha256:\w+/g) ?? []
    const imageConfigs = Object.fromEntries(images.map((image) => [image, { cmd: ['/app'] }]))
    const { initdataToml, findings } = prepare({
      podYaml: yaml,
      guardedStart: true,
      pinHosts: true,
      imageConfigs,
    })
    expect(parseInitdata(Buffer.from(initdataToml)).data['eigenx.toml']).toContain(entry)
    expect(findings.filter(({ severity }) => severity !== 'info')).toEqual([])
  },
)

it.each<[string[], boolean]>([
  [['/scripts/start'], true],
  [['bash', '-ec', '/scripts/start 5'], true],
  [['sh', '-c', 'cd /; . /scripts/env.sh && exec app'], true],
  [['node', '/scripts/main.mjs'], true],
  [['bash', '-c', '../scripts/start'], true],
  [['sh', '-c', 'cd /scripts && ./start'], true],
  [['python3', '/app/../scripts//main'], true],
  [['sh', '/run/secrets/kubernetes.io/serviceaccount/token'], true],
  [['sh', '/etc/hosts'], true],
  [['sh', '-c', 'cd /scripts && exec app ./app.toml'], false],
  [['app', '--config', '/scripts/app.toml'], false],
  [['sh', '-c', 'exec app --config /scripts/app.toml'], false],
  [['/scripts-of-image/start.sh'], false],
])('the command %j runs a script of the host: %s', (command, expected) => {
  const volumes = [{ name: 'v', configMap: { name: 'x' } }]
  const volumeMounts = [{ name: 'v', mountPath: '/scripts' }]
  for (const changes of [{ command }, { livenessProbe: { exec: { command } } }]) {
    const yaml = podYaml({ volumes }, [container({ volumeMounts, ...changes })])
    const { findings } = prepare({ podYaml: yaml, allowExecProbes: true })
    expect(findings.some(({ code }) => code === 'HOST_SCRIPT')).toBe(expected)
  }
})
