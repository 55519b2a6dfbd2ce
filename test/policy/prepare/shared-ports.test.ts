import { expect, it } from 'vitest'
import { container, podYaml, prepare } from './kit.ts'

const on = (name: string, containerPort: number, more: object = {}) =>
  container({ name, ports: [{ containerPort }], ...more })
const sharedIn = (yaml: string, exposedPorts: string[] = [], image = {}) =>
  prepare({
    podYaml: yaml,
    imageConfigs: { [String(container().image)]: { exposedPorts, ...image } },
  })
    .findings.filter(({ code }) => code === 'PORT_SHARED')
    .map(({ severity, message }) => `${severity} ${message.split(',')[0]}`)

it('two containers on one port are named', () => {
  expect(sharedIn(podYaml({}, [on('api', 8080), on('files', 8080)]))).toEqual([
    'warn api and files use 8080/tcp',
  ])
  expect(sharedIn(podYaml({}, [on('api', 1), on('files', 2)]), ['80/tcp'])).toEqual([
    'warn api and files use 80/tcp',
  ])
  expect(sharedIn(podYaml({}, [on('api', 8010)]))).toEqual(['warn api and the guest use 8010/tcp'])
})

it('a sidecar holds its port, and an init container does not', () => {
  const beside = (more: object) =>
    sharedIn(podYaml({ initContainers: [on('db', 80, more)] }, [on('api', 80)]))
  expect([beside({}), beside({ restartPolicy: 'Always' })]).toEqual([
    [],
    ['warn api and db use 80/tcp'],
  ])
})

it.each([
  [['/usr/sbin/sshd'], 0],
  [['/usr/sbin/nginx'], 1],
  [['/entrypoint.sh'], 1],
  [undefined, 1],
])('a second container of an image with the command %j gets %i warnings', (command, count) => {
  const yaml = podYaml({}, [on('web', 80), on('admin', 2222, { command })])
  const image = { entrypoint: ['/entrypoint.sh'], cmd: ['nginx'] }
  expect(sharedIn(yaml, ['80/tcp'], image)).toHaveLength(count)
})
