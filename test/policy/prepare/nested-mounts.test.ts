/** The rules order nested mounts by the text of their paths, so `prepare` checks the spelling. */

import { describe, expect, it } from 'vitest'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { analyseFiles } from '../../../policy/judge/judge.ts'
import { SERVICE_ACCOUNT } from '../../../policy/mount-path.ts'
import { container, podYaml, prepare } from './kit.ts'

function release(outer: string, inner: string, guardedStart = true) {
  const volumes = [
    { name: 'work', emptyDir: {} },
    guardedStart ? { name: 'conf', configMap: { name: 'c' } } : { name: 'conf', emptyDir: {} },
  ]
  const volumeMounts = [
    { name: 'work', mountPath: outer },
    { name: 'conf', mountPath: inner },
  ]
  const configMap = '{ apiVersion: v1, kind: ConfigMap, metadata: { name: c }, data: { a: text } }'
  const pod = podYaml({ volumes }, [container({ volumeMounts })])
  return prepare({ podYaml: `${pod}---\n${configMap}\n`, guardedStart })
}
const codesOf = ({ findings }: { findings: readonly { code: string }[] }) =>
  findings.map(({ code }) => code)

it.each(['/run/app', '/var/run/app'])(
  'nested mounts that both begin with %s are accepted',
  (outer) => {
    const codes = codesOf(release(outer, `${outer}/conf`))
    expect(codes).toContain('GUARDED_START')
    expect(codes).not.toContain('MOUNT_SPELLING')
  },
)

describe.each([
  ['/etc//app', '/etc/app/conf'],
  ['/etc/app', '/etc/./app/conf'],
  ['/var/run/app', '/run/app/conf'],
  ['/var/run/conf', '/run/conf'],
  ['/work', '/dev//shm/conf'],
])('with mounts at %s and %s', (outer, inner) => {
  it('prepare refuses a pinned inner mount', () => {
    expect(() => release(outer, inner)).toThrow('over the pinned')
  })

  it('prepare warns of an unpinned inner mount', () => {
    expect(codesOf(release(outer, inner, false))).toContain('MOUNT_SPELLING')
  })

  it('hand-written initdata does not count as guarded', () => {
    const { data } = parseInitdata(Buffer.from(release(outer, '/elsewhere').initdataToml))
    const edited = JSON.parse(JSON.stringify(data).replaceAll('/elsewhere', inner))
    expect(codesOf(analyseFiles(edited))).toContain('GUARD_NOT_ENFORCED')
  })
})

it('prepare refuses pinned files at the service account’s path inside another volume', () => {
  expect(() => release('/var/run/secrets', SERVICE_ACCOUNT)).toThrow('over the pinned')
  expect(codesOf(release('/work', SERVICE_ACCOUNT))).toContain('GUARDED_START')
})
