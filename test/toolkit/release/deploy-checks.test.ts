/** The confirmations and obstacles, as `deploy` and `release publish` apply them. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import { explainPod } from '../../../toolkit/release/plan/plan-pod.ts'
import { describeBriefPlan } from '../../../toolkit/release/publish/brief-plan.ts'
import { describeRestart } from '../../../toolkit/release/publish/secret-warnings.ts'
import { type FakeChain, fakeChain } from './chain-kit.ts'
import { deployFiles, manifestOf } from './deploy-kit.ts'
import { checkout } from './kit.ts'

let chain: FakeChain
beforeEach(() => {
  chain = fakeChain()
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

const WITH_PASSWORD = { 'pod.yaml': manifestOf({ DB_PASSWORD: 'correct-horse' }) }

test('deploy discloses no plain password, even without strict', async () => {
  const result = await deployFiles(checkout(WITH_PASSWORD).files, { disclose: true })
  expect(result).toMatchObject({ flags: ['--allow-plain-credentials'], starts: 0 })
  expect(chain.current).toBeUndefined()
})

test.each([
  ['"0.7"', '', false],
  ['"0.7"', '--allow-plain-credentials', true],
  ['true', '', true],
])('with strict = %s, publish %s discloses a plain password: %s', async (strict, flag, isSent) => {
  const app = checkout({ ...WITH_PASSWORD, 'eigenx.release.toml': `strict = ${strict}` })
  await app.prepare()
  const { code, said } = await app.run(`release publish --disclose --no-probe ${flag}`)
  expect([code, chain.current !== undefined], said).toEqual([isSent ? 0 : 1, isSent])
  expect(said.includes('write strict = "0.7"')).toBe(strict === 'true')
})

test('deploy does not end disclosure unasked, even without strict', async () => {
  const { files } = checkout({ 'pod.yaml': manifestOf() })
  await deployFiles(files, { disclose: true })
  files['pod.yaml'] = manifestOf({ NEW: 'value' })
  expect(await deployFiles(files)).toMatchObject({ flags: ['--allow-unverifiable'], starts: 0 })
})

test('the brief plan of a first release keeps every public value, and what the host may do', async () => {
  const { files } = checkout({
    'pod.yaml': manifestOf({ LEVEL: 'info' }),
    'eigenx.release.toml':
      'disclose = true\n[public_env]\nURL = "example"\n[prepare]\nallow_logs = true',
    '.env': 'FIRST=one\nSECOND=two\n',
  })
  const { publication } = await deployFiles(files, { envFile: '.env' })
  const plan = describeBriefPlan(publication?.changes ?? [], {}, { isDisclosed: true })
  for (const text of [
    'Public for ever',
    'LEVEL  info',
    'BUILD',
    '["/app"]',
    'URL  example',
    'FIRST, SECOND',
    '(logs)',
  ])
    expect(plan).toContain(text)
  expect(plan).not.toMatch(/kubernetes_links|recipient|derived/)
})

test.each([
  ['StatefulSet/db', '"kubectl rollout restart StatefulSet/db"'],
  ['Job/migrate', 'effect, delete the Job'],
])('new secrets reach %s with %s', (workload, advice) => {
  expect(describeRestart(workload)).toContain(advice)
})

test('deploy applies no manifest while the release is timelocked', async () => {
  chain.ending = 'timelocked'
  const result = await deployFiles(checkout({ 'pod.yaml': manifestOf() }).files)
  expect(result).toMatchObject({ status: 'timelocked', starts: 0 })
})

test.each([
  ['PUBLIC', '--allow-plain-credentials'],
  [DISCLOSURE, undefined],
])('base64 in %s that has the form of a key needs %s', (name, flag) => {
  const publicEnv = { [name]: `H4sI/5${'Kx9'.repeat(17).slice(1)}/A==` }
  const content = { publicEnv, registry: '', imageDigest: '' } as ReleaseContent
  const { changes } = explainPod(
    { content, changes: [{ subject: 'variable', action: 'add', name }] },
    undefined,
    [],
  )
  expect(changes[0]?.requires).toBe(flag)
})

test('the plan finds a credential in a pinned file, and deploy does not disclose it', async () => {
  const { files } = checkout({
    'eigenx.release.toml': 'strict = "0.7"\ndisclose = true\n[prepare]\nguarded_start = true\n',
    'pod.yaml': `${manifestOf()}          volumeMounts: [{ name: own, mountPath: /etc/app }]
      volumes: [{ name: own, configMap: { name: own } }]
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: own }, data: { conf: password=correct-horse } }
`,
  })
  const { flags, publication } = await deployFiles(files)
  expect([flags, chain.current]).toEqual([['--allow-plain-credentials'], undefined])
  expect(publication?.changes?.find(({ requires }) => requires)?.name).toBe('app:/etc/app/conf')
})
