/** What `release prepare` accepts, the rules admit as kubelet and containerd would build it. */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { stringify } from 'yaml'
import { prepareRelease } from '../../../policy/prepare/prepare.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { parseImageConfig } from '../../../toolkit/oci/image-config.ts'
import { type Cluster, createRequest, predictSpecs } from '../containerd-model.ts'
import { APP_IMAGE, asFromKata43 } from '../rule-sets/agent-requests.ts'
import { loadAgent } from '../rule-sets/rules-engine.ts'
import { dataOf } from './kit.ts'

const USERS = {
  passwd: 'root:x:0:0::/:/bin/sh\napp:x:1000:1001::/:/bin/sh\n',
  group: 'root:x:0:\napp:x:1001:\nwheel:x:10:root,app\n',
}
const oneOf = fc.constantFrom
const few = <T>(item: fc.Arbitrary<T>, maxLength = 3) => fc.array(item, { maxLength })
const some = <T>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }) =>
  fc.record(fields, { requiredKeys: [], noNullPrototype: true })
/** Mostly the usual, so that most pods are accepted. */
const mostly = <T>(usual: fc.Arbitrary<T>, ...rare: T[]) =>
  fc.oneof({ weight: 12, arbitrary: usual }, oneOf(...rare))

const variableName = oneOf('A', 'B', 'b.c', 'PATH', 'HOSTNAME', 'TERM', 'SHOP_PORT', '1PW_PORT')
const text = few(
  fc.oneof(
    oneOf('x', ' ', '=', '\n', 'ü', '$', '$$', '$(', ')', '/bin'),
    variableName.map((name) => `$(${name})`),
  ),
).map((parts) => parts.join(''))
const field = oneOf(
  ...['metadata.name', 'metadata.namespace', 'metadata.uid', 'spec.nodeName', 'status.podIP'],
  ...['spec.serviceAccountName', 'status.hostIP', 'status.podIPs', "metadata.labels['tier']"],
  "metadata.labels['apps.kubernetes.io/pod-index']",
)
const variable = fc
  .tuple(
    variableName,
    fc.oneof(
      text.map((value) => ({ value })),
      field.map((fieldPath) => ({ valueFrom: { fieldRef: { fieldPath } } })),
      oneOf(
        { valueFrom: { resourceFieldRef: { resource: 'limits.cpu' } } },
        { valueFrom: { configMapKeyRef: { name: 'map', key: 'A' } } },
        { valueFrom: { configMapKeyRef: { name: 'map', key: 'absent', optional: true } } },
      ),
    ),
  )
  .map(([name, source]) => ({ name, ...source }))
const path = mostly(
  oneOf('/data', '/data/in', '/etc/app/', '/etc/app/plugins', '/etc//x', '/dev/shm'),
  ...['/dev', '/proc/x', '/a b', '/etc/hosts', '/var/run'],
)
const volumeMount = fc.record(
  {
    name: oneOf('scratch', 'map'),
    mountPath: path,
    readOnly: fc.boolean(),
    subPath: oneOf('', 'A'),
  },
  { requiredKeys: ['name', 'mountPath'], noNullPrototype: true },
)
const capability = oneOf('CHOWN', 'CAP_CHOWN', 'net_admin', 'cap_net_admin', 'NET_RAW')
const id = oneOf(0, 1000, 2000)

const container = some({
  command: few(text, 2).map((words) => ['run', ...words]),
  args: few(text),
  workingDir: oneOf('', '/srv/'),
  env: few(variable, 4),
  envFrom: few(
    oneOf({ configMapRef: { name: 'map' } }, { prefix: 'P_', configMapRef: { name: 'map' } }),
    2,
  ),
  volumeMounts: fc.uniqueArray(volumeMount, { maxLength: 3, selector: (item) => item.mountPath }),
  securityContext: some({
    runAsUser: id,
    runAsGroup: id,
    allowPrivilegeEscalation: fc.boolean(),
    readOnlyRootFilesystem: fc.boolean(),
    capabilities: some({
      add: few(capability),
      drop: few(fc.oneof(capability, oneOf('ALL', 'CAP_ALL'))),
    }),
  }),
})
const podSpec = some({
  enableServiceLinks: fc.boolean(),
  automountServiceAccountToken: fc.boolean(),
  serviceAccountName: oneOf('shop', 'shop.v1'),
  securityContext: some({
    runAsUser: id,
    fsGroup: id,
    supplementalGroups: few(id),
    sysctls: oneOf('net.core.somaxconn', 'net/ipv4/conf/eth0.1/rp_filter').map((name) => [
      { name, value: '1' },
    ]),
  }),
})
const image = some({
  Entrypoint: oneOf([], [''], ['/entry', '$(A)']),
  Env: few(
    mostly(
      fc.tuple(variableName, text).map((pair) => pair.join('=')),
      'A',
      'PATH',
      '=x',
    ),
    4,
  ),
  WorkingDir: oneOf('', '/app'),
  User: oneOf('', 'app', '1000', '1000:2000', 'root', '77'),
  Volumes: mostly(oneOf('/data', '/cache', 'cache'), '/cache/', '/a//b', '/c d').map((at) => ({
    [at]: {},
  })),
}).map((config) => ({ Cmd: ['serve'], ...config }))

const generated = fc.record({
  kind: oneOf('Deployment', 'StatefulSet', 'Job'),
  name: oneOf('shop', 'shop.v1'),
  podSpec,
  container,
  image,
  configMap: fc.dictionary(variableName, text, { maxKeys: 2 }),
  isIpv6: fc.boolean(),
  kata: oneOf('4.1', '4.3'),
})

function clusterFor(kind: string, name: string, isIpv6: boolean): Cluster {
  const ip = (last: number) => (isIpv6 ? `fd00::${last}` : `10.96.0.${last}`)
  const ports = [
    { port: 80, name: 'http-alt' },
    { port: 53, protocol: 'UDP' },
  ]
  return {
    ...{ podName: `${name}-0`, namespace: 'prod', uid: 'cd2b6c07-e3ef-47fb-a030-0f0fc98a31b1' },
    ...{ nodeName: 'ip-10-0-0-1.ec2.internal', podIP: ip(7), hostIP: ip(8) },
    labels: {
      ...(kind === 'StatefulSet' && { 'apps.kubernetes.io/pod-index': '0' }),
      ...(kind === 'Job' && { 'batch.kubernetes.io/job-completion-index': '3' }),
    },
    services: ['kubernetes', 'shop', '1pw'].map((name, at) => ({ name, ip: ip(at + 1), ports })),
  }
}

it('either release prepare refuses a pod, or the rules admit the request that containerd builds', async () => {
  const boot = await loadAgent()
  const numRuns = 150
  let accepted = 0
  fc.assert(
    fc.property(generated, ({ kind, name, image, kata, ...made }) => {
      const spec = {
        ...made.podSpec,
        containers: [{ name: 'app', image: APP_IMAGE, ...made.container }],
        volumes: [
          { name: 'scratch', emptyDir: { medium: 'Memory' } },
          { name: 'map', configMap: { name: 'map' } },
        ],
      }
      const template = { metadata: { labels: { tier: 'Web_1.x' } }, spec }
      const podYaml = [
        { kind: 'ConfigMap', metadata: { name: 'map' }, data: { A: 'a', ...made.configMap } },
        {
          kind,
          metadata: { name },
          spec: { template, ...(kind === 'Job' && { completionMode: 'Indexed' }) },
        },
      ]
        .map((object) => JSON.stringify(object))
        .map((json) => stringify(JSON.parse(json), { defaultStringType: 'QUOTE_DOUBLE' }))
        .join('---\n')
      const imageConfigs = { [APP_IMAGE]: { ...parseImageConfig(image, 'image'), ...USERS } }
      let release: ReturnType<typeof prepareRelease>
      try {
        release = prepareRelease({ podYaml, files: {}, imageConfigs })
      } catch (error) {
        if (isEigenxError(error, 'CONFIG_INVALID')) return
        throw error
      }
      accepted++
      expect(release.findings.map(({ code }) => code)).not.toContain('VOLUME_IN_HOST_FOLDER')
      const cluster = clusterFor(kind, name, made.isIpv6)
      const [request = {}] = predictSpecs(release.podYaml, () => ({ ...image, ...USERS }), cluster)
        .map((predicted) => createRequest(predicted, 'c1'))
        .map((built) => (kata === '4.3' ? asFromKata43(built) : built))
      const agent = boot(dataOf(release.policyRego), kata)
      expect(agent.ask('CreateContainerRequest', request) || agent.reason(request)).toBe(true)
    }),
    { numRuns },
  )
  expect(accepted).toBeGreaterThan(numRuns / 3)
})
