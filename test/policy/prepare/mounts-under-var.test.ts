/** A mount at /var hides the image's link /var/run, so it contains every path written with /var/run. */

import { expect, it } from 'vitest'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { analyseFiles } from '../../../policy/judge/judge.ts'
import { SERVICE_ACCOUNT } from '../../../policy/mount-path.ts'
import { container, podYaml, prepare } from './kit.ts'

const SCRATCH = { emptyDir: { medium: 'Memory' } }
const PINNED = { configMap: { name: 'c' } }
const OF_HOST = { configMap: { name: 'not-in-the-manifest' } }

function release(outer: object, outerPath: string, inner: object, innerPath: string) {
  const volumes = [
    { name: 'outer', ...outer },
    { name: 'inner', ...inner },
  ]
  const volumeMounts = [
    { name: 'outer', mountPath: outerPath },
    { name: 'inner', mountPath: innerPath },
  ]
  const configMap = '{ apiVersion: v1, kind: ConfigMap, metadata: { name: c }, data: { a: text } }'
  const pod = podYaml({ volumes }, [container({ volumeMounts })])
  return prepare({ podYaml: `${pod}---\n${configMap}\n`, guardedStart: true })
}
const codesOf = ({ findings }: { findings: readonly { code: string }[] }) =>
  findings.map(({ code }) => code)

it.each(['/opt', '/var'])('prepare refuses an emptyDir in a host folder at %s', (outer) => {
  expect(() => release(OF_HOST, outer, SCRATCH, `${outer}/run/app`)).toThrow(/host/)
})

it.each(['/opt', '/var'])('prepare refuses pinned files in a host folder at %s', (outer) => {
  expect(() => release(OF_HOST, outer, PINNED, `${outer}/run/app`)).toThrow(/host/)
})

it.each(['/var/run', '/var'])('prepare refuses pinned files at the token’s path in %s', (outer) => {
  expect(() => release(SCRATCH, outer, PINNED, SERVICE_ACCOUNT)).toThrow('over the pinned')
})

it.each([
  ['GUARD_NOT_ENFORCED', OF_HOST, PINNED, '/var/run/app'],
  ['GUARD_NOT_ENFORCED', SCRATCH, PINNED, SERVICE_ACCOUNT],
  ['VOLUME_IN_HOST_FOLDER', OF_HOST, SCRATCH, '/var/run/app'],
  ['GUARD_NOT_ENFORCED', OF_HOST, PINNED, '/var/x/../../app'],
  ['VOLUME_IN_HOST_FOLDER', OF_HOST, SCRATCH, '/var/x/../../app'],
])('the judge reports %s for %j at /var with %j at %s', (code, outer, inner, path) => {
  const { data } = parseInitdata(
    Buffer.from(release(outer, '/moved', inner, path.replaceAll('..', 'UPWARD')).initdataToml),
  )
  const edited = JSON.parse(
    JSON.stringify(data).replaceAll('/moved', '/var').replaceAll('UPWARD', '..'),
  )
  expect(codesOf(analyseFiles(edited))).toContain(code)
})

it('prepare accepts pinned files that a mount at /var cannot cover', () => {
  expect(codesOf(release(SCRATCH, '/var', PINNED, '/var/run/app'))).toContain('GUARDED_START')
  expect(codesOf(release(OF_HOST, '/var', PINNED, '/run/app'))).toContain('GUARDED_START')
})
