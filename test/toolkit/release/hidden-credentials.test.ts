/** Which plain values the findings and the plan print, and which of them need a confirmation. */
import { sha256, toHex } from 'viem'
import { privateKeyToAddress } from 'viem/accounts'
import { expect, test } from 'vitest'
import { missingFlags } from '../../../toolkit/chain/changes.ts'
import { isUnlogged } from '../../../toolkit/io.ts'
import { withDisclosure } from '../../../toolkit/release/folder/disclosure.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { checkPlainSecrets } from '../../../toolkit/release/folder/plain-values.ts'
import { planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import { explainPod } from '../../../toolkit/release/plan/plan-pod.ts'
import { showValues } from '../../../toolkit/release/plan/shown-values.ts'
import { describePlan } from '../../../toolkit/release/publish/outcome-text.ts'
import { checkout, readerOf } from './kit.ts'

type Pod = {
  container?: object
  spec?: object
  objects?: object[]
  flags?: string
  settings?: string
  isPrivate?: boolean
}

const IMAGE = `registry.example.com/app@sha256:${'0'.repeat(64)}`
const PASSWORD = 'horse7battery'
const KEY = sha256(toHex('an example key'))
const ACCOUNT = privateKeyToAddress(KEY)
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
      data: { conf: `account = ${ACCOUNT}\n` },
    },
  ],
})

async function prepare({
  container,
  spec,
  objects = [],
  flags = '',
  settings = '',
  isPrivate,
}: Pod) {
  const containers = [{ name: 'app', image: IMAGE, command: ['/app'], ...container }]
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'app' },
    spec: { runtimeClassName: 'kata-qemu-snp', containers, ...spec },
  }
  const app = checkout({
    'pod.yaml': [pod, ...objects].map((one) => JSON.stringify(one)).join('\n---\n'),
    'eigenx.release.toml': `disclose = ${!isPrivate}\n${settings}`,
  })
  const { text, said } = await app.prepare(`--allow-exec-probes ${flags}`)
  const folder = await readReleaseFolder(readerOf(app.files), 'release')
  return { folder, findings: `${text}\n${said}` }
}

/** @returns The findings of the new pod, and the plan of an upgrade to that pod. */
async function upgrade(from: Pod, to: Pod) {
  const [{ folder: old }, { folder, findings }] = [await prepare(from), await prepare(to)]
  const first = planUpgrade(undefined, old).content
  const head = from.isPrivate ? first : withDisclosure(first, old)
  const plan = planUpgrade(head, folder)
  const content = to.isPrivate ? plan.content : withDisclosure(plan.content, folder)
  const changes = [...explainPod({ ...plan, content }, head, [folder, old]).changes]
  const confirmed = { allowPlainCredentials: true }
  return {
    findings,
    /** Without a flag, at a terminal. */
    plan: describePlan(showValues(changes, missingFlags(changes, {}), true)),
    log: describePlan(showValues(changes, []), confirmed),
    terminal: describePlan(showValues(changes, [], true), confirmed),
  }
}

test.each<[string, Pod]>([
  ['a URL', { container: LOGIN }],
  ['a long URL', { container: probe('psql', `db://u:${PASSWORD}${'x9'.repeat(110)}@db/app`) }],
  ['a pod with guarded start', withAccount(LOGIN)],
  ['a pod that inspect cannot assess', { container: { ...LOGIN, workingDir: '/app/../srv' } }],
  [
    'a pod that is too large for inspect',
    {
      container: {
        ...LOGIN,
        env: Array.from({ length: 300 }, (_, i) => variable(`V${i}`, 'word '.repeat(180))),
      },
    },
  ],
  [
    'a variable that Kubernetes expands',
    {
      container: {
        env: [variable('REDIS_PASSWORD', PASSWORD), variable('OPTIONS', '-a $(REDIS_PASSWORD)')],
        ...probe('redis-cli', '-a', '$(REDIS_PASSWORD)', 'ping'),
      },
    },
  ],
])('a password in %s needs a confirmation, and the refusal does not print it', async (_, pod) => {
  const { findings, plan, log, terminal } = await upgrade({}, pod)
  expect(terminal).toContain(PASSWORD)
  // A copy is not flagged.
  expect(log.includes(PASSWORD)).toBe(JSON.stringify(pod).includes('$('))
  expect(findings).toMatch(/EXEC_ALLOWED.*PLAIN_CREDENTIAL/s)
  expect(plan).toContain(FLAG)
  expect(findings + plan).not.toContain(PASSWORD)
})

test('a further copy of a public password needs no confirmation', async () => {
  const env = [variable('REDIS_PASSWORD', PASSWORD)]
  const next = { env, ...probe('redis-cli', '-a', '$(REDIS_PASSWORD)', 'ping') }
  const { plan } = await upgrade({ container: { env } }, { container: next })
  expect(plan).toContain(`["redis-cli","-a","${PASSWORD}","ping"]  (public)`)
  expect(plan).not.toContain(FLAG)
})

test.each<[string, (payee: string) => Pod, string]>([
  ['a command', (payee) => ({ container: { command: ['/app', '--token', 'usdc', payee] } }), 'app'],
  [
    'a long probe',
    (payee) => ({ container: probe('/pay', '--token', 'usdc', 'x'.repeat(200), payee) }),
    'app.exec[0]',
  ],
  [
    'a variable',
    (payee) => ({ container: { env: [variable('TO', `db://u:${PASSWORD}@${payee}`)] } }),
    'app.env.TO',
  ],
  [
    '[public_env]',
    (payee) => ({ settings: `[public_env]\nTO = "db://u:${PASSWORD}@${payee}"` }),
    'TO',
  ],
  [
    'another setting',
    (payee) => ({ container: { workingDir: `/a --password=${PASSWORD} ${payee}` } }),
    'app: working directory',
  ],
])(
  'a terminal shows the edit of a flagged value in %s, and a log names the field',
  async (_, podOf, field) => {
    const { terminal, log } = await upgrade(podOf('our-payee'), podOf('their-payee'))
    expect(terminal).toMatch(/our-payee.* -> .*their-payee/)
    expect(terminal).not.toContain('To see every value')
    expect(log.replace(/ +/g, ' ')).toContain(`${field} [looks like a credential] -> [looks like`)
    expect(log).toMatch(/To see every value.*release diff/)
    expect(log).not.toMatch(/payee|usdc/)
  },
)

test('a made-up password hides no other value in a log', async () => {
  const env = [variable('CACHE_PASSWORD', 'their7payee'), variable('PAY_TO', 'their7payee')]
  const { log } = await upgrade({}, { container: { env } })
  expect(log).toContain('app.env.PAY_TO  their7payee')
  expect(log).toContain('app.env.CACHE_PASSWORD  [looks like a credential]')
})

test('a refused plan prints no copy of the credential in any kind of line', async () => {
  const env = [variable('DB_PASSWORD', PASSWORD), variable('COPY', PASSWORD)]
  const container = { env, args: [PASSWORD], workingDir: `/${PASSWORD}`, ...probe('/a', PASSWORD) }
  const { plan, terminal } = await upgrade(
    {},
    { container, settings: `[public_env]\nCOPY = "${PASSWORD}"` },
  )
  expect(terminal.split(PASSWORD).length - 1).toBe(7)
  expect(plan).not.toContain(PASSWORD)
  expect(plan).toContain(`--dry-run ${FLAG}`)
})

test('a password that is a common word hides no other change', async () => {
  const postgres = (count: number): Pod => ({
    container: {
      command: ['postgres', '-c', `max_connections=${count}`],
      env: [variable('POSTGRES_PASSWORD', 'postgres'), variable('PGDATA', `/postgresql/${count}`)],
    },
  })
  const { plan } = await upgrade(postgres(10), postgres(20))
  expect(plan).toContain('/postgresql/10 -> /postgresql/20')
  expect(plan).toMatch(/max_connections=10.* -> .*max_connections=20/)
})

test.each<[string, Pod]>([
  [
    'the address on a second line',
    { container: { env: [variable('A', `x\n${ACCOUNT}`), variable('B', KEY)] } },
  ],
  ['both in [public_env]', { settings: `[public_env]\nA = "${ACCOUNT}"\nB = "${KEY}"` }],
  [
    'the address in [public_env]',
    { settings: `[public_env]\nA = "${ACCOUNT}"`, container: { env: [variable('B', KEY)] } },
  ],
  [
    'the key in [public_env]',
    { settings: `[public_env]\nB = "${KEY}"`, container: { env: [variable('A', ACCOUNT)] } },
  ],
])('a key is known by its address, with %s', async (_, pod) => {
  const { findings, plan } = await upgrade({}, pod)
  expect(plan).toContain(FLAG)
  expect(findings.includes('PLAIN_CREDENTIAL')).toBe(
    JSON.stringify(pod.container ?? '').includes(KEY),
  )
  expect(plan).not.toContain(KEY.slice(2, 34))
})

test.each([
  ['enters', withAccount(), withAccount(probe('/check', KEY))],
  ['leaves', withAccount(probe('/check', KEY)), withAccount(probe('/check'))],
  [
    'enters, undisclosed,',
    { ...withAccount(), isPrivate: true },
    { ...withAccount(probe('/check', KEY)), isPrivate: true },
  ],
])(
  'the key of a pinned file’s account stays out of a log when it %s a probe',
  async (_, from, to) => {
    const { findings, log: plan } = await upgrade(from, to)
    expect(plan).toContain('[looks like a credential]')
    expect(findings + plan).not.toContain(KEY.slice(2, 34))
  },
)

test.each<[string, Pod, RegExp, string]>([
  [
    'an escaped address',
    { container: { env: [variable('A', ACCOUNT), variable('B', KEY)] } },
    /(?<=A=0)x/g,
    '\\u0078',
  ],
  [
    'a command without the guard’s marker',
    withAccount(),
    /\/proc\/eigenx-guard\/2\/app/g,
    `db://u:${PASSWORD}@db`,
  ],
])('a credential is found in a hand-edited policy with %s', async (_, pod, from, to) => {
  const { initdata } = (await prepare(pod)).folder
  const policy = initdata.data['policy.rego'] ?? ''
  expect(policy).toMatch(from)
  const data = { ...initdata.data, 'policy.rego': policy.replace(from, to) }
  expect(checkPlainSecrets({ ...initdata, data })).toHaveLength(1)
})

test('the plan shows a harmless probe', async () => {
  const { plan } = await upgrade({}, { container: probe('pg_isready') })
  expect(plan).toContain('The host may run ["pg_isready"] at any time.')
})

test('without a folder, a key is known by its address in a disclosed file', async () => {
  const { folder } = await prepare({ ...withAccount(), settings: `[public_env]\nB = "${KEY}"` })
  const { content, changes } = planUpgrade(undefined, folder)
  const plan = explainPod({ content: withDisclosure(content, folder), changes }, undefined, [])
  expect(describePlan(plan.changes)).toContain(FLAG)
})

test('output counts as logged in CI, and if either stream is redirected', () => {
  expect(isUnlogged(() => true, {})).toBe(true)
  for (const redirected of [1, 2]) expect(isUnlogged((fd) => fd !== redirected, {})).toBe(false)
  for (const name of ['CI', 'BUILD_NUMBER', 'TF_BUILD'])
    expect(isUnlogged(() => true, { [name]: '1' })).toBe(false)
})
