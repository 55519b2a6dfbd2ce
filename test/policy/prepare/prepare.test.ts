import { beforeAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { brokerPort } from '../../../policy/judge/guest-settings.ts'
import { judgePolicy } from '../../../policy/judge/judge.ts'
import { releaseDemand } from '../../../policy/judge/release.ts'
import { describeInitdata } from '../../../policy/prepare/prepare.ts'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { refusalOf } from '../../kit/errors.ts'
import {
  APP_DIGEST,
  appRequest,
  changed,
  PATH,
  pullStorage,
  SIDE_DIGEST,
  sandboxRequest,
} from '../rule-sets/agent-requests.ts'
import { type Engine, loadRules } from '../rule-sets/rules-engine.ts'
import { APP_ID, noPolicy, refusals } from '../samples.ts'
import { appOf, container, dataOf, FILES, type Manifest, podYaml, prepare } from './kit.ts'

describe('prepareRelease', () => {
  it('makes a document that the pinned release accepts', () => {
    const made = prepare()
    const initdata = parseInitdata(utf8ToBytes(made.annotation.value))
    expect(made.annotation.name).toBe('io.katacontainers.config.hypervisor.cc_init_data')
    expect(made.pins).toEqual({ EIGENX_TEE_INITDATA_SHA384: bytesToHex(initdata.sha384) })
    expect(Object.keys(initdata.data)).toEqual([
      'aa.toml',
      'cdh.toml',
      'eigenx.toml',
      'policy.rego',
    ])
    expect(initdata.data['eigenx.toml']).toBe(FILES['eigenx.toml'])
    const demand = releaseDemand({
      app: APP_ID,
      imageDigest: made.imageDigest,
      publicEnv: made.pins,
      containerPolicy: noPolicy(),
    })
    expect(judgePolicy({ initdata, demand, allowDigestOnly: false })).toMatchObject({
      allowed: true,
      pinnedBy: 'initdata',
    })
  })

  it('makes a document that a release with a ContainerPolicy accepts too', () => {
    const made = prepare({ podYaml: podYaml({}, [container({ workingDir: '/' })]) })
    const initdata = parseInitdata(utf8ToBytes(made.initdataToml))
    const containerPolicy = { ...noPolicy(), ...appOf(made) }
    const demand = releaseDemand({
      app: APP_ID,
      imageDigest: made.imageDigest,
      publicEnv: {},
      containerPolicy,
    })
    expect(judgePolicy({ initdata, demand, allowDigestOnly: false })).toMatchObject({
      allowed: true,
      pinnedBy: 'container-policy',
    })
  })

  it('is deterministic', () => {
    const shuffled = {
      'eigenx.toml': FILES['eigenx.toml'],
      'cdh.toml': FILES['cdh.toml'],
      'aa.toml': FILES['aa.toml'],
    }
    expect(prepare({ files: shuffled })).toEqual(prepare())
  })

  it('uses the image of the named app container, and pins only the initdata', () => {
    const image = `ghcr.io/acme/side@${SIDE_DIGEST}`
    const side = container({ name: 'side', image, command: ['/side'] })
    const made = prepare({ podYaml: podYaml({}, [side, container()]), appContainer: 'app' })
    expect(made.imageDigest).toBe(APP_DIGEST)
    expect(Object.keys(made.pins)).toEqual(['EIGENX_TEE_INITDATA_SHA384'])
  })

  it('takes sealed values beside volumes in the guest’s own memory', () => {
    const volumes = [{ name: 'v', emptyDir: { medium: 'Memory' } }]
    const env = [{ name: 'DB', value: 'sealed.x.y.z' }]
    const volumeMounts = [{ name: 'v', mountPath: '/v' }]
    const files = { 'eigenx.toml': FILES['eigenx.toml'] }
    const made = prepare({
      files,
      podYaml: podYaml({ volumes }, [container({ env, volumeMounts })]),
    })
    expect(appOf(made).env.DB).toBe('sealed.x.y.z')
    expect(made.sealed).toEqual([{ path: 'app.env.DB', value: 'sealed.x.y.z' }])
    const brokers = (toml: string) => {
      const { data } = parseInitdata(utf8ToBytes(toml))
      return [data['aa.toml'], brokerPort(data)]
    }
    const kbs = '[token_configs.kbs]\nurl = "http://127.0.0.1:8009"\n'
    expect(brokers(made.initdataToml)).toEqual([kbs, 8009])
    const open = [{ name: 'DB', value: 'un.sealed.x' }]
    const plain = prepare({ files, podYaml: podYaml({}, [container({ env: open })]) })
    expect(plain.sealed).toEqual([])
    expect(brokers(plain.initdataToml)).toEqual(['[token_configs]\n', undefined])
    expect(dataOf(made.policyRego)).toMatchObject({ shared_scratch: false })
  })

  it('makes a release that operators serve where two containers run the image of the app', () => {
    const init = container({ name: 'init', command: ['/init'], env: [] })
    const made = prepare({ podYaml: podYaml({ initContainers: [init] }) })
    expect(made.findings.filter(({ severity }) => severity === 'refuse')).toEqual([])
  })

  it('names the volume of each scratch mount', () => {
    const volumes = [{ name: 'data', emptyDir: { medium: 'Memory' } }]
    const volumeMounts = [{ name: 'data', mountPath: '/uploads' }]
    const made = prepare({ podYaml: podYaml({ volumes }, [container({ volumeMounts })]) })
    expect(dataOf(made.policyRego)).toMatchObject({
      containers: [
        {
          mounts: [{ destination: '/uploads', kind: 'scratch', volume: 'data', read_only: false }],
        },
      ],
    })
  })

  it('finds the pod in a Deployment, a CronJob and beside other documents', () => {
    const spec = { automountServiceAccountToken: false, containers: [container()] }
    const deployment = { kind: 'Deployment', spec: { template: { spec } } }
    const cron = { kind: 'CronJob', spec: { jobTemplate: { spec: { template: { spec } } } } }
    const service = { kind: 'Service', spec: { ports: [] } }
    for (const workload of [deployment, cron])
      expect(
        prepare({ podYaml: `${stringify(service)}---\n${stringify(workload)}` }).initdataSha384,
      ).toBe(prepare().initdataSha384)
  })

  it('marks volumes that the host fills', () => {
    const volumes = [
      { name: 'c', configMap: { name: 'x' } },
      { name: 's', emptyDir: {} },
    ]
    const volumeMounts = [
      { name: 'c', mountPath: '/config' },
      { name: 's', mountPath: '/data' },
    ]
    const made = prepare({ podYaml: podYaml({ volumes }, [container({ volumeMounts })]) })
    expect(made.findings.filter((found) => found.code === 'HOST_FILES')).toHaveLength(1)
    expect(made.findings.filter((found) => found.code === 'SCRATCH_MOUNT')).toHaveLength(1)
  })

  it('writes sysctls and the patterns of injected variables into the policy', () => {
    const sysctls = [{ name: 'net.core.somaxconn', value: '9' }]
    const data = (spec: Manifest) => dataOf(prepare({ podYaml: podYaml(spec) }).policyRego)
    expect(data({ securityContext: { sysctls } })).toMatchObject({
      env_patterns: ['hostname', 'service_links'],
      sysctls: { 'net.core.somaxconn': '9' },
    })
    expect(data({ enableServiceLinks: false }).env_patterns).toEqual([
      'hostname',
      'kubernetes_links',
    ])
  })

  it('takes lines of a policy as long as guests read them', () => {
    const make = (length: number) =>
      prepare({ podYaml: podYaml({}, [container({ args: ['x'.repeat(length)] })]) }).policyRego
    const room =
      65_535 -
      Math.max(
        ...make(9000)
          .split('\n')
          .map((line) => line.length),
      )
    expect(refusalOf(() => make(9000 + room))).toBe('accepted')
    expect(refusalOf(() => make(9001 + room))).toMatchObject({
      details: { path: 'spec.containers' },
    })
  })

  it('opens the logs only on request', () => {
    expect(dataOf(prepare().policyRego)).toMatchObject({
      request_defaults: { ReadStreamRequest: false },
    })
    const open = prepare({ allowLogs: true })
    expect(dataOf(open.policyRego)).toMatchObject({ request_defaults: { ReadStreamRequest: true } })
  })
})

describe('manifests that cannot be released', () => {
  const withContainer = (changes: Manifest) => podYaml({}, [container(changes)])

  it.each<[string, string, string]>([
    ['a tag alone', withContainer({ image: 'ghcr.io/acme/app:v1' }), 'app.image'],
    ['a reference that is none', withContainer({ image: 'A B' }), 'app.image'],
    [
      'another digest algorithm',
      withContainer({ image: `app@sha512:${'ab'.repeat(64)}` }),
      'app.image',
    ],
    ['no command', withContainer({ command: undefined, args: undefined }), 'app.command'],
    [
      'a privileged container',
      withContainer({ securityContext: { privileged: true } }),
      'spec.containers[0].securityContext.privileged',
    ],
    [
      'all capabilities',
      withContainer({ securityContext: { capabilities: { add: ['ALL'] } } }),
      'app.securityContext.capabilities.add',
    ],
    [
      'a value from a Secret',
      withContainer({ env: [{ name: 'K', valueFrom: { secretKeyRef: {} } }] }),
      'app.env.K.valueFrom',
    ],
    [
      'variables from a ConfigMap',
      withContainer({ envFrom: [{ configMapRef: { name: 'x' } }] }),
      'app.envFrom[0]',
    ],
    [
      'an exec probe',
      withContainer({ livenessProbe: { exec: { command: ['x'] } } }),
      'spec.containers[0].livenessProbe.exec',
    ],
    [
      'a command as lifecycle hook',
      withContainer({ lifecycle: { postStart: { exec: {} } } }),
      'spec.containers[0].lifecycle.postStart.exec',
    ],
    [
      'a restart of the init containers',
      withContainer({ restartPolicyRules: [{ action: 'RestartAllContainers' }] }),
      'spec.containers[0].restartPolicyRules',
    ],
    ['a field that is none', withContainer({ comand: ['/x'] }), 'spec.containers.0.comand'],
    [
      'a device',
      withContainer({ resources: { limits: { 'nvidia.com/pgpu': '2' } } }),
      'spec.containers[0].resources.limits',
    ],
    [
      'an address that the cluster chooses, in the command',
      withContainer({ args: ['$(DB_SERVICE_HOST)'] }),
      'app.args[0]',
    ],
    [
      'a label of the pod, in another variable',
      withContainer({
        env: [
          { name: 'IP', valueFrom: { fieldRef: { fieldPath: "metadata.labels['ip']" } } },
          { name: 'URL', value: 'http://$(IP)' },
        ],
      }),
      'app.env.URL',
    ],
    [
      'a setting of the whole kernel',
      podYaml({ securityContext: { sysctls: [{ name: 'kernel.core_pattern', value: 'x' }] } }),
      'spec.securityContext.sysctls[0].name',
    ],
    [
      'a user without a known group',
      withContainer({ securityContext: { runAsUser: 5 } }),
      'app.securityContext.runAsGroup',
    ],
    [
      'a group without a user',
      withContainer({ securityContext: { runAsGroup: 5 } }),
      'app.securityContext.runAsGroup',
    ],
    [
      'root where it must not run',
      withContainer({ securityContext: { runAsNonRoot: true } }),
      'app.securityContext.runAsNonRoot',
    ],
    [
      'a claim of a StatefulSet',
      stringify({
        kind: 'StatefulSet',
        spec: {
          template: {
            spec: { containers: [container({ volumeMounts: [{ name: 'd', mountPath: '/d' }] })] },
          },
          volumeClaimTemplates: [{ metadata: { name: 'd' } }],
        },
      }),
      'app.volumeMounts.d',
    ],
    ['a terminal', withContainer({ tty: true }), 'spec.containers[0].tty'],
    [
      'a sub-path beside its whole volume',
      podYaml({ volumes: [{ name: 'v', emptyDir: {} }] }, [
        container({
          volumeMounts: [
            { name: 'v', mountPath: '/v', subPath: 'x' },
            { name: 'v', mountPath: '/all' },
          ],
        }),
      ]),
      'app.volumeMounts.v.subPath',
    ],
    [
      'huge pages',
      podYaml({ volumes: [{ name: 'v', emptyDir: { medium: 'HugePages-2Mi' } }] }),
      'spec.volumes.0.emptyDir.medium',
    ],
    [
      'a host path',
      podYaml({ volumes: [{ name: 'v', hostPath: { path: '/' } }] }, [
        container({ volumeMounts: [{ name: 'v', mountPath: '/v' }] }),
      ]),
      'app.volumeMounts.v',
    ],
    [
      'a volume that is missing',
      withContainer({ volumeMounts: [{ name: 'v', mountPath: '/v' }] }),
      'app.volumeMounts.v',
    ],
    [
      'a shared process namespace',
      podYaml({ shareProcessNamespace: true }),
      'spec.shareProcessNamespace',
    ],
    ['the host network', podYaml({ hostNetwork: true }), 'spec.hostNetwork'],
    ['two containers of one name', podYaml({}, [container(), container()]), 'spec.containers'],
    ['no containers', podYaml({}, []), 'spec.containers'],
    ['a variable with a NUL', withContainer({ env: [{ name: 'A', value: 'x\0y' }] }), 'app.env.A'],
    ['an argument with a NUL', withContainer({ args: ['x\0y'] }), 'app.args'],
    [
      'half of a character, on which the guest gives up',
      withContainer({ env: [{ name: 'A', value: 'x\ud800y' }] }),
      'app.env.A',
    ],
    [
      'a variable of fewer characters than a guest reads, but of more bytes',
      withContainer({ env: [{ name: 'A', value: 'é'.repeat(40_000) }] }),
      'spec.containers',
    ],
    [
      'a variable beyond what a guest reads',
      withContainer({ env: [{ name: 'A', value: 'x'.repeat(65_536) }] }),
      'app.env.A',
    ],
    [
      'sealed values beside a volume that the host fills',
      podYaml({ volumes: [{ name: 'v', configMap: { name: 'x' } }] }, [
        container({
          env: [{ name: 'DB', value: 'sealed.x.y.z' }],
          volumeMounts: [{ name: 'v', mountPath: '/v' }],
        }),
      ]),
      'spec.volumes.v',
    ],
    [
      'sealed values beside a volume for uploads in another container',
      podYaml({ volumes: [{ name: 'v', emptyDir: {} }] }, [
        container({ env: [{ name: 'DB', value: 'sealed.x.y.z' }] }),
        container({ name: 'web', volumeMounts: [{ name: 'v', mountPath: '/uploads' }] }),
      ]),
      'spec.volumes.v',
    ],
    ['a number as argument', withContainer({ args: [1] }), 'spec.containers.0.args.0'],
    ['two pods', `${podYaml()}---\n${podYaml()}`, 'pod.yaml'],
    ['no pod', 'kind: Service\n', 'pod.yaml'],
    ['nothing', '', 'pod.yaml'],
    ['broken YAML', 'kind: [', 'pod.yaml'],
    ['a number and a text as one key', 'kind: Pod\nspec: {1: a, "1": b}\n', 'pod.yaml'],
    ['nesting beyond the stack', '['.repeat(50_000), 'pod.yaml'],
    [
      'thousands of keys',
      Array.from({ length: 2500 }, (_, i) => `k${i}: 1\n`).join(''),
      'pod.yaml',
    ],
    [
      'anchors without end',
      `a: &a [x,x,x,x,x,x,x,x,x]\nb: &b [*a,*a,*a,*a,*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b,*b,*b,*b]\nd: [*c,*c,*c,*c,*c,*c,*c,*c]\n`,
      'pod.yaml',
    ],
  ])('refuses %s', (_, yaml, path) => {
    expect(refusalOf(() => prepare({ podYaml: yaml }))).toEqual({
      code: 'CONFIG_INVALID',
      details: { path },
    })
  })

  it('reports malformed YAML by line and column, without a file name', () => {
    expect(() => prepare({ podYaml: 'kind: [' })).toThrow(
      'as it is: It is not well-formed YAML. See line 1, column 8.',
    )
  })

  it('refuses other files that are too large', () => {
    const files = { 'eigenx.toml': '#'.repeat(9 * 1024 * 1024) }
    expect(refusalOf(() => prepare({ files }))).toMatchObject({ code: 'INPUT_TOO_LARGE' })
  })

  it('refuses a manifest that is too large', () => {
    expect(refusalOf(() => prepare({ podYaml: ' '.repeat(8 * 1024 * 1024 + 1) }))).toMatchObject({
      code: 'INPUT_TOO_LARGE',
    })
  })

  it('refuses a disk-backed emptyDir in a pod whose CDH has a KBS', () => {
    const volumes = [{ name: 'v', emptyDir: {} }]
    const volumeMounts = [{ name: 'v', mountPath: '/uploads' }]
    const pod = podYaml({ volumes }, [container({ volumeMounts })])
    const made = prepare({ podYaml: pod })
    expect(dataOf(made.policyRego)).toMatchObject({ shared_scratch: true })
    const cdh = '[kbc]\nname = "cc_kbc"\nurl = "http://127.0.0.1:8009"\n'
    expect(refusalOf(() => prepare({ podYaml: pod, files: { 'cdh.toml': cdh } }))).toEqual({
      code: 'CONFIG_INVALID',
      details: expect.objectContaining({ path: 'spec.volumes.v' }),
    })
  })

  it('writes a file that can be applied again and again, from what kubectl get shows', () => {
    const got = podYaml().replace('name: demo', 'name: demo\n  resourceVersion: "257"\n  uid: cf1e')
    const list = `kind: List\nitems:\n  - ${got.trim().replaceAll('\n', '\n    ')}\n`
    for (const text of [got, list]) {
      const { podYaml: written } = prepare({ podYaml: text })
      expect(written).toContain('name: demo')
      expect(written).not.toMatch(/resourceVersion|uid: cf1e/)
    }
  })

  it('accepts the projected service account token in a pod with a KBS', () => {
    const token = 'kube-api-access-7xk2p'
    const cdh = '[kbc]\nname = "cc_kbc"\nurl = "http://127.0.0.1:8009"\n'
    const made = (mountPath: string, volume: object) => {
      const volumeMounts = [{ name: token, mountPath, readOnly: true }]
      const pod = podYaml({ volumes: [{ name: token, ...volume }] }, [container({ volumeMounts })])
      return () => prepare({ podYaml: pod, files: { 'cdh.toml': cdh } })
    }
    const at = '/var/run/secrets/kubernetes.io/serviceaccount'
    const projected = { sources: [{ serviceAccountToken: { path: 'token' } }] }
    expect(dataOf(made(at, { projected })().policyRego)).toMatchObject({ shared_scratch: false })
    // The agent would open sealed values in these.
    expect(refusalOf(made('/tokens', { projected }))).not.toBe('accepted')
    expect(refusalOf(made(at, { emptyDir: {} }))).not.toBe('accepted')
  })

  it('hints at the digest for a tag', () => {
    expect(() => prepare({ podYaml: withContainer({ image: 'app:1' }) })).toThrow(
      expect.objectContaining({ hint: expect.stringContaining('sha256') }),
    )
  })
})

describe('features of real manifests', () => {
  const dataFor = (yaml: string, more = {}) =>
    dataOf(prepare({ podYaml: yaml, ...more }).policyRego)
  const web = { kind: 'Deployment', metadata: { name: 'web' } }
  const deployment = {
    ...web,
    spec: {
      template: { spec: { automountServiceAccountToken: false, containers: [container()] } },
    },
  }

  it('selects a workload by name from a list of several', () => {
    const job = { ...deployment, kind: 'Job', metadata: { name: 'migrate' } }
    const list = stringify({ kind: 'List', items: [job, { kind: 'ConfigMap' }, deployment] })
    for (const workload of ['web', 'Deployment/web'])
      expect(prepare({ podYaml: list, workload }).initdataSha384).toBe(prepare().initdataSha384)
    expect(() => prepare({ podYaml: list })).toThrow('Job/migrate, Deployment/web')
    const controller = { ...deployment, kind: 'ReplicationController' }
    expect(prepare({ podYaml: stringify(controller) }).imageDigest).toBe(APP_DIGEST)
  })

  it('takes the values of ConfigMaps from the same file, and leaves facts of the pod open', () => {
    const map = stringify({ kind: 'ConfigMap', metadata: { name: 'c' }, data: { A: '1', B: '2' } })
    const env = [
      { name: 'X', valueFrom: { configMapKeyRef: { name: 'c', key: 'A' } } },
      { name: 'B', value: '$(P_A)3' },
      { name: 'IP', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } },
    ]
    const envFrom = [{ prefix: 'P_', configMapRef: { name: 'c' } }]
    const yaml = `${map}---\n${podYaml({}, [container({ env, envFrom })])}`
    expect(dataFor(yaml)).toMatchObject({
      containers: [{ env: ['P_A=1', 'P_B=2', 'X=1', 'B=13', PATH], open_env: ['IP'] }],
    })
    expect(() => prepare({ podYaml: podYaml({}, [container({ envFrom })]) })).toThrow(
      'does not hold',
    )
  })

  it('may have fields without a value', () => {
    const yaml = podYaml({ volumes: [{ name: 'v', emptyDir: null }], nodeSelector: null }, [
      container({ volumeMounts: [{ name: 'v', mountPath: '/v' }], lifecycle: null, envFrom: null }),
    ])
    expect(dataFor(yaml)).toMatchObject({ containers: [{ mounts: [{ kind: 'scratch' }] }] })
  })

  it('may have hooks and probes that run no command', () => {
    const lifecycle = { preStop: { sleep: { seconds: 5 } }, postStart: { httpGet: { port: 80 } } }
    const made = prepare({ podYaml: podYaml({}, [container({ lifecycle, livenessProbe: {} })]) })
    expect(made.initdataSha384).toBe(prepare().initdataSha384)
  })

  it('knows the volumes of an image', () => {
    const image = `ghcr.io/acme/app@${APP_DIGEST}`
    const config = { volumes: ['/data', '/conf/'] }
    const volumes = [{ name: 'v', emptyDir: {} }]
    const volumeMounts = [{ name: 'v', mountPath: '/conf' }]
    const yaml = podYaml({ volumes }, [container({ volumeMounts })])
    expect(dataFor(yaml, { imageConfigs: { [image]: config } })).toMatchObject({
      containers: [
        { mounts: [{ kind: 'scratch' }, { kind: 'image_volume', destination: '/data' }] },
      ],
    })
    const filled = { ...config, filledVolumes: ['/data'] }
    expect(() => dataFor(yaml, { imageConfigs: { [image]: filled } })).toThrow('/data')
  })

  it('is refused with its line', () => {
    const lines = ['kind: Pod', 'spec:', '  containers:', '  - name: a', '    image: b@x']
    expect(() => prepare({ podYaml: lines.join('\n') })).toThrow('(line 5)')
    const tab = 'kind: Pod\nspec:\n  containers:\n  - name: a\n\timage: a\n'
    expect(() => prepare({ podYaml: tab })).toThrow('line 5, column 1')
  })
})

describe('the finished policy in a Rego engine', () => {
  let decide: Engine
  beforeAll(async () => {
    decide = await loadRules()
  })

  it('starts the pod it was made from, and no other', () => {
    const data = dataOf(prepare().policyRego)
    const image = `ghcr.io/acme/app@${APP_DIGEST}`
    const base = changed(appRequest(), ['storages'], Object(appRequest().storages).slice(0, 1))
    const mounts =
      base.OCI !== null && typeof base.OCI === 'object' && 'Mounts' in base.OCI
        ? base.OCI.Mounts
        : []
    const plain = changed(
      changed(base, ['OCI', 'Mounts'], Array.isArray(mounts) ? mounts.slice(0, 10) : []),
      ['OCI', 'Process', 'Env'],
      [PATH, 'MODE=production', 'HOSTNAME=demo'],
    )
    expect(decide('CreateContainerRequest', sandboxRequest(), data)).toBe(true)
    expect(decide('CreateContainerRequest', plain, data)).toBe(true)
    expect(
      decide('CreateContainerRequest', changed(plain, ['OCI', 'Process', 'Args'], ['sh']), data),
    ).toBe(false)
    const pulled = pullStorage('11'.repeat(32), image.replace(APP_DIGEST, SIDE_DIGEST), {})
    expect(decide('CreateContainerRequest', changed(plain, ['storages', 0], pulled), data)).toBe(
      false,
    )
  })
})

describe('describeInitdata', () => {
  it('gives the pins of an existing document', () => {
    const made = prepare()
    const described = describeInitdata(utf8ToBytes(made.annotation.value))
    expect(described.pins).toEqual({ EIGENX_TEE_INITDATA_SHA384: made.initdataSha384 })
    expect(described.verdict.analysis?.rules?.name).toBe('eigenx-tee')
    expect(described.verdict.pinnedBy).toBe('initdata')
  })

  it('refuses initdata that lacks a policy and a required file', () => {
    const toml = 'version = "0.1.0"\nalgorithm = "sha256"\n[data]\n"aa.toml" = ""\n'
    const { verdict } = describeInitdata(utf8ToBytes(toml))
    expect(verdict.allowed).toBe(false)
    expect(refusals(verdict)).toEqual(['INITDATA_FILE_MISSING', 'POLICY_MISSING'])
  })
})
