/** Mounts that a claim, an image's VOLUME or a folder of the host would cover. */
import { expect, it } from 'vitest'
import { isUnmountable, MAX_PATH, SERVICE_ACCOUNT } from '../../../policy/mount-path.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { container, podYaml, prepare } from './kit.ts'

const SCRATCH = { emptyDir: { medium: 'Memory' } }
const PINNED = { configMap: { name: 'c' } }
const PINNED_DEEP = { configMap: { name: 'c', items: [{ key: 'a', path: 'data/a' }] } }
/** Mounted with a subPath. */
const PINNED_FILE = { ...PINNED }
const OF_HOST = { configMap: { name: 'not-in-the-manifest' } }
const CLAIM = { persistentVolumeClaim: { claimName: 'db' } }
const DOCUMENTS = [
  '{ apiVersion: v1, kind: ConfigMap, metadata: { name: c }, data: { a: text } }\n',
  '{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: db }, spec: { volumeMode: Block, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }\n',
]

const LINKS = {
  '/var/run': '../run',
  '/lib': 'usr/lib',
  '/loop': 'loop/loop',
  '/up': '/var/run/../usr',
}

function release(mounts: Record<string, object>, ofImage: string[] = [], guardedStart = true) {
  const volumeMounts = Object.entries(mounts).map(([mountPath, volume], i) => ({
    name: `v${i}`,
    mountPath,
    ...(volume === PINNED_FILE && { subPath: 'a' }),
  }))
  const volumes = Object.values(mounts).map((volume, i) => ({ name: `v${i}`, ...volume }))
  const app = container({ volumeMounts })
  const pod = podYaml({ automountServiceAccountToken: true, volumes }, [app])
  const imageConfigs = { [String(app.image)]: { volumes: ofImage, links: LINKS } }
  return () =>
    prepare({
      podYaml: [pod, ...DOCUMENTS].join('---\n'),
      imageConfigs,
      guardedStart,
      pinHosts: true,
    })
}

it('a claim at /var may cover the token, but no other mount in /var/run', () => {
  expect(release({ '/var': CLAIM })).not.toThrow()
  for (const inner of [PINNED, SCRATCH])
    expect(release({ '/var': CLAIM, '/var/run/app': inner })).toThrow('/var/run/app')
  expect(release({ '/var': CLAIM, [SERVICE_ACCOUNT]: SCRATCH })).toThrow('would hide')
})

it('an image’s VOLUME inside an unpinned ConfigMap needs an emptyDir', () => {
  expect(release({ '/app': PINNED }, ['/app/data'], false)).toThrow('host would fill it')
  expect(release({ '/app': PINNED, '/app/data': SCRATCH }, ['/app/data'], false)).not.toThrow()
})

it('no pinned file may lie in an image’s VOLUME, whose owner and mode the host sets', () => {
  expect(release({ '/app': PINNED }, ['/app/data'])).not.toThrow()
  for (const mounts of [
    { '/app/data/conf': PINNED },
    { '/app': PINNED_DEEP },
    { '/app/data/a': PINNED_FILE },
  ])
    expect(release(mounts, ['/app/data'])).toThrow('host could hide it')
  expect(release({ '/app': PINNED }, ['/app/a'])).toThrow('host could hide it')
  expect(release({ '/lib/app/a': PINNED_FILE }, ['/usr/lib/app'])).toThrow('host could hide it')
  expect(release({ '/app': SCRATCH, '/app/a': PINNED_FILE }, ['/app'])).not.toThrow()
})

it('an image’s VOLUME gets a warning that its data is lost, unless the pod mounts a volume there', () => {
  const { findings } = release({ '/cache': SCRATCH }, ['/cache', '/ledger'])()
  expect(findings.filter(({ code }) => code === 'IMAGE_VOLUME_LOST')).toMatchObject([
    { severity: 'warn', message: expect.stringContaining('/ledger') },
  ])
  expect(findings.find(({ code }) => code === 'IMAGE_VOLUME_LOST')?.message).not.toContain(
    'emptyDir',
  )
})

it.each(['hosts', 'hostname', 'resolv.conf', 'termination-log', '.containerenv'])(
  'an image’s VOLUME named %s needs an emptyDir, because the host may copy a file of that name',
  (name) => {
    expect(release({}, [`/srv/${name}`])).toThrow('host would fill it')
    expect(release({ [`/srv/${name}`]: SCRATCH }, [`/srv/${name}`])).not.toThrow()
  },
)

it.each(['/app/../conf', '/a..b', '/processed'])('kata-agent cannot mount %s', (path) => {
  expect(release({ [path]: SCRATCH })).toThrow('kata-agent refuses')
  expect(release({}, [path])).toThrow('kata-agent refuses')
})

it('a path that is too long to be resolved cannot be mounted', () => {
  expect(isUnmountable(`${'/'.repeat(MAX_PATH)}host/data`)).toBe(true)
})

it.each([
  [{ '/usr/lib/app/conf': PINNED, '/lib/app': OF_HOST }, 'Write "/lib/app/conf" in place of'],
  [{ '/usr/lib/app/conf': PINNED, '/lib/app': SCRATCH }, 'over the pinned'],
  [{ '/usr/lib/app/data': SCRATCH, '/lib/app': OF_HOST }, 'host could replace it'],
  [{ '/usr/lib/app': PINNED, '/lib/app/other': OF_HOST }, 'leads through the mount'],
  [{ '/var/usr/app': PINNED, '/up': OF_HOST, '/var': SCRATCH }, 'leads through the mount'],
  [{ '/app': PINNED_DEEP, '/app/data': OF_HOST }, 'over the pinned file "/app/data/a"'],
  [{ '/etc': OF_HOST }, '"/etc/hosts" lies in a folder that the host writes'],
])('the layout %j is refused: %s', (mounts, message) => {
  expect(release(mounts)).toThrow(message)
})

it('a link that leads into no other mount is accepted, and a loop ends the walk', () => {
  expect(
    release({ '/lib/app': SCRATCH, '/lib/app/conf': PINNED, '/usr/lib/other': OF_HOST }),
  ).not.toThrow()
  expect(release({ '/loop': SCRATCH })).not.toThrow()
})

it.each([
  [{ '/app': PINNED, '/app/extra': PINNED_FILE }, ['/app/a', '/app/extra']],
  [{ '/run/secrets': PINNED }, ['/run/secrets/a']],
  [{ '/var/run/secrets': PINNED }, ['/var/run/secrets']],
  [{ '/app': PINNED, '/app/conf.d': PINNED }, ['/app', '/app/conf.d']],
])('a folder is split only around a mount that kata-agent could not make: %j', (mounts, paths) => {
  const [app] = parsePod(release(mounts)().podYaml).pod.containers
  expect(app?.volumeMounts?.map(({ mountPath }) => mountPath)).toEqual(paths)
})

it('a file inside a folder of unknown files is refused', () => {
  expect(release({ '/app': OF_HOST, '/app/a': PINNED_FILE }, [], false)).toThrow('read-only folder')
})

it('nothing may be mounted in or through /etc/hosts, which the host could supply as a folder', () => {
  const folder = { '/srv/hosts': OF_HOST }
  expect(release({ ...folder, '/etc/hosts/data': SCRATCH })).toThrow('host could replace')
  expect(release(folder, ['/etc/hosts/data'])).toThrow('host would fill it')
})
