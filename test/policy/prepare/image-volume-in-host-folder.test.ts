/** The host may omit or replace an image's VOLUME, and the container then sees the folder below. */
import { expect, it } from 'vitest'
import { container, podYaml, prepare } from './kit.ts'

function release(guardedStart: boolean) {
  const app = container({ volumeMounts: [{ name: 'conf', mountPath: '/app' }] })
  const pod = podYaml({ volumes: [{ name: 'conf', configMap: { name: 'c' } }] }, [app])
  const configMap = '{ apiVersion: v1, kind: ConfigMap, metadata: { name: c }, data: { a: text } }'
  const imageConfigs = { [String(app.image)]: { volumes: ['/app/data'] } }
  return prepare({ podYaml: `${pod}---\n${configMap}\n`, imageConfigs, guardedStart })
}

it('prepare refuses an image’s VOLUME inside an unpinned ConfigMap', () => {
  expect(() => release(false)).toThrow('/app/data')
})

it('prepare accepts an image’s VOLUME inside a pinned ConfigMap', () => {
  expect(() => release(true)).not.toThrow()
})
