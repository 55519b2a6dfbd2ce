/** The terminal's plan has every edit. plan-complete.long.test.ts tries more pairs. */
import { stringify } from 'smol-toml'
import { expect, test } from 'vitest'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { diffReleases } from '../../../toolkit/release/plan/diff.ts'
import { describeDifferences } from '../../../toolkit/release/plan/other-settings.ts'
import { planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import { explainPod } from '../../../toolkit/release/plan/plan-pod.ts'
import { listDifferences } from '../../../toolkit/release/plan/pod-settings.ts'
import { showUnflagged } from '../../../toolkit/release/plan/shown-values.ts'
import { describePlan } from '../../../toolkit/release/publish/outcome-text.ts'
import { testProperty } from '../../kit/property.ts'
import { readerOf } from './kit.ts'
import {
  basePod,
  changesOf,
  EDITS,
  expectInPlan,
  folderOf,
  planOf,
  twoEdits,
} from './plan-edits.ts'

testProperty([twoEdits], { numRuns: 3 })('the plan has both of two edits', expectInPlan)

test('the plan has an edit of every field at once', () =>
  expectInPlan([...new Map(EDITS.map((one) => [one.field, one])).values()]))

test('a new order of the containers changes no mount, variable or permission', async () => {
  expect(await changesOf({}, { isReversed: true })).toMatchObject([
    { subject: 'pin' },
    // The first container's user owns the volume.
    { subject: 'volume', detail: expect.stringContaining('1000:3000 -> 1002:3000 as owner') },
  ])
  expect(await planOf({}, { isReversed: true })).not.toMatch(/mounted|folder|becomes/)
})

test('the plan keeps a pin whose further hash changes', async () => {
  const plan = await planOf(
    { otherHash: '11'.repeat(48) },
    { otherHash: '22'.repeat(48), port: 22 },
  )
  expect(plan).toMatch(/~ pin .*22222222/)
})

test('the plan says when it lacks the current release’s initdata', async () => {
  expect(await planOf({}, { isReversed: true }, false)).toMatch(/\? pod .*release diff/)
})

test.each([true, false])('the full plan says so too (known: %s)', async (isKnown) => {
  const plan = describePlan(await changesOf({}, { isReversed: true }, isKnown))
  expect([...new Set(plan.match(/[~?] pod /g))]).toEqual([isKnown ? '~ pod ' : '? pod '])
})

test('a release that the current pin also lists is not compared with itself', async () => {
  const next = { isReversed: true }
  const otherHash = bytesToHex((await folderOf(next)).initdata.sha384)
  expect(await planOf({ otherHash }, next)).toContain('order of the containers')
  expect(await planOf({ otherHash }, next, false)).toContain('? pod')
  expect(describePlan(await changesOf({ otherHash }, next, false))).toContain('? variable')
})

test('a new name does not hide that a container returns to the defaults', async () => {
  const weaker = { name: 'signer2', escalates: true, hasFixedRoot: false, mode: 0o644, cwd: '/' }
  const containers = basePod().containers.map((one, at) => ({ ...one, ...(at === 0 && weaker) }))
  const plan = await planOf({}, { containers })
  for (const text of [
    'may gain privileges',
    'root file system writable',
    'mode 644',
    'directory /;',
  ])
    expect(plan).toMatch(new RegExp(`signer2: .*${text}`))
})

test('a new container’s default capabilities are named only if a removed container had others', () => {
  const container = (name: string, side: string, capabilities: string[]) =>
    Object.entries({ name, capabilities }).map(([key, value]) => ({
      path: ['containers', name, key],
      old: side === 'old' ? value : undefined,
      next: side === 'next' ? value : undefined,
    }))
  const added = container('b', 'next', ['CAP_KILL'])
  const after = (had: string[]) =>
    describeDifferences([...added, ...container('a', 'old', had)], showUnflagged)[0]
  expect(after([])).toContain('CAP_KILL')
  expect(after(['CAP_KILL'])).not.toContain('CAP_KILL')
})

test.each([{}, { DB_PASSWORD: '' }])(
  'a public credential that gives way to %j is not printed',
  async (env) => {
    const folder = await folderOf()
    const withEnv = (more: object) => ({
      ...folder,
      content: { ...folder.content, publicEnv: { ...folder.content.publicEnv, ...more } },
    })
    const head = planUpgrade(undefined, withEnv({ DB_PASSWORD: 'horse' })).content
    const plan = describePlan(explainPod(planUpgrade(head, withEnv(env)), head, []).changes)
    expect(plan).toContain('DB_PASSWORD')
    expect(plan).not.toMatch(/horse|needs/)
  },
)

test.each([
  ['policy.rego', '"cwd":', '"future": 1, $&', 'signer: future (none) -> 1'],
  ['policy.rego', '"destination": "/tmp"', '"future": 1, $&', 'signer: /tmp future (none) -> 1'],
  [
    'policy.rego',
    '"LEVEL=level-0"',
    '"LEVEL=horse", $&',
    'signer: variable [looks like a credential] -> [looks like a credential]',
  ],
  ['eigenx.toml', '[container_guard]', '$&\nfuture = 1', 'guard future (none) -> 1'],
  ['eigenx.toml', '[chain]', '[future]\n$&', 'eigenx.toml: future (none) -> {}'],
  [
    'eigenx.toml',
    '[chain]',
    '$&\nrpc_urls = ["http://127.0.0.1:8545"]',
    'eigenx.toml: chain.rpc_urls (none) -> http://127.0.0.1:8545',
  ],
  [
    'eigenx.toml',
    '[chain]',
    '$&\nrpc_urls = ["http://127.0.0.1/a", "http://127.0.0.1/v2/Zq7hX9wK2mB4vN8cR1tY6uP3sD5fG0aL"]',
    'eigenx.toml: chain.rpc_urls (none) -> [looks like a credential]',
  ],
  ['cdh.toml', '', 'future = "horse"\n', 'file cdh.toml changes'],
])('an unknown or private value in %s at %s gets a line', async (file, old, next, line) => {
  const { initdata } = await folderOf()
  const data = { ...initdata.data, [file]: (initdata.data[file] ?? '').replace(old, next) }
  expect(
    describeDifferences(listDifferences(initdata, { ...initdata, data }, []), showUnflagged),
  ).toEqual([line])
})

test.each([
  ['rpc_urls', ['https://a.example', 'https://b.example/ogrpc?network=1&dkey=horse']],
  ['rpc_urls', ['https://b.example/horse#ca=00']],
  ['rpc_url', 'https://horse@b.example'],
  ['rpc_url', 'b.example/horse'],
])('only a terminal gets %s = %j, which may hold an API key', (key, urls) => {
  const path = ['config', 'chain', key]
  const differences = [{ path, old: urls, next: 'https://c.example#ca=00' }]
  expect(describeDifferences(differences, showUnflagged)).toEqual([
    `eigenx.toml: chain.${key} [looks like a credential] -> https://c.example#ca=00`,
  ])
  expect(describeDifferences(differences, (value) => value).join()).toContain('horse')
})

test('two values with the same abbreviation are printed whole', () => {
  const [old, next] = ['8', 'a'].map((start) => start.padEnd(192, '0'))
  const path = ['config', 'operators', 'master_public_key']
  expect(describeDifferences([{ path, old, next }], showUnflagged)).toEqual([
    `eigenx.toml: operators.master_public_key "${old}" -> "${next}"`,
  ])
})

const withProbe = (...command: string[]) => {
  const image = `registry.example.com/cache@sha256:${'cc'.repeat(32)}`
  return {
    more: [{ name: 'cache', image, command: ['/run'], livenessProbe: { exec: { command } } }],
  }
}

test('no line prints the credential in a probe, even if the line shortens the command', async () => {
  const changes = await changesOf({}, withProbe('psql', `db://u:horse${'x9'.repeat(120)}@db/app`))
  expect(describePlan(changes)).toContain('The host may run [looks like a credential] at any time.')
  expect(JSON.stringify(changes)).not.toContain('horse')
})

async function diffOf(...pods: Parameters<typeof folderOf>[0][]) {
  const files: Record<string, string> = {}
  for (const [at, pod] of pods.entries()) {
    const { algorithm, data } = (await folderOf(pod)).initdata
    files[at] = stringify({ version: '0.1.0', algorithm, data })
  }
  const lines = await diffReleases(
    { ...readerOf(files), listFolder: async () => undefined },
    '0',
    '1',
  )
  return lines.map(({ sign, path, value }) => `${sign} ${path} ${value.trim()}`)
}

test('release diff shows secrets that two containers swap', async () => {
  const containers = basePod().containers.map((one, at) => ({
    ...one,
    secret: `S${[1, 0, 2][at]}`,
  }))
  expect(await diffOf({}, { containers })).toEqual([
    '- eigenx.toml[container_guard.containers.signer] { name = "TOKEN", secret = "S0" },',
    '+ eigenx.toml[container_guard.containers.signer] { name = "TOKEN", secret = "S1" },',
    '- eigenx.toml[container_guard.containers.worker] { name = "TOKEN", secret = "S1" },',
    '+ eigenx.toml[container_guard.containers.worker] { name = "TOKEN", secret = "S0" },',
  ])
})

test('release diff shows a new order of a probe’s words, and of the containers', async () => {
  expect(await diffOf(withProbe('cp', '/a', '/b'), withProbe('cp', '/b', '/a'))).toEqual([
    '- policy.containers[cache].exec[0] "/a"',
    '- policy.containers[cache].exec[0] "/b"',
    '+ policy.containers[cache].exec[0] "/b"',
    '+ policy.containers[cache].exec[0] "/a"',
  ])
  // Scripts match this path.
  expect(await diffOf(withProbe('cp', '/a'), withProbe('cp', '/a', '/b'))).toContain(
    '+ policy.containers[cache].exec[][] "/b"',
  )
  expect(await diffOf({}, { isReversed: true })).toContain('+ policy.containers "db"')
})

test.each([
  [['127.0.0.1 app', '127.0.0.1 db'], /^only the order/],
  [['127.0.0.1 db', '10.6.6.6 db'], /-> 10.6.6.6 db, 127.0.0.1 db$/],
])('a new order of the aliases %j is spelled out only if it can matter', (old, line) => {
  const difference = { path: ['guard', 'hosts'], old, next: old.toReversed() }
  expect(describeDifferences([difference], showUnflagged).join()).toMatch(line)
})
