/** Mounts that a claim, an image's VOLUME or a folder of the host would cover. */
import { expect, it } from 'vitest'
import { findAmbiguous, MAX_PATH, SERVICE_ACCOUNT } from '../../../policy/mount-path.ts'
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

function release(mounts: Record<string, object>, ofImage: string[] = [], guardedStart = true) {
  const volumeMounts = Object.entries(mounts).map(([mountPath, volume], i) => ({
    name: `v${i}`,
    mountPath,
    ...(volume === PINNED_FILE && { subPath: 'a' }),
  }))
  const volumes = Object.values(mounts).map((volume, i) => ({ name: `v${i}`, ...volume }))
  const app = container({ volumeMounts })
  const pod = podYaml({ automountServiceAccountToken: true, volumes }, [app])
  const imageConfigs = { [String(app.image)]: { volumes: ofImage } }
  return () => prepare({ podYaml: [pod, ...DOCUMENTS].join('---\n'), imageConfigs, guardedStart })
}

it('a claim at /var may cover the token, but no other mount in /var/run', () => {
  expect(release({ '/var': CLAIM })).not.toThrow()
  for (const inner of [PINNED, SCRATCH])
    expect(release({ '/var': CLAIM, '/var/run/app': inner })).toThrow('/var/run/app')
  expect(release({ '/var': CLAIM, [SERVICE_ACCOUNT]: SCRATCH })).toThrow('would hide')
})

it('/var/run/../data lies inside a folder of the host at /var', () => {
  expect(release({ '/var': OF_HOST, '/var/run/../data': SCRATCH })).toThrow('host could replace')
  expect(release({ '/var': OF_HOST }, ['/var/run/../data'])).toThrow('host would fill it')
})

it('an image’s VOLUME inside an unpinned ConfigMap needs an emptyDir', () => {
  expect(release({ '/app': PINNED }, ['/app/data'], false)).toThrow('host would fill it')
  expect(release({ '/app': PINNED, '/app/data': SCRATCH }, ['/app/data'], false)).not.toThrow()
})

it('an image’s VOLUME may lie beside or above a pinned mount, but must not hide a pinned file', () => {
  expect(release({ '/app': PINNED }, ['/app/data'])).not.toThrow()
  expect(release({ '/app/data/conf': PINNED }, ['/app/data'])).not.toThrow()
  expect(release({ '/app': PINNED_DEEP }, ['/app/data'])).toThrow('/app/data/a')
})

it('an image’s VOLUME at a pinned file’s own path is refused', () => {
  expect(release({ '/app': PINNED }, ['/app/a'])).toThrow('over the pinned file "/app/a"')
})

it('a pinned file with its own subPath mount may lie in an image’s VOLUME', () => {
  expect(release({ '/app': PINNED_DEEP, '/app/data/a': PINNED_FILE }, ['/app/data'])).not.toThrow()
})

it.each(['hosts', 'hostname', 'resolv.conf', 'termination-log', '.containerenv'])(
  'an image’s VOLUME named %s needs an emptyDir, because the host may copy a file of that name',
  (name) => {
    expect(release({}, [`/srv/${name}`])).toThrow('host would fill it')
    expect(release({ [`/srv/${name}`]: SCRATCH }, [`/srv/${name}`])).not.toThrow()
  },
)

it.each([
  [{ '/var': PINNED_DEEP }, ['/var/run/../data']],
  [{ '/var': SCRATCH, '/var/data': OF_HOST, '/var/run/../data/conf': PINNED }, []],
  [{ '/var/run/../var': OF_HOST, '/var/run/app': PINNED }, []],
  [{ '/etc/host': OF_HOST, '/etc/host/x/../../app': SCRATCH }, []],
  [{ '/var/y/../run/../app': SCRATCH }, []],
  [{ '/host': OF_HOST, '/host/x/../../app': PINNED }, []],
  [{ '/host': OF_HOST, '/host/../host/./x/../../app': SCRATCH }, []],
])('".." after a possible symbolic link is refused: %j, VOLUME %j', (mounts, ofImage) => {
  expect(release(mounts, ofImage)).toThrow('".." may follow a symbolic link')
})

it.each(['/opt/kafka/bin/../logs', '/etc/kafka/../data', '/var/lib/app/run/../data'])(
  '%s passes no symbolic link, and is accepted',
  (path) => {
    expect(release({ '/etc/kafka': OF_HOST, '/app': PINNED, [path]: SCRATCH })).not.toThrow()
  },
)

it('a path that is too long to be resolved is ambiguous', () => {
  const long = `${'/'.repeat(MAX_PATH)}host/data`
  expect(findAmbiguous([long, '/data'], ['/host'])).toEqual([long])
})

it('nothing may be mounted in or through /etc/hosts, which the host could supply as a folder', () => {
  const folder = { '/srv/hosts': OF_HOST }
  expect(release({ ...folder, '/etc/hosts/data': SCRATCH })).toThrow('host could replace')
  expect(release({ ...folder, '/etc/hosts/x/../../../app': SCRATCH })).toThrow('symbolic link')
  expect(release(folder, ['/etc/hosts/data'])).toThrow('host would fill it')
})
