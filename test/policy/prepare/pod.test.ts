/** What a manifest may say, field by field; what it becomes is in prepare.test.ts. */
import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { checkPod } from '../../../policy/prepare/check-pod.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { refusalOf } from '../../kit/errors.ts'
import { container, type Manifest, podYaml } from './kit.ts'

const outcome = (yaml: string) => refusalOf(() => checkPod(parsePod(yaml).pod))
const refused = (path: string) => ({ code: 'CONFIG_INVALID', details: { path } })
const inContainer = (changes: Manifest) => outcome(podYaml({}, [container(changes)]))
/** No anchors: YAML repeats an object that is there twice by its name. */
const many = (count: number, item: Manifest) => Array.from({ length: count }, () => ({ ...item }))
const mount = (changes: Manifest) => ({
  volumeMounts: [{ name: 'v', mountPath: '/v', ...changes }],
})

describe('a field of the pod', () => {
  it.each<[string, Manifest, Manifest]>([
    ['shareProcessNamespace', { shareProcessNamespace: false }, { shareProcessNamespace: true }],
    ['hostNetwork', { hostNetwork: false }, { hostNetwork: true }],
    ['hostPID', { hostPID: false }, { hostPID: true }],
    ['hostIPC', { hostIPC: false }, { hostIPC: true }],
    ['hostUsers', { hostUsers: true }, { hostUsers: false }],
    ['resourceClaims', { resourceClaims: [] }, { resourceClaims: [{ name: 'gpu' }] }],
    ['ephemeralContainers', { ephemeralContainers: [] }, { ephemeralContainers: [container()] }],
    [
      'securityContext.fsGroup',
      { securityContext: { fsGroup: 0x7fff_ffff, supplementalGroups: Array(64).fill(0) } },
      { securityContext: { fsGroup: 0x8000_0000 } },
    ],
    [
      'securityContext.supplementalGroups',
      { securityContext: { supplementalGroups: [] } },
      { securityContext: { supplementalGroups: Array(65).fill(0) } },
    ],
    [
      'securityContext.sysctls',
      { securityContext: { sysctls: Array(64).fill({ name: 'net.a', value: '1' }) } },
      { securityContext: { sysctls: Array(65).fill({ name: 'net.a', value: '1' }) } },
    ],
    [
      'volumes.0.emptyDir.medium',
      { volumes: ['', 'Memory'].map((medium) => ({ name: 'v', emptyDir: { medium } })) },
      { volumes: [{ name: 'v', emptyDir: { medium: 'HugePages' } }] },
    ],
    ['volumes.0.name', { volumes: [{ name: 'v' }] }, { volumes: [{ name: 'V' }] }],
    ['volumes', { volumes: many(256, { name: 'v' }) }, { volumes: many(257, { name: 'v' }) }],
  ])('validates the pod field %s', (path, good, bad) => {
    expect(outcome(podYaml(good))).toBe('accepted')
    expect(outcome(podYaml(bad))).toEqual(refused(`spec.${path}`))
  })

  it('allows up to 32 containers and 32 init containers, with unique names', () => {
    const named = (count: number, prefix: string) =>
      Array.from({ length: count }, (_, at) => container({ name: `${prefix}${at}` }))
    const pod = (containers: number, initContainers: number) =>
      outcome(podYaml({ initContainers: named(initContainers, 'i') }, named(containers, 'c')))
    expect(pod(32, 32)).toBe('accepted')
    expect(pod(33, 0)).toEqual(refused('spec.containers'))
    expect(pod(1, 33)).toEqual(refused('spec.initContainers'))
    const twice = podYaml({ initContainers: [container()] })
    expect(outcome(twice)).toEqual(refused('spec.containers'))
    const terminal = podYaml({ initContainers: [container({ name: 'init', tty: true })] })
    expect(outcome(terminal)).toEqual(refused('spec.initContainers[0].tty'))
  })
})

describe('a field of a container', () => {
  const texts = (length: number) => Array(length).fill('a')
  it.each<[string, Manifest[], Manifest[]]>([
    ['tty', [{ tty: false }], [{ tty: true }]],
    ['stdin', [{ stdin: false }], [{ stdin: true }]],
    ['volumeDevices', [{ volumeDevices: [] }], [{ volumeDevices: [{ name: 'x' }] }]],
    [
      'resources.claims',
      [{ resources: { claims: [] } }],
      [{ resources: { claims: [{ name: 'gpu' }] } }],
    ],
    [
      'resources.requests',
      [{ resources: { requests: { cpu: 1, 'ephemeral-storage': 1, 'kata.peerpods.io/vm': 1 } } }],
      [{ resources: { requests: { 'example.com/fpga': 1 } } }],
    ],
    [
      'volumeMounts.v.subPathExpr',
      [mount({ subPath: 'x' }), mount({ subPathExpr: '' })],
      [mount({ subPathExpr: '$(POD_NAME)' })],
    ],
    [
      'volumeMounts.v.mountPropagation',
      [mount({ mountPropagation: 'None' }), mount({})],
      [mount({ mountPropagation: 'Bidirectional' })],
    ],
    [
      'volumeMounts.v.recursiveReadOnly',
      [mount({ recursiveReadOnly: 'Disabled' })],
      [mount({ recursiveReadOnly: 'Enabled' })],
    ],
    ...['livenessProbe', 'readinessProbe', 'startupProbe'].map(
      (key): [string, Manifest[], Manifest[]] => [
        `${key}.exec`,
        [{ [key]: { httpGet: { port: 80 } } }],
        [{ [key]: { exec: {} } }],
      ],
    ),
    ...['postStart', 'preStop'].map((key): [string, Manifest[], Manifest[]] => [
      `lifecycle.${key}.exec`,
      [{ lifecycle: { [key]: { sleep: {} } } }],
      [{ lifecycle: { [key]: { exec: {} } } }],
    ]),
    [
      'lifecycle.stopSignal',
      ['SIGTERM', 'SIGKILL', 'SIGINT', 'SIGQUIT', 'SIGWINCH'].map((stopSignal) => ({
        lifecycle: { stopSignal },
      })),
      [{ lifecycle: { stopSignal: 'SIGHUP' } }],
    ],
    [
      'terminationMessagePath',
      [{ terminationMessagePath: '/dev/termination-log' }, { terminationMessagePath: '' }],
      [{ terminationMessagePath: '/x' }],
    ],
    [
      'restartPolicyRules',
      [{ restartPolicyRules: [{ action: 'Restart' }] }],
      [{ restartPolicyRules: [{ action: 'Restart' }, { action: 'RestartAllContainers' }] }],
    ],
  ])('validates the container field %s', (path, good, bad) => {
    for (const changes of good) expect(inContainer(changes)).toBe('accepted')
    for (const changes of bad)
      expect(inContainer(changes)).toEqual(refused(`spec.containers[0].${path}`))
  })

  it.each<[string, Manifest, Manifest[]]>([
    ['image', { image: 'a'.repeat(1024) }, [{ image: '' }, { image: 'a'.repeat(1025) }]],
    ['command', { command: texts(1024) }, [{ command: texts(1025) }]],
    ['args', { args: texts(1024) }, [{ args: texts(1025) }]],
    ['workingDir', { workingDir: '' }, [{ workingDir: 'a/b' }]],
    ['env', { env: many(1024, { name: 'A' }) }, [{ env: many(1025, { name: 'A' }) }]],
    ['envFrom', { envFrom: Array(64).fill({}) }, [{ envFrom: Array(65).fill({}) }]],
    [
      'volumeMounts',
      { volumeMounts: many(256, { name: 'v', mountPath: '/v' }) },
      [{ volumeMounts: many(257, { name: 'v', mountPath: '/v' }) }],
    ],
    ['volumeMounts.0.mountPath', mount({}), [mount({ mountPath: 'a/v' })]],
    ...['add', 'drop'].map((list): [string, Manifest, Manifest[]] => [
      `securityContext.capabilities.${list}`,
      { securityContext: { capabilities: { [list]: texts(64) } } },
      [{ securityContext: { capabilities: { [list]: texts(65) } } }],
    ]),
    [
      'securityContext.runAsUser',
      { securityContext: { runAsUser: 0 } },
      [{ securityContext: { runAsUser: -1 } }, { securityContext: { runAsUser: 0.5 } }],
    ],
  ])('enforces the format and bounds of the container field %s', (path, good, bad) => {
    expect(inContainer(good)).toBe('accepted')
    for (const changes of bad)
      expect(inContainer(changes)).toEqual(refused(`spec.containers.0.${path}`))
  })
})

describe('the pod of a workload', () => {
  const spec = { containers: [container()] }
  const template = { metadata: { labels: { a: 'b' } }, spec }
  const metadata = { name: 'web' }
  const kinds: [string, Manifest][] = [
    ['Pod', { spec }],
    ['PodTemplate', { template }],
    ['CronJob', { spec: { jobTemplate: { spec: { template } } } }],
    ...[
      ...['DaemonSet', 'Deployment', 'Job', 'ReplicaSet', 'ReplicationController'],
      'StatefulSet',
    ].map((kind): [string, Manifest] => [kind, { spec: { template } }]),
  ]

  it.each(kinds)('is found in a %s, with its lines, and written back there', (kind, body) => {
    for (const yaml of [
      stringify({ kind, metadata, ...body }),
      stringify({ kind: 'List', items: [{ kind: 'Secret' }, { kind, metadata, ...body }] }),
      stringify({
        kind: 'List',
        items: [{ kind: 'PodList', items: [{ kind, metadata, ...body }] }],
      }),
    ]) {
      const { pod, lineOf, write } = parsePod(yaml)
      expect(pod.containers[0]?.name).toBe('app')
      const line = yaml.split('\n').findIndex((text) => text.includes('workingDir')) + 1
      expect(lineOf('spec.containers[0].workingDir')).toBe(line)
      expect(lineOf('app.workingDir')).toBe(line)
      const changed = { ...pod, containers: pod.containers.map((one) => ({ ...one, tty: true })) }
      const written = parsePod(write(changed, { name: 'x/y', value: 'z' }))
      expect(written.pod).toEqual(changed)
      expect(write(pod, { name: 'x/y', value: 'z' })).toContain('x/y: z')
    }
  })

  it('has the lines of its init containers', () => {
    const yaml = podYaml({ initContainers: [container({ name: 'init' })] })
    const line = yaml.split('\n').findIndex((text) => text.includes('name: init')) + 1
    expect(parsePod(yaml).lineOf('init.name')).toBe(line)
  })

  it('refuses objects that only resemble a list or a workload', () => {
    for (const value of [
      { kind: 'Listed', items: [{ kind: 'Pod', spec }] },
      { kind: 'List', items: 'Pod' },
      { kind: 'constructor', spec },
      { items: [{ kind: 'Pod', spec }] },
    ])
      expect(outcome(stringify(value))).toEqual(refused('pod.yaml'))
  })
})
