/** Causes each fault in a running set, and looks for its name wherever an operator would. */
import { readFile, rename, rm, utimes, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { applyNetwork } from '../../../kms/commands/apply.ts'
import { runDoctor } from '../../../kms/commands/doctor-actions.ts'
import { restore } from '../../../kms/commands/restore-actions.ts'
import { fetchReport, showStatus } from '../../../kms/commands/status-actions.ts'
import { loadKmsConfig } from '../../../kms/config/load.ts'
import { chromium, openPageAt, type Page } from '../../kit/browser.ts'
import { runCli } from '../../kit/cli.ts'
import { firingCase, hasPromtool, testRules } from '../../kit/promtool.ts'
import { RPC_SECRET, startWatchedSet, type WatchedSet } from './watched-set.ts'

type Node = WatchedSet['nodes'][0]
const WITHIN_A_MINUTE = { timeout: 60_000, interval: 250 }
const HOUR_MS = 3_600_000

let set: WatchedSet
let page: Page | undefined
let own: Node
let second: Node
let third: Node
let replica: Node

beforeAll(async () => {
  set = await startWatchedSet()
  ;[own, second, third, replica] = set.nodes as [Node, Node, Node, Node]
  page = chromium === undefined ? undefined : await openPageAt('about:blank')
  await becomeHealthy(180_000)
}, 300_000)

afterAll(async () => {
  await page?.close()
  await set.stop()
})

const becomeHealthy = (timeout = 60_000) =>
  vi.waitFor(
    async () => {
      const { set: view, dependencies = [] } = await fetchReport(own.url)
      expect(view?.keys.map(({ tolerance }) => tolerance)).toEqual([1, 1])
      expect(dependencies.filter(({ state }) => state !== 'ok')).toEqual([])
      // The tolerance also counts members that are still activating an epoch, and may be a round old.
      const shares = view?.operators.flatMap((one) => Object.values(one.shares))
      expect(shares).toEqual(Array(8).fill('serving'))
      for (const { url } of set.nodes) expect((await fetchReport(url)).status).toBe('ready')
    },
    { timeout, interval: 250 },
  )

async function statusOf({ url }: Node): Promise<string> {
  // A node that is not ready prints its status and throws.
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  const printed = () => String(write.mock.lastCall?.[0])
  return showStatus({ url, json: false })
    .catch(printed)
    .finally(() => write.mockRestore())
}

async function doctorOf({ path }: Node): Promise<{ text: string; passes: boolean }> {
  const printed: string[] = []
  return runDoctor(path('operator.toml'), (text) => void printed.push(text)).then(
    (text) => ({ text, passes: true }),
    (error) => ({ text: printed.join() || String(error), passes: false }),
  )
}

const metricsOf = async (node: Node) => (await fetch(`${node.metricsUrl()}/metrics`)).text()

async function consoleOf(node: Node, pattern: RegExp): Promise<string | undefined> {
  await page?.visit(node.metricsUrl())
  return page?.waitFor(pattern)
}

/** As if Prometheus scraped these gauges for over an hour. */
async function expectAlerts(metrics: string, alerts: string[]): Promise<void> {
  // On a busy machine an operator may really have been late for the DKG.
  const samples = [...metrics.matchAll(/^(eigenx_tee_(?!protocol_late)\S+) (\S+)$/gm)]
  const series = samples.map(([, name = '', value]) => ({ series: name, values: `${value}+0x70` }))
  if (hasPromtool) expect(await testRules([firingCase('', series, { 65: alerts })])).toBe('')
}

const networkStatus = (...flags: string[]) =>
  runCli(['network', 'status', ...flags], { 'network.toml': set.networkFile })

async function moveAside(path: string) {
  await rename(path, `${path}.aside`)
  return () => rm(path, { force: true }).then(() => rename(`${path}.aside`, path))
}

function skew(node: Node, ms: number) {
  node.skewMs = ms
  return () => (node.skewMs = 0)
}

function killProviders(...indexes: number[]) {
  for (const index of indexes) set.deadProviders.add(index)
  return () => set.deadProviders.clear()
}

async function stop(...nodes: Node[]) {
  await Promise.all(nodes.map((node) => node.stop()))
  return () => Promise.all(nodes.map((node) => node.restart()))
}

function setProxy(changes: Partial<WatchedSet['proxy']>) {
  Object.assign(set.proxy, changes)
  return () => Object.assign(set.proxy, { blocked: '', caches: false })
}

type Attestation = Node['config']['attestation']
function changePolicy(nodes: Node[], changes: Partial<Attestation>) {
  for (const node of nodes) node.reload({ attestation: { ...node.config.attestation, ...changes } })
  return () => nodes.map((node) => node.reload())
}
const changeGuest = (nodes: Node[], changes: Partial<Attestation['measurements'][0]>) =>
  changePolicy(nodes, {
    measurements: own.config.attestation.measurements.map((entry) => ({ ...entry, ...changes })),
  })

const OUTSIDER = `0x${'f'.repeat(40)}` as const
const listOf = (nodes: Node[]) =>
  nodes.map(
    ({
      config: {
        operator: { address },
      },
    }) => ({ operator: address, signingKey: address }),
  )

function setList(exactMembers: Node['config']['epoch']['exactMembers']) {
  own.reload({ epoch: { ...own.config.epoch, exactMembers } })
  return () => own.reload()
}

type Fault = {
  name: string
  /** Returns what repairs it. */
  cause: () => Promise<() => unknown> | (() => unknown)
  /** In status and doctor, and in the console unless that has its own words. */
  named: RegExp
  console?: RegExp
  metric: RegExp
  /** All that fire; not compared where the fault has many consequences. */
  alerts?: string[]
  doctorPasses: boolean
  /** The tolerance that `network status` reports. */
  tolerance?: number
  observer?: () => Node
}

const ZERO = {
  named: /ZERO: no more share holders may fail \(3 of 4 serve the master key, 3 needed\)/,
  metric: /^eigenx_tee_failure_tolerance 0$/m,
  alerts: ['NoFailureTolerance', 'PeerNotServing'],
  doctorPasses: true,
  tolerance: 0,
}
const dependency = (labels: string, value: number) =>
  new RegExp(`^eigenx_tee_dependency_state\\{dependency=${labels}\\} ${value}$`, 'm')

const FAULTS: Fault[] = [
  {
    ...ZERO,
    name: 'one peer is down',
    cause: () => stop(second),
    console: /No more share holders may fail.*Unreachable/,
  },
  {
    name: 'two peers are down',
    cause: () => stop(second, third),
    named: /BELOW THRESHOLD: 1 more share holder needed \(2 of 4 serve the master key/,
    console: /Below threshold: pods cannot get their keys.*This node Ready/,
    metric: /^eigenx_tee_ready 1$[\s\S]*^eigenx_tee_failure_tolerance -1$/m,
    alerts: ['SetBelowThreshold', 'PeerNotServing'],
    doctorPasses: false,
    tolerance: -1,
  },
  {
    ...ZERO,
    name: 'a peer refuses every pod',
    cause: () => {
      second.reload({ policy: { ...second.config.policy, allowedApps: [] } })
      return () => second.reload()
    },
    console: /No more share holders may fail.*Refuses every pod: policy.allowed_apps/,
  },
  {
    ...ZERO,
    name: 'a peer has dropped the delegation key',
    cause: () => second.restart({ delegation: [] }).then(() => () => second.restart()),
    named: /ZERO: no more share holders may fail \(3 of 4 serve the delegation key 31337\/0x/,
    console: /No more share holders may fail.*Does not run the delegation key/,
    metric: /^eigenx_tee_failure_tolerance 1\neigenx_tee_failure_tolerance\{platform=\S+ 0$/m,
  },
  {
    name: 'two peers list another guest',
    cause: () => changeGuest([second, third], { value: new Uint8Array(48).fill(1) }),
    named: /BELOW THRESHOLD: 1 more share holder needed \(2 of 4 serve guest snp-abab/,
    console: /Below threshold: pods cannot get their keys.*snp-abab\w+: does not list it/,
    metric: /^eigenx_tee_guest_failure_tolerance\{guest="snp-abab\w+"\} -1$/m,
    alerts: ['SetBelowThreshold'],
    doctorPasses: false,
    tolerance: -1,
  },
  {
    name: 'the proxy refuses key requests',
    cause: () => setProxy({ blocked: '/secrets' }),
    named: /POST \/secrets does not reach it: status 403/,
    metric: ZERO.metric,
    doctorPasses: false,
  },
  {
    name: 'the proxy caches the health report',
    cause: () => setProxy({ caches: true }),
    named: /its URL returns a cached health report/i,
    metric: ZERO.metric,
    doctorPasses: false,
  },
  {
    name: 'a reload has failed',
    cause: () => {
      own.reportReload({ kind: 'failed', field: 'attestation.untl' })
      return () => own.reload()
    },
    named: /the last reload failed at attestation.untl/i,
    metric: dependency('"configuration"', 2),
    alerts: ['ConfigurationNotApplied'],
    doctorPasses: false,
  },
  {
    name: 'a change needs a restart, and the only guest ends tomorrow',
    cause: () => {
      const until = 86_400 * Math.ceil(Date.now() / 86_400_000)
      const measurements = own.config.attestation.measurements.map((one) => ({ ...one, until }))
      return changePolicy([own], { measurements, methods: ['eigenx-snp'] })
    },
    named: /(?=[\s\S]*attestation.methods needs a restart)[\s\S]*guest snp-abab\w+ ends in/i,
    metric: /dependency="guests"\} 1$[\s\S]*^eigenx_tee_trust_expiry\w+\{kind="guest"/m,
    doctorPasses: true,
  },
  {
    name: 'one of three RPC providers is down',
    cause: () => killProviders(2),
    named: /RPC provider 3:? status 502; 2 of 3 providers work/,
    metric: dependency('"rpc",position="3"', 1),
    alerts: ['RpcProviderFailing'],
    doctorPasses: true,
  },
  {
    name: 'two of three RPC providers are down',
    cause: () => killProviders(0, 2),
    named: /RPC provider 1:? status 502; 1 of 3 providers work/,
    metric: dependency('"rpc",position="1"', 2),
    doctorPasses: false,
  },
  {
    name: 'a provider of the delegation key’s chain is down',
    cause: () => killProviders(4),
    named: /RPC provider 2 of 31337\/\S+ status 502/,
    metric: dependency('"rpc",position="2",platform=\\S+', 1),
    alerts: ['RpcProviderFailing'],
    doctorPasses: true,
  },
  {
    name: 'the clock is two hours behind',
    cause: () => skew(own, -2 * HOUR_MS),
    named: /the clock is 2 h behind/,
    metric: dependency('"clock"', 2),
    doctorPasses: false,
  },
  {
    name: 'the store file is gone',
    cause: () => moveAside(own.path('operator.db')),
    named: /store:? cannot be written \(ENOENT\)/i,
    metric: dependency('"store"', 2),
    alerts: ['StoreUnwritable'],
    doctorPasses: false,
  },
  {
    name: 'the account is empty',
    cause: () => set.fund(own.address, '0x0').then(() => () => set.fund(own.address)),
    named: /has 0.00 ETH.*LOW, add ETH for gas/,
    metric: dependency('"gas"', 1),
    alerts: ['AccountLow'],
    doctorPasses: false,
  },
  {
    name: 'the collateral is gone',
    cause: async () => {
      const putBack = await moveAside(own.path('collateral/platform.json'))
      own.reload()
      return () => putBack().then(() => own.reload())
    },
    named: /attestation.tdx.collateral_dir lacks DCAP collateral/,
    metric: dependency('"collateral"', 1),
    alerts: ['CollateralRunsOut'],
    doctorPasses: true,
  },
  {
    name: 'backups cannot be written',
    cause: async () => {
      const putBack = await moveAside(own.path('backups'))
      await vi.waitFor(async () => {
        await rm(own.path('backups'), { recursive: true, force: true })
        await writeFile(own.path('backups'), '')
      }, WITHIN_A_MINUTE)
      return putBack
    },
    named: /automatic backups FAIL with E[A-Z]+/,
    metric: dependency('"backup"', 2),
    alerts: ['BackupStale'],
    doctorPasses: false,
  },
  {
    name: 'the off-site copy is stale',
    cause: async () => {
      const stamp = own.path('backups/offsite.stamp')
      const then = new Date(Date.now() - 2 * HOUR_MS)
      await writeFile(stamp, '')
      await utimes(stamp, then, then)
      return () => rm(stamp).then(() => own.restart())
    },
    named: /off-site backup:? STALE, copied 2 h ago/i,
    metric: dependency('"offsite"', 1),
    alerts: ['OffsiteBackupStale'],
    doctorPasses: true,
  },
  {
    name: 'the member list lacks a registered operator',
    cause: () => setList(listOf([own, second, third])),
    named: /NO RESHARE; registered, but not listed: 0x/,
    metric: dependency('"members"', 1),
    alerts: ['MemberListDiffers'],
    doctorPasses: true,
  },
  {
    name: 'the member list has another signing key than the registry',
    cause: () =>
      setList(
        listOf(set.nodes).map((one, i) => (i === 1 ? { ...one, signingKey: OUTSIDER } : one)),
      ),
    named: /ANOTHER SIGNING KEY: 0x/,
    metric: dependency('"members"', 2),
    doctorPasses: false,
  },
  {
    name: 'PostgreSQL is down',
    cause: () => set.database.end('SIGINT').then(() => set.database.start),
    observer: () => replica,
    named: /store:? PostgreSQL UNAVAILABLE/i,
    metric: dependency('"store"', 2),
    doctorPasses: false,
  },
  {
    // Last, because the node erases what it takes for old.
    name: 'the clock is ahead, past the expiry of the collateral',
    cause: () => skew(own, 100 * 24 * HOUR_MS),
    named: /(?=[\s\S]*the clock is 100 days ahead)[\s\S]*tdx-collateral \w+ EXPIRED/,
    metric: dependency('"collateral"', 2),
    doctorPasses: false,
  },
]

it('a healthy set raises no warning in status, doctor, console or alerts', async () => {
  const status = await statusOf(own)
  expect(status).toMatch(/^tolerance 1 more share holder may fail \(4 of 4 serve the master key/)
  expect(status).toMatch(
    new RegExp(`^${second.address} +serving +serving +\\d.* ago +${second.url}$`, 'm'),
  )
  expect(status).not.toMatch(/WARNING|CRITICAL/)
  expect(await doctorOf(own)).toEqual({ passes: true, text: expect.not.stringMatching(/^warn/m) })
  await consoleOf(own, /^[^A-Z]*Failure tolerance 1 more share holder may fail/)
  await expectAlerts(await metricsOf(own), [])
  const { code, out } = await networkStatus()
  expect([code, out[0]]).toEqual([0, status.split('\n')[0]])
  expect((await networkStatus('--min-tolerance', '2')).code).toBe(1)
})

it('network status fails for another key than the pinned one, and for a key without an epoch', async () => {
  const run = (text: string) => runCli(['network', 'status'], { 'network.toml': text })
  const pinned = `version = 1\nmaster_public_key = "${'ab'.repeat(96)}"`
  const other = await run(set.networkFile.replace('version = 1', pinned))
  expect([other.code, other.err.join()]).toEqual([1, expect.stringContaining('another master')])
  const unborn = await run(
    set.networkFile.replace(/^contract = .*/m, `contract = "${own.address}"`),
  )
  expect([unborn.code, unborn.out.join()]).toEqual([1, expect.stringContaining('no active epoch')])
})

it('logs when a problem begins and when it ends', async () => {
  await becomeHealthy()
  // The log is written by the next round of probes, so the fault must last until then.
  const lastLine = () => set.logLines.findLast((line) => line.includes('"RPC provider 3"'))
  const repair = killProviders(2)
  onTestFinished(repair)
  await expect.poll(lastLine, WITHIN_A_MINUTE).toMatch(/"warn".*RPC provider 3: .*status 502/)
  repair()
  await expect.poll(lastLine, WITHIN_A_MINUTE).toMatch(/"info".*RPC provider 3: responds/)
})

it('kms apply succeeds only once the operator runs the member list, and network status compares it', async () => {
  const [config, network] = [own.path('listed.toml'), own.path('network.toml')]
  const tables = set.nodes.map(
    ({ address }) =>
      `\n[[epoch.exact_members]]\noperator = "${address}"\nsigning_key = "${address}"\n`,
  )
  const text = set.networkFile + tables.join('')
  await writeFile(config, await readFile(own.path('operator.toml')))
  await writeFile(network, text)
  const apply = () =>
    applyNetwork(network, { config, yes: true, wait: true, timeout: '0' }, () => {})
  await expect(apply()).rejects.toThrow('does not report the new policy')
  onTestFinished(setList((await loadKmsConfig(config)).epoch.exactMembers))
  expect(await apply()).toContain('The operator runs')
  expect(await statusOf(own)).toMatch(/^ok +member list: matches the registry/m)
  const replaced = text.replace(/signing_key = .*/, `signing_key = "${OUTSIDER}"`)
  const { code, out } = await runCli(['network', 'status'], { 'network.toml': replaced })
  expect([code, out.join()]).toEqual([1, expect.stringContaining('ANOTHER SIGNING KEY')])
})

it('an operator with an unregistered signing key fails status, doctor and restore, and is not counted', async () => {
  const problem = 'the configured signing key is not the registered one'
  const putBack = await moveAside(second.path('signing.key'))
  onTestFinished(() => putBack().then(() => second.restart()))
  await writeFile(second.path('signing.key'), '07'.repeat(32), { mode: 0o600 })
  await second.restart()
  expect(await statusOf(second)).toContain(`waiting: ${problem}`)
  expect(await metricsOf(second)).toMatch(/^eigenx_tee_ready 0$/m)
  expect(await doctorOf(second)).toEqual({ passes: false, text: expect.stringContaining(problem) })
  const { code, out } = await networkStatus('--min-tolerance', '1')
  expect([code, out.join()]).toEqual([1, expect.stringContaining(problem)])

  const [config, identityFile] = [second.path('restored.toml'), second.path('identity.txt')]
  const settings = await readFile(second.path('operator.toml'), 'utf8')
  await writeFile(config, settings.replace('operator.db', 'restored.db'))
  await writeFile(identityFile, set.identity, { mode: 0o600 })
  await expect(restore({ config, identityFile, from: second.path('backups') })).rejects.toThrow(
    RegExp(`Restored .*${problem}`, 's'),
  )
}, 180_000)

it.each(FAULTS)(
  'status, doctor, console and metrics report the fault when $name',
  async (fault) => {
    await becomeHealthy()
    const node = fault.observer?.() ?? own
    const repair = await fault.cause()
    onTestFinished(async () => void (await repair()))
    const [status, metrics] = await vi.waitFor(async () => {
      const seen = [await statusOf(node), await metricsOf(node)] as const
      expect(seen[0]).toMatch(fault.named)
      expect(seen[1]).toMatch(fault.metric)
      // One scrape stands for an hour, so a provider's single slow response would count as an outage.
      if (fault.alerts !== undefined) await expectAlerts(seen[1], fault.alerts)
      return seen
    }, WITHIN_A_MINUTE)
    // Each command probes live operators, which may be between two epochs. On a busy machine, one run
    // of the doctor can take a minute.
    const doctor = await vi.waitFor(
      async () => {
        const seen = await doctorOf(node)
        expect(seen.text.replace(/^yes .*$/gm, '')).toMatch(fault.named)
        expect(seen.passes, seen.text).toBe(fault.doctorPasses)
        return seen
      },
      { timeout: 180_000 },
    )
    const shown = await consoleOf(node, fault.console ?? fault.named)
    expect([status, metrics, doctor.text, shown, ...set.logLines].join()).not.toContain(RPC_SECRET)
    if (fault.tolerance === undefined) return
    expect(status.split('\n')[0]).toMatch(fault.named)
    expect(doctor.text).not.toMatch(/^no +(member|its running process)/m)
    expect((await fetch(`${node.url}/health/ready`)).status).toBe(200)
    const { tolerance } = fault
    const ok = tolerance >= 0
    await vi.waitFor(async () => {
      const { code, out } = await networkStatus('--json')
      expect(JSON.parse(out.join())).toMatchObject({ tolerance, ok, verified: true })
      expect(code).toBe(ok ? 0 : 1)
    }, WITHIN_A_MINUTE)
  },
  300_000,
)
