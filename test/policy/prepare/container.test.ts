import { expect, it } from 'vitest'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { refusalOf } from '../../kit/errors.ts'
import { APP_DIGEST, PATH } from '../rule-sets/agent-requests.ts'
import { container, dataOf, type Manifest, podYaml, prepare } from './kit.ts'

const IMAGE = `ghcr.io/acme/app@${APP_DIGEST}`
const listOf = (spec: Manifest, changes: Manifest, config = {}): unknown =>
  dataOf(
    prepare({ podYaml: podYaml(spec, [container(changes)]), imageConfigs: { [IMAGE]: config } })
      .policyRego,
  ).containers
const one = (changes: Manifest = {}, spec: Manifest = {}, config = {}) =>
  Object((listOf(spec, changes, config) as unknown[])[0])

it('a container gets containerd’s defaults unless its security context overrides them', () => {
  const bare = { securityContext: undefined, workingDir: undefined, env: undefined }
  const capabilities = [
    ...['AUDIT_WRITE', 'CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID', 'KILL', 'MKNOD'],
    ...['NET_BIND_SERVICE', 'NET_RAW', 'SETFCAP', 'SETGID', 'SETPCAP', 'SETUID', 'SYS_CHROOT'],
  ].map((name) => `CAP_${name}`)
  expect(one(bare)).toEqual({
    name: 'app',
    stage: 'main',
    image: IMAGE,
    image_digest: APP_DIGEST,
    args: ['/usr/bin/app', '--serve'],
    env: [PATH],
    open_env: [],
    cwd: '/',
    user: { uid: 0, gid: 0, additional_gids: [0] },
    capabilities,
    no_new_privileges: false,
    readonly_root: false,
    mounts: [],
  })
  const context = (securityContext: Manifest) => one({ ...bare, securityContext })
  expect(context({ allowPrivilegeEscalation: false }).no_new_privileges).toBe(true)
  expect(context({ readOnlyRootFilesystem: true }).readonly_root).toBe(true)
  const drop = { capabilities: { drop: ['cap_kill'], add: ['SYS_TIME'] } }
  expect(context(drop).capabilities).toEqual(
    [...capabilities.filter((name) => name !== 'CAP_KILL'), 'CAP_SYS_TIME'].sort(),
  )
})

it('drops the tag beside a digest, in both the policy and the manifest', () => {
  const tagged = `ghcr.io/acme/app:1@${APP_DIGEST}`
  const initContainers = [container({ name: 'init', image: tagged })]
  const { policyRego, podYaml: written } = prepare({
    podYaml: podYaml({ initContainers }, [container({ image: tagged })]),
    imageConfigs: { [tagged]: {} },
  })
  expect(dataOf(policyRego)).toMatchObject({ containers: [{ image: IMAGE }, { image: IMAGE }] })
  expect(written.match(/image: .*/g)).toEqual([`image: ${IMAGE}`, `image: ${IMAGE}`])
})

it('classifies containers as init, sidecar or main', () => {
  const initContainers = [
    container({ name: 'init' }),
    container({ name: 'side', restartPolicy: 'Always' }),
  ]
  expect(listOf({ initContainers }, { restartPolicy: 'Always' })).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ name: 'init', stage: 'init' }),
      expect.objectContaining({ name: 'side', stage: 'sidecar' }),
      expect.objectContaining({ name: 'app', stage: 'main' }),
    ]),
  )
})

it('classifies mounts as guest scratch space or read-only host files', () => {
  const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'
  const account = { destination: ACCOUNT, kind: 'files', read_only: true }
  expect(one({}, { automountServiceAccountToken: true }).mounts).toEqual([account])
  const volumes = ['configMap', 'secret', 'projected', 'downwardAPI'].map((kind) => ({
    name: kind.toLowerCase(),
    [kind]: {},
  }))
  const volumeMounts = volumes.map(({ name }) => ({ name: String(name), mountPath: `/${name}` }))
  expect(one({ volumeMounts }, { volumes }).mounts).toEqual(
    volumeMounts.map(({ mountPath }) => ({
      destination: mountPath,
      kind: 'files',
      read_only: true,
    })),
  )
  const own = [
    { name: 'secret', mountPath: '/a' },
    { name: 'projected', mountPath: `${ACCOUNT}/` },
  ]
  const spec = { volumes, automountServiceAccountToken: true }
  expect(one({ volumeMounts: own }, spec).mounts).toHaveLength(2)
  expect(one({ volumeMounts: own.slice(0, 1) }, spec).mounts[1]).toEqual(account)
  const scratch = { volumes: [{ name: 'v' }] }
  const read = { volumeMounts: [{ name: 'v', mountPath: '/v', readOnly: true }] }
  expect(one(read, scratch).mounts).toEqual([
    { destination: '/v', kind: 'scratch', volume: 'v', read_only: true },
  ])
})

it('strips trailing slashes from mount paths, in both the policy and the manifest', () => {
  const volumes = [{ name: 'c', configMap: { name: 'x' } }]
  const volumeMounts = [{ name: 'c', mountPath: '/etc/app//', subPath: '' }]
  const manifest = podYaml({ volumes }, [container({ volumeMounts })])
  const { podYaml: written, policyRego } = prepare({ podYaml: manifest })
  expect(written).toContain('mountPath: /etc/app\n')
  expect(policyRego).toContain('"destination": "/etc/app"')
  const config = { volumes: ['/data/'] }
  expect(refusalOf(() => one({}, {}, config))).toMatchObject({ code: 'CONFIG_INVALID' })
  const scratch = { volumeMounts: [{ name: 'v', mountPath: '/data' }] }
  expect(one(scratch, { volumes: [{ name: 'v' }] }, config).mounts).toHaveLength(1)
})

it('reports an unknown image configuration, and a user that the image lacks', () => {
  const of = (imageConfigs: Readonly<Record<string, ImageConfig>>) => {
    const codes = prepare({ imageConfigs }).findings.map(({ code }) => code)
    return ['IMAGE_CONFIG_UNKNOWN', 'USER_NOT_IN_IMAGE'].map((code) => codes.includes(code))
  }
  expect(of({})).toEqual([true, false])
  expect(of({ [IMAGE]: {} })).toEqual([false, false])
  expect(of({ [IMAGE]: { passwd: 'a:x:1:1::/:/a' } })).toEqual([false, true])
  const bare = podYaml({}, [container({ command: [] })])
  expect(refusalOf(() => prepare({ podYaml: bare, imageConfigs: {} }))).toMatchObject({
    details: { path: 'app.command' },
  })
})

it('refuses an image volume with the base name of a host file mount in any container', () => {
  const volumes = [{ name: 'c', configMap: { name: 'x' } }]
  const config = { volumes: ['/srv/data'] }
  const fill = (mountPath: string) => {
    const volumeMounts = [{ name: 'c', mountPath }]
    const initContainers = [container({ name: 'init', volumeMounts })]
    return refusalOf(() => one({}, { volumes, initContainers }, config))
  }
  expect(fill('/etc/other')).toBe('accepted')
  expect(fill('/etc/data')).toMatchObject({ code: 'CONFIG_INVALID' })
  const volumeMounts = [{ name: 'c', mountPath: '/etc/data' }]
  expect(refusalOf(() => one({ volumeMounts }, { volumes }, config))).not.toBe('accepted')
  expect(one({}, {}, config).mounts).toEqual([
    { destination: '/srv/data', kind: 'image_volume', read_only: false },
  ])
})
