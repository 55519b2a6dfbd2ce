import { expect, it } from 'vitest'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { toWorkload } from '../../../toolkit/assessment/workload.ts'
import { container, podYaml, prepare } from './kit.ts'
import { CONFIG } from './volume-kit.ts'

const aliased = (ip: string, ...hostnames: string[]) =>
  podYaml({ hostAliases: [{ ip, hostnames }] })
const release = (yaml: string, pinHosts = true, guardedStart = true) =>
  prepare({ podYaml: yaml, files: { 'eigenx.toml': CONFIG }, guardedStart, pinHosts })
const warns = (...args: Parameters<typeof release>) =>
  release(...args).findings.some(({ code }) => code === 'HOSTS_NOT_PINNED')

it.each([
  ['a second container', podYaml({}, [container(), container({ name: 'db' })])],
  ['hostAliases', aliased('::1', 'db')],
  ['localhost in an argument', podYaml({}, [container({ args: ['http://localhost:8010'] })])],
])('a pod with %s gets a warning unless it pins its hosts', (_, yaml) => {
  expect([warns(yaml, false), warns(yaml)]).toEqual([true, false])
})

it('a lone container gets the warning only if the setting lacks guarded start', () => {
  expect([warns(podYaml(), false), warns(podYaml(), true, false)]).toEqual([false, true])
})

it('a malformed alias, or too many, are refused', () => {
  expect(() => release(aliased('db', 'db'))).toThrow('not an IP address')
  expect(() => release(aliased('127.0.0.1', 'a\nb'))).toThrow('not an IP address')
  expect(() => release(aliased('127.0.0.1', ...Array(257).fill('a')))).toThrow('more than 256')
})

it.each(['DB', '-db', 'db-.local', 'db.', 'a'.repeat(254)])(
  'the alias %s, which Kubernetes refuses, is refused with and without pin_hosts',
  (name) => {
    for (const pinHosts of [true, false])
      expect(() => release(aliased('127.0.0.1', name), pinHosts)).toThrow('Kubernetes refuses')
    expect(release(aliased('127.0.0.1', 'db-postgres.local', '1a')).podYaml).toContain('1a')
  },
)

it('only the guard learns of an alias with an underscore', () => {
  const yaml = aliased('127.0.0.1', 'my_db', 'cache')
  const { podYaml: deployed, initdataToml } = release(yaml)
  expect(initdataToml).toContain('127.0.0.1 my_db')
  expect([deployed.includes('my_db'), deployed.includes('cache')]).toEqual([false, true])
  expect(() => release(yaml, false)).toThrow('Kubernetes refuses')
})

it('inspect finds no fault in pinned hosts, and --strict shows the aliases', () => {
  const { initdataToml } = release(aliased('192.0.2.1', 'db'))
  const workload = toWorkload(parseInitdata(Buffer.from(initdataToml)))
  expect(workload).toMatchObject({ problem: undefined, reviews: [], warnings: [] })
  expect(JSON.stringify(workload.settings)).toContain('192.0.2.1 db')
})
