/** The order and the restarts of converted services, their users, and mounts that are left out. */
import { expect, it } from 'vitest'
import { app, convert, obstaclesOf } from './kit.ts'

const project = (dependencies: string): string => `services:
  proxy: { image: proxy, ports: [80], depends_on: ${dependencies} }
  api: { image: api, healthcheck: { test: check } }
  db: { image: db, restart: always }
`
const HEALTHY = 'api: { condition: service_healthy }'

it('a health check that Compose does not wait for is no probe', () => {
  const { container, hasExecProbes, said } = convert(project('[api]'))
  expect([container('api').startupProbe, hasExecProbes]).toEqual([undefined, false])
  expect(said).not.toContain('warning')
})

it('a plain dependency starts before an awaited health check', () => {
  const { pod, said } = convert(project(`{ ${HEALTHY}, db: {} }`))
  expect(pod.initContainers).toMatchObject([{ name: 'db' }, { name: 'api', startupProbe: {} }])
  expect(said).not.toContain('warning')
})

it('a plain dependency still starts after what it waits for', () => {
  const text = project('[db]').replace('restart: always', `depends_on: { ${HEALTHY} }`)
  const { pod, said } = convert(text)
  expect(pod.initContainers).toMatchObject([{ name: 'api' }, { name: 'db' }])
  expect(said).not.toContain('warning')
})

it('a service that waits only in the pod gets a warning', () => {
  expect(convert(project(`{ ${HEALTHY} }`)).said).toMatch(/^warning: .* db waits for api\./m)
})

it.each([
  ['restart: "no"', '', 'warning'],
  ['restart: no', '', 'warning'],
  ['restart: on-failure:3', '', 'warning'],
  ['deploy: { restart_policy: { condition: none } }', '', 'warning'],
  ['restart: "no"', '[app]', 'warning'],
  ['restart: "no"', '{ app: { condition: service_completed_successfully } }', undefined],
  ['restart: "no"\nports: [81]', '', 'note'],
  ['restart: on-failure\nexpose: [81]', '', 'note'],
  ['', '[app]', 'note'],
  ['restart: unless-stopped', '', undefined],
])('the restarts of a service with %j, awaited as %j, get a %s', (keys, dependencies, kind) => {
  const web = `  web: { image: web, ports: [80], depends_on: ${dependencies || '[]'} }`
  const { said } = convert(app(keys, web))
  expect(/^(\w+): .* app .*service_completed_successfully/m.exec(said)?.[1]).toBe(kind)
})

it('an unknown user is told apart from an image that cannot be read', () => {
  const images = { 'app:1': { passwd: 'node:x:7:8::/:', group: '' } }
  expect(obstaclesOf(app('user: nod'), {}, { images }).join()).toContain('has no user nod')
  expect(obstaclesOf(app('user: node:x'), {}, { images }).join()).toContain('has no group x')
  expect(obstaclesOf(app('user: node')).join()).toContain('cannot be read')
})

it.each([
  ['/etc/localtime', /^note: .*time zone in app/m],
  ['/etc/timezone', /^note: .*time zone in app/m],
  ['/usr/share/zoneinfo/Europe/Rome', /^note: .*time zone in app/m],
  ['/run/rofl-appd.sock', /^warning: .*ROFL’s socket in app/m],
])('a mount of the host’s %s is left out', (path, message) => {
  const { container, said } = convert(app(`volumes: ["${path}:${path}:ro"]`))
  expect(container().volumeMounts).toBeUndefined()
  expect(said).toMatch(message)
})
