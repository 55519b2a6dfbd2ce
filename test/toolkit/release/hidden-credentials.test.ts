/** Neither the findings nor the plan print a credential in a probe's command, and disclosure needs a confirmation. */
import { sha256, toHex } from 'viem'
import { privateKeyToAddress } from 'viem/accounts'
import { expect, test } from 'vitest'
import { withDisclosure } from '../../../toolkit/release/folder/disclosure.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import { explainPod } from '../../../toolkit/release/plan/plan-pod.ts'
import { describePlan } from '../../../toolkit/release/publish/outcome-text.ts'
import { checkout, readerOf } from './kit.ts'

type Pod = { container?: object; spec?: object; objects?: object[]; flags?: string }

const IMAGE = `registry.example.com/app@sha256:${'0'.repeat(64)}`
const PASSWORD = 'horse7battery'
const KEY = sha256(toHex('an example key'))
const FLAG = '--allow-plain-credentials'

const probe = (...command: string[]) => ({ livenessProbe: { exec: { command } } })
const LOGIN = probe('psql', `db://u:${PASSWORD}@db/app`)
const variable = (name: string, value: string) => ({ name, value })

/** A pinned file names the account of `KEY`. */
const withAccount = (container: object = {}): Pod => ({
  flags: '--guarded-start',
  container: { ...container, volumeMounts: [{ name: 'c', mountPath: '/etc/app', readOnly: true }] },
  spec: { volumes: [{ name: 'c', configMap: { name: 'c' } }] },
  objects: [
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'c' },
      data: { conf: `account = ${privateKeyToAddress(KEY)}\n` },
    },
  ],
})

async function prepare({ container, spec, objects = [], flags = '' }: Pod) {
  const containers = [{ name: 'app', image: IMAGE, command: ['/app'], ...container }]
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'app' },
    spec: { runtimeClassName: 'kata-qemu-snp', containers, ...spec },
  }
  const app = checkout({
    'pod.yaml': [pod, ...objects].map((one) => JSON.stringify(one)).join('\n---\n'),
    'eigenx.release.toml': 'disclose = true',
  })
  const { text, said } = await app.prepare(`--allow-exec-probes ${flags}`)
  const folder = await readReleaseFolder(readerOf(app.files), 'release')
  return { folder, findings: `${text}\n${said}` }
}

/** @returns The findings of the new pod, and the plan of a disclosed upgrade to that pod. */
async function upgrade(from: Pod, to: Pod) {
  const [{ folder: old }, { folder, findings }] = [await prepare(from), await prepare(to)]
  const head = withDisclosure(planUpgrade(undefined, old).content, old)
  const plan = planUpgrade(head, folder)
  const disclosed = { ...plan, content: withDisclosure(plan.content, folder) }
  return { findings, plan: describePlan(explainPod(disclosed, head, [folder, old]).changes) }
}

test.each<[string, Pod]>([
  ['a URL', { container: LOGIN }],
  ['a long URL', { container: probe('psql', `db://u:${PASSWORD}${'x9'.repeat(110)}@db/app`) }],
  ['a pod with guarded start', withAccount(LOGIN)],
  ['a pod that inspect cannot assess', { container: { ...LOGIN, workingDir: '/app/../srv' } }],
  [
    'a variable that Kubernetes expands',
    {
      container: {
        env: [variable('REDIS_PASSWORD', PASSWORD), variable('OPTIONS', '-a $(REDIS_PASSWORD)')],
        ...probe('redis-cli', '-a', '$(REDIS_PASSWORD)', 'ping'),
      },
    },
  ],
])('a password in %s is hidden, and needs a confirmation', async (_, pod) => {
  const { findings, plan } = await upgrade({}, pod)
  expect(findings).toMatch(/EXEC_ALLOWED.*PLAIN_CREDENTIAL/s)
  expect(plan).toContain(FLAG)
  expect(findings + plan).not.toContain(PASSWORD)
})

test('a further copy of a public password needs no confirmation', async () => {
  const env = [variable('REDIS_PASSWORD', PASSWORD)]
  const next = { env, ...probe('redis-cli', '-a', '$(REDIS_PASSWORD)', 'ping') }
  const { plan } = await upgrade({ container: { env } }, { container: next })
  expect(plan).toMatch(/app\.exec\[0\] +\[looks like a credential\]/)
  expect(plan).not.toContain(FLAG)
})

test.each([
  ['enters', withAccount(), withAccount(probe('/check', KEY))],
  ['leaves', withAccount(probe('/check', KEY)), withAccount(probe('/check'))],
])('the key of a pinned file’s account is hidden when it %s a probe', async (_, from, to) => {
  const { findings, plan } = await upgrade(from, to)
  expect(plan).toContain('[looks like a credential]')
  expect(findings + plan).not.toContain(KEY.slice(2, 34))
})

test('the plan shows a harmless probe', async () => {
  const { plan } = await upgrade({}, { container: probe('pg_isready') })
  expect(plan).toContain('The host may run ["pg_isready"] at any time.')
})
