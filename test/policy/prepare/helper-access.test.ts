import { expect, it } from 'vitest'
import { stringify } from 'yaml'
import { readHelperAccess } from '../../../policy/helper-access.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { container, FILES, type Manifest, podYaml, prepare } from './kit.ts'

type Input = NonNullable<Parameters<typeof prepare>[0]>
const GUARDED = { guardedStart: true, declaredPortsOnly: true }
const restrict = (changes: Input = {}) => prepare({ ...GUARDED, helperAccess: ['app'], ...changes })
const imageWith = (config: object) => ({ [String(container().image)]: config })
const MEMORY = { emptyDir: { medium: 'Memory' } }
const CLAIM = stringify({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'data' },
  spec: {
    accessModes: ['ReadWriteOncePod'],
    volumeMode: 'Block',
    resources: { requests: { storage: '1Gi' } },
  },
})

function mounting(mount: Manifest, source: Manifest = MEMORY, ofDb: Manifest[] = []): Input {
  const pod = podYaml({ volumes: [{ name: 'v', ...source }] }, [
    container({ volumeMounts: [{ name: 'v', ...mount }] }),
    container({ name: 'db', volumeMounts: ofDb }),
  ])
  return { podYaml: `${pod}---\n${CLAIM}` }
}

it('the list is written only when it is set, sorted and without repetitions', () => {
  const pod = podYaml({ initContainers: [container({ name: 'migrate' })] })
  const listOf = (changes: Input) =>
    readHelperAccess(
      parseInitdata(Buffer.from(prepare({ ...GUARDED, podYaml: pod, ...changes }).initdataToml))
        .data,
    )
  expect(listOf({})).toBeUndefined()
  expect(listOf({ helperAccess: [] })).toEqual([])
  expect(listOf({ helperAccess: ['migrate', 'app', 'app'] })).toEqual(['app', 'migrate'])
})

it('the setting takes MKNOD from the policy and the manifest', () => {
  const pod = podYaml({}, [container({ securityContext: { runAsUser: 0, runAsGroup: 0 } })])
  expect(prepare({ ...GUARDED, podYaml: pod }).policyRego).toContain('"CAP_MKNOD"')
  const restricted = restrict({ podYaml: pod, helperAccess: [] })
  expect(restricted.policyRego).not.toContain('"CAP_MKNOD"')
  expect(restricted.podYaml).toMatch(/drop:\W+MKNOD/)
})

const CONFLICT = 'conflicts with the volume'
const withMknod = container({
  securityContext: { runAsUser: 0, runAsGroup: 0, capabilities: { add: ['MKNOD'] } },
})

it.each<[string, Input, string]>([
  [
    'a renamed container',
    { helperAccess: ['web'] },
    'lists "web", but the pod’s containers are app',
  ],
  [
    'no packet filter',
    { declaredPortsOnly: false },
    'needs the container guard and its packet filter',
  ],
  ['no guarded start', { guardedStart: false }, 'needs guarded start'],
  ['MKNOD', { podYaml: podYaml({}, [withMknod]) }, 'helper_access reserves'],
  [
    'evidence from the REST server',
    { files: { 'eigenx.toml': '[attestation]\naa_url = "http://127.0.0.1:8006"\n' } },
    'closes port 8006',
  ],
  ['a volume at the socket’s folder', mounting({ mountPath: '/run/eigenx' }), CONFLICT],
  ['a volume inside that folder', mounting({ mountPath: '/var/run/eigenx/a' }), CONFLICT],
  ['a read-only /run', mounting({ mountPath: '/run', readOnly: true }), CONFLICT],
  ['the host’s /run', mounting({ mountPath: '/run' }, { secret: { secretName: 'a' } }), CONFLICT],
  [
    'a persistent /run',
    mounting({ mountPath: '/run' }, { persistentVolumeClaim: { claimName: 'data' } }),
    CONFLICT,
  ],
  [
    'a shared /run',
    mounting({ mountPath: '/var/run' }, MEMORY, [{ name: 'v', mountPath: '/a' }]),
    CONFLICT,
  ],
  ['an image’s VOLUME /run', { imageConfigs: imageWith({ volumes: ['/run'] }) }, CONFLICT],
  [
    'a link from /run into a shared volume',
    {
      ...mounting({ mountPath: '/a' }, MEMORY, [{ name: 'v', mountPath: '/a' }]),
      imageConfigs: imageWith({ links: { '/run': '/a/run' } }),
    },
    CONFLICT,
  ],
])('a pod with %s is refused', (_, changes, reason) => {
  expect(() => restrict(changes)).toThrow(reason)
})

it.each<[string, Input]>([
  ['its own /run', mounting({ mountPath: '/run' })],
  [
    'a shared folder in /run',
    mounting({ mountPath: '/run/eigenx-db' }, MEMORY, [{ name: 'v', mountPath: '/run' }]),
  ],
])('a listed container may have %s', (_, changes) => {
  expect(restrict(changes).initdataToml).toContain('helper_access')
})

it('prepare names the secrets that the KBS serves, if the pod has a KBS', () => {
  const files = { 'eigenx.toml': FILES['eigenx.toml'] }
  const stored = ['APP_ONLY', 'eigenx/env/TOKEN', 'eigenx/keys/release-0123456789abcdef']
  const input = { files, resources: [...stored, 'default/credential/registry'] }
  const found = ({ findings }: ReturnType<typeof prepare>) =>
    findings.filter(({ code }) => code === 'KBS_SECRETS')
  expect(found(restrict(input))).toMatchObject([
    {
      severity: 'warn',
      message: expect.stringContaining('port 8009 serves TOKEN, default/credential/registry to'),
    },
  ])
  const peerPod = podYaml({ runtimeClassName: 'kata-remote' })
  expect(found(restrict({ ...input, podYaml: peerPod }))).toMatchObject([{ severity: 'info' }])
  expect(found(restrict({ files, resources: stored }))).toEqual([])
  expect(found(prepare({ ...GUARDED, ...input }))).toEqual([])
})
