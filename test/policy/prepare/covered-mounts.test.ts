/** Mounts that a claim, an image's VOLUME or a folder of the host would cover. */
import { expect, it } from 'vitest'
import { container, podYaml, prepare } from './kit.ts'

const SCRATCH = { emptyDir: { medium: 'Memory' } }
const PINNED = { configMap: { name: 'c' } }
const PINNED_DEEP = { configMap: { name: 'c', items: [{ key: 'a', path: 'data/a' }] } }
const OF_HOST = { configMap: { name: 'not-in-the-manifest' } }
const CLAIM = { persistentVolumeClaim: { claimName: 'db' } }
const DOCUMENTS = [
  '{ apiVersion: v1, kind: ConfigMap, metadata: { name: c }, data: { a: text } }\n',
  '{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: db }, spec: { volumeMode: Block, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }\n',
]

function release(mounts: Record<string, object>, ofImage: string[] = [], guardedStart = true) {
  const volumeMounts = Object.keys(mounts).map((mountPath, i) => ({ name: `v${i}`, mountPath }))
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
