/** Edits of a pod with several containers, each with the lines that the terminal's plan must have. @module */
import fc from 'fast-check'
import { expect } from 'vitest'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import { explainPod } from '../../../toolkit/release/plan/plan-pod.ts'
import { describeBriefPlan } from '../../../toolkit/release/publish/brief-plan.ts'
import { memoize } from '../../kit/memoize.ts'
import { APP, checkout, configOf, readerOf } from './kit.ts'

/** Containers 0 and 1 share an image, so that an edit can leave the pod's set of images as it is. */
const NAMES = ['signer', 'worker', 'db']
const imageOf = (byte: string, name = 'app') =>
  `registry.example.com/${name}@sha256:${byte.repeat(32)}`

const containerOf = (name: string, at: number) => ({
  name,
  image: imageOf(at < 2 ? 'aa' : 'bb'),
  command: `/run-${at}`,
  probe: `/probe-${at}`,
  level: `level-${at}`,
  secret: `S${at}`,
  filled: `S${at}`,
  cwd: `/home-${at}`,
  user: 1000 + at,
  group: 2000 + at,
  capability: ['SYS_NICE', 'IPC_LOCK', 'LEASE'][at],
  escalates: at === 1,
  hasFixedRoot: at !== 1,
  isReadOnly: at === 2,
  folder: `folder-${at}`,
  path: `/files-${at}`,
  scratch: `scratch-${at}`,
  file: `text-${at}`,
  mode: 0o600 + at,
  hasKeys: at === 0,
})
type Container = ReturnType<typeof containerOf>

export const basePod = () => ({
  containers: NAMES.map(containerOf),
  more: [] as object[],
  isReversed: false,
  alias: '10.0.0.1',
  port: 3000,
  backlog: '1024',
  fsGroup: 3000,
  allowsLogs: false,
  formats: false,
  setting: '',
  comment: '',
  otherHash: '',
})
type Pod = ReturnType<typeof basePod>

function filesOf(pod: Pod) {
  const containers = pod.containers.map((one, at) => ({
    name: one.name,
    image: one.image,
    command: [one.command],
    workingDir: one.cwd,
    ports: at === 0 ? [{ containerPort: pod.port }] : [],
    livenessProbe: { exec: { command: [one.probe] } },
    env: [
      { name: 'LEVEL', value: one.level },
      { name: 'TOKEN', value: `sealed.${one.secret}` },
      { name: 'TEXT', value: `with \${sealed.${one.filled}}` },
    ],
    securityContext: {
      runAsUser: one.user,
      runAsGroup: one.group,
      capabilities: { add: [one.capability] },
      allowPrivilegeEscalation: one.escalates,
      readOnlyRootFilesystem: one.hasFixedRoot,
    },
    volumeMounts: [
      { name: 'data', mountPath: '/data', subPath: one.folder, readOnly: one.isReadOnly },
      { name: 'data', mountPath: one.path, subPath: 'shared' },
      { name: one.scratch, mountPath: '/tmp' },
      { name: one.name, mountPath: '/etc/app' },
    ],
  }))
  const spec = {
    containers: [...(pod.isReversed ? containers.toReversed() : containers), ...pod.more],
    hostAliases: [{ ip: pod.alias, hostnames: ['bank'] }],
    securityContext: {
      fsGroup: pod.fsGroup,
      sysctls: [{ name: 'net.core.somaxconn', value: pod.backlog }],
    },
    volumes: [
      ...[0, 1, 2, 9].map((at) => ({ name: `scratch-${at}`, emptyDir: { medium: 'Memory' } })),
      ...pod.containers.map(({ name, mode }) => ({ name, configMap: { name, defaultMode: mode } })),
    ],
  }
  const labels = { app: 'web' }
  const workload = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'web' },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
      volumeClaimTemplates: [
        { metadata: { name: 'data' }, spec: { resources: { requests: { storage: '1Gi' } } } },
      ],
    },
  }
  const maps = pod.containers.map(({ name, file }) => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name },
    data: { conf: file },
  }))
  return {
    'pod.yaml': [workload, ...maps].map((one) => JSON.stringify(one)).join('\n---\n'),
    'eigenx.toml': `${pod.comment}\n${pod.setting}\n${configOf(APP)}`,
    'eigenx.release.toml': `[prepare]
runtime_class = "kata-remote"
guarded_start = true
pin_hosts = true
allow_exec_probes = true
declared_ports_only = true
allow_logs = ${pod.allowsLogs}
volume_create = ${pod.formats}
helper_access = ${JSON.stringify(pod.containers.flatMap((one) => (one.hasKeys ? one.name : [])))}
${pod.otherHash && `[pins]\ninitdata_sha384 = "${pod.otherHash}"`}`,
  }
}

const sealSecrets = memoize(async () => {
  const app = checkout()
  await app.run('secrets import -', [0, 1, 2, 9].map((at) => `S${at}=example-${at}`).join('\n'))
  return app.files
})

const prepare = memoize(async (pod: string) => {
  const app = checkout({ ...(await sealSecrets()), ...filesOf(JSON.parse(pod)) })
  const { code, text, said } = await app.prepare()
  expect(code, `${text}\n${said}`).toBe(0)
  return readReleaseFolder(readerOf(app.files), 'release')
})

export const folderOf = (settings: Partial<Pod> = {}) =>
  prepare(JSON.stringify({ ...basePod(), ...settings }))

export async function changesOf(old: Partial<Pod>, next: Partial<Pod>, isKnown = true) {
  const [before, after] = [await folderOf(old), await folderOf(next)]
  const head = planUpgrade(undefined, before).content
  const { changes } = explainPod(
    planUpgrade(head, after),
    head,
    isKnown ? [after, before] : [after],
  )
  return changes
}

export const planOf = async (...edit: Parameters<typeof changesOf>) =>
  describeBriefPlan(await changesOf(...edit), {}, { isDisclosed: false })

/** For each field: a value that no container has, and the pattern for a container that has changed it. */
const FIELDS: {
  [K in Exclude<keyof Container, 'name'>]: [Container[K], (one: Container) => string]
} = {
  image: [
    imageOf('aa', 'other'),
    (one) => `${one.name}: image .* -> ${one.image.replace(/\w{56}/, '…')}`,
  ],
  command: ['/other', (one) => `command +${one.name} .* -> ."${one.command}"`],
  probe: ['/other', (one) => `${one.name}.exec.* -> ."${one.probe}"`],
  level: ['debug', (one) => `${one.name}.env.LEVEL .* -> ${one.level}`],
  secret: ['S9', (one) => `${one.name}.env.TOKEN .* -> sealed.${one.secret}`],
  filled: ['S9', (one) => `${one.name}: secrets inside TEXT .* -> ${one.filled}`],
  cwd: ['/other', (one) => `${one.name}: working directory .* -> ${one.cwd}`],
  user: [0, (one) => `${one.name}: user .* -> ${one.user}`],
  group: [0, (one) => `${one.name}: group .* -> ${one.group}`],
  capability: ['SYS_TIME', (one) => `${one.name}: capabilities .*\\+ CAP_${one.capability}`],
  escalates: [true, (one) => `${one.name}: may ${one.escalates ? '' : 'not '}gain privileges`],
  hasFixedRoot: [
    false,
    (one) => `${one.name}: root file system becomes ${one.hasFixedRoot ? 'read-only' : 'writable'}`,
  ],
  isReadOnly: [
    false,
    (one) => `${one.name}: /data becomes ${one.isReadOnly ? 'read-only' : 'writable'}`,
  ],
  folder: ['other', (one) => `${one.name}: /data folder .* -> ${one.folder}`],
  path: [
    '/other',
    (one) =>
      `${one.name}: ${one.path} is mounted[^]*${one.name}: /files-. is no longer mounted[^]*only files below`,
  ],
  scratch: ['scratch-9', (one) => `${one.name}: /tmp volume .* -> ${one.scratch}`],
  file: ['other', (one) => `~ file +${one.name}:/etc/app/conf`],
  mode: [0o777, (one) => `${one.name}: /etc/app file conf mode .* -> ..${one.mode % 8}`],
  hasKeys: [true, (one) => `keys and secrets: ${one.hasKeys ? '[^(]*' : '.*before: '}${one.name}`],
}

/** `apply` returns the patterns of the edit's lines. */
export type Edit = { field: string; title: string; apply: (pod: Pod) => string[] }

/** Gives a container a new value or another container's, or swaps the values of two containers. */
const CONTAINER_EDITS = Object.entries(FIELDS).flatMap(([field, [fresh, lineOf]]) => {
  const values = basePod().containers.map((one) => Object(one)[field])
  const results = values.flatMap((own, at) => [
    values.with(at, fresh),
    ...values.flatMap((its, other) => [
      values.with(at, its),
      values.with(at, its).with(other, own),
    ]),
  ])
  const distinct = new Map(results.map((one) => [one.join(), one]))
  distinct.delete(values.join())
  return [...distinct].map(
    ([title, next]): Edit => ({
      field,
      title,
      apply: ({ containers }) =>
        containers.flatMap((one, at) =>
          next[at] === values[at] ? [] : lineOf(Object.assign(one, { [field]: next[at] })),
        ),
    }),
  )
})

const podEdit = <K extends keyof Pod>(field: K, value: Pod[K], line: string): Edit => ({
  field,
  title: line,
  apply: (pod) => {
    pod[field] = value
    return [line]
  },
})

const GUEST = {
  name: 'guest',
  image: imageOf('aa'),
  command: ['/sh'],
  volumeMounts: [{ name: 'data', mountPath: '/all' }],
}

export const EDITS: readonly Edit[] = [
  ...CONTAINER_EDITS,
  podEdit(
    'more',
    [GUEST],
    'guest: new container .*image .*aaaa[^]*guest: /all is mounted .*writable',
  ),
  podEdit('isReversed', true, 'order of the containers .* -> db, worker, signer'),
  podEdit('alias', '10.6.6.6', 'host aliases .*10.6.6.6 bank'),
  podEdit('port', 22, 'Open ports: 22/tcp'),
  podEdit('backlog', '1', 'somaxconn 1024 -> 1'),
  podEdit('fsGroup', 7, 'group of the volume 3000 -> 7'),
  podEdit('allowsLogs', true, '\\+ host .*logs'),
  podEdit('formats', true, '\\+ host .*blank disk'),
  podEdit('setting', 'allow_socket_get = true', 'eigenx.toml: allow_socket_get .* -> true'),
  podEdit('comment', '# private', 'eigenx.toml: a comment changes'),
]

export async function expectInPlan(edits: readonly Edit[]) {
  const pod = basePod()
  const lines = edits.flatMap(({ apply }) => apply(pod))
  const plan = await planOf({}, pod)
  expect(lines.length).toBeGreaterThanOrEqual(edits.length)
  for (const line of lines) expect(plan).toMatch(new RegExp(line))
  if (edits.some(({ field }) => field === 'path')) expect(plan).not.toContain('path stays')
}

const FIELD_NAMES = [...new Set(EDITS.map(({ field }) => field))]

/** Edits of two different fields. */
export const twoEdits = fc
  .shuffledSubarray(FIELD_NAMES, { minLength: 2, maxLength: 2 })
  .chain((fields) =>
    fc.tuple(
      ...fields.map((field) => fc.constantFrom(...EDITS.filter((one) => one.field === field))),
    ),
  )
