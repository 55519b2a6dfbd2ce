/** A developer releases an app on a devnet, and a stranger with only the network file verifies it. */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { formatNetwork } from '../../kms/network/file.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { readAppHistory } from '../../sdk/chain/app-history.ts'
import { readAppReleases } from '../../sdk/chain/app-releases.ts'
import { formatPreviousPin, PREVIOUS_RELEASE } from '../../sdk/chain/previous-release.ts'
import { createChainReader } from '../../sdk/chain/reader.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { createClient } from '../../sdk/index.ts'
import type { Report } from '../../toolkit/inspect/report.ts'
import { waitForFinality } from '../../toolkit/sim/app.ts'
import { createApp, deployDevnet, devAddress, devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { deployOwnContracts } from '../../toolkit/sim/contracts/own.ts'
import { networkOf, serveWellKnown } from '../../toolkit/sim/inspection.ts'
import { chromium, openPageAt } from '../kit/browser.ts'
import { runCli } from '../kit/cli.ts'
import { coordinateApp, upgradeApp } from '../kit/contracts.ts'
import { type Devnet, startDevnet } from '../kit/devnet.ts'
import { startRpcProxy } from '../kit/rpc-proxy.ts'
import { digestOf, envOf, initdataOf, says } from '../toolkit/inspect/kit.ts'
import {
  COMMIT,
  createSigstore,
  REPOSITORY,
  startReferrersRegistry,
} from '../toolkit/inspect/sigstore-kit.ts'
import { type Checkout, checkout, podOf } from '../toolkit/release/kit.ts'

vi.setConfig({ testTimeout: 180_000 })
const PINS = '[pins]\nmethods = ["eigenx-snp"]\nmin_binding = "launch"\n'
const MARKUP = '<img src=x onerror=alert(1)>'

const sigstore = await createSigstore()
const registry = await startReferrersRegistry()
const stops: (() => unknown)[] = [registry.stop]
/** All that the stranger has. */
const files: Record<string, string> = { 'sigstore.json': JSON.stringify(sigstore.root) }
const pages: Record<string, string> = {}
let devnet: Devnet
let project: Checkout
let app = ''
let url = ''
let wallet = ''

beforeAll(async () => {
  devnet = await startDevnet({ operators: 2, ownContracts: true })
  stops.push(devnet.stop)
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(2))
  files['network.toml'] = formatNetwork(await networkOf(devnet))
  files['roots.json'] = await readFile(join(devnet.folder, 'snp-roots.json'), 'utf8')
}, 240_000)
afterAll(async () => {
  vi.unstubAllEnvs()
  for (const stop of stops.toReversed()) await stop()
})

const release = (line: string) =>
  project.run(`release ${line} --app-controller ${devnet.contracts.appController}`)

/** Pushes an image whose own command is `/app`. @returns Its digest. */
function push(version: number): string {
  const config = { architecture: 'amd64', os: 'linux', config: { Cmd: ['/app'] }, version }
  return registry.store('manifests', {
    config: { digest: registry.store('blobs', config) },
    layers: [],
  })
}

async function prepare(version: number, command = '/app'): Promise<void> {
  registry.attach(push(version), await sigstore.attest(push(version)))
  const env = `{ name: BANNER, value: "${MARKUP}" }, { name: TOKEN, value: sealed.TOKEN }`
  project.files['pod.yaml'] = podOf(version, env)
    .replace(/registry.example.com.*/, `${registry.name}@${push(version)}`)
    .replace('[/app]', `[${command}]`)
  expect(await project.prepare()).toMatchObject({ code: 0 })
}

async function run(line: string, own = {}) {
  const result = await runCli(line.split(' '), { ...files, ...own }, { now: new Date() })
  return { ...result, text: result.out.join('\n') }
}
const TRUST = '--snp-roots roots.json --sigstore-root sigstore.json'

async function inspect(line: string, own = {}) {
  const { code, text, files } = await run(`inspect ${line} ${TRUST} --json --html page`, own)
  const report: Report = JSON.parse(text)
  const rows = Object.fromEntries(report.rows.map((row) => [row.name, row]))
  const open = report.rows.filter(({ result }) => result !== 'passed')
  return { code, report, rows, open, text, html: String(files.get('page')) }
}

test('a released app passes every row, also on a pruned node', async () => {
  const toml = devnet.app.initdata.data['eigenx.toml']?.replace(/^app_id.*\n/m, '') ?? ''
  project = checkout({ 'eigenx.toml': toml, 'eigenx.release.toml': PINS })
  const { text } = await release('app-id')
  app = /"(.*)"/.exec(text)?.[1] ?? ''
  project.files['eigenx.toml'] = `${text}\n${toml}`
  await project.run('secrets set TOKEN', 'hidden')
  await prepare(1)
  expect(await release('publish')).toMatchObject({ code: 0 })
  const hidden = await inspect(app)
  expect(
    hidden.open.map(({ name, result }) => `${name} ${result}`),
    hidden.text,
  ).toEqual(['Release unknown', 'Source unknown', 'History unknown'])
  expect(hidden.code).toBe(0)

  const disclosed = await release('publish --disclose --delay 48h')
  expect(disclosed).toMatchObject({ code: 0, said: expect.stringContaining('public for ever') })
  expect(disclosed.said).toMatch(/\+ inspect +This release can be "Verified"/)
  const again = await release('publish --disclose')
  expect(again.said).toMatch(/^Plan: no changes/m)
  await waitForFinality(devnet.chain.url)

  const initdata = parseInitdata(Buffer.from(project.files['release/initdata.toml'] ?? ''))
  const client = createClient({ endpoint: (await devnet.machine.boot({ initdata })).socketPath })
  wallet = (await client.getAddresses()).evm[0]?.address ?? ''
  const server = await serveWellKnown(client)
  stops.push(server.stop)
  url = server.url.origin
  const line = `${url} --app ${app} --wallet ${wallet} --repo ${REPOSITORY} --min-delay 48h`
  const { code, open, rows, report } = await inspect(line)
  expect({ code, open, verdict: report.verdict }).toEqual({ code: 0, open: [], verdict: 'passed' })
  expect(report.rows).toHaveLength(9)
  expect(report.sources).toMatchObject([{ commit: COMMIT }])
  expect(rows.Release?.details).toContainEqual(['sealed', 'TOKEN (the owner chooses these values)'])
  expect((await run(`inspect ${url} ${TRUST}`)).text).toContain(`${app} (the URL’s own claim`)

  const strict = await inspect(`${app} --strict`)
  expect(strict).toMatchObject({ code: 1, report: { reviews: [{ isAccepted: false }] } })
  const accept = `--accept ${strict.report.reviews?.[0]?.hash}`
  expect(await inspect(`${app} --strict ${accept}`)).toMatchObject({ code: 0, open: [] })
  const otherGuests = files['network.toml']?.replace(/"(0x)?[0-9a-f]{96}"/g, `"${'c'.repeat(96)}"`)
  expect(await inspect(app, { 'network.toml': otherGuests })).toMatchObject({
    code: 1,
    rows: { History: says('unknown', 'your network file does not allow') },
  })

  // The devnet's first app has only a pruned event, and no pins.
  const pruned = await inspect(devnet.app.appId)
  expect(pruned.rows.History).toMatchObject(says('failed', 'Release 0 allows the method ecdsa'))
})

test('--since reports a timelocked upgrade with its image and readyAt', async () => {
  const seen = { 'seen.json': (await inspect(app)).text }
  const since = `inspect ${app} ${TRUST} --since seen.json`
  expect(await run(since, seen)).toMatchObject({ code: 0 })
  await prepare(2)
  expect((await release('upgrade --disclose')).said).toContain('The release is pending')
  const { code, text } = await run(since, seen)
  expect(code).toBe(1)
  expect(text.split('Changed since')[1]).toMatch(
    new RegExp(
      `Release 2 is pending, readyAt 20.*\n  - image .*${push(1)}\n  \\+ image .*${push(2)}`,
    ),
  )
  pages.passing = (await inspect(`${url} --app ${app} --repo ${REPOSITORY}`)).html
})

test('a pending upgrade needs a review of its command, and names the release that it revives', async () => {
  await prepare(3, '/app, --debug')
  const plan = await release('upgrade --disclose --dry-run')
  expect(plan.text).toContain('"inspect --strict" says "Needs review"')
  expect(plan.text).not.toContain('--accept')
  await release('upgrade --disclose')
  const line = `${url} --app ${app} --repo ${REPOSITORY}`
  const open = await inspect(line)
  expect(open).toMatchObject({ code: 1, open: [{ name: 'Pending', needsReview: true }] })
  const hash = open.report.reviews?.[0]?.hash
  expect(open.report.reviews).toMatchObject([{ releases: ['3'], isAccepted: false }])
  expect(open.rows.Pending?.reason).toContain('It keeps release 1 valid until 20')
  pages.review = open.html
  pages.strict = (await inspect(`${app} --strict`)).html
  expect(await inspect(`${line} --accept ${hash}`)).toMatchObject({ code: 0, open: [] })

  const { contracts } = devnet
  const reader = createChainReader({ rpcUrls: [contracts.rpcUrl], quorum: 1, chainId: 31337 })
  onTestFinished(reader.close)
  const { current, latest, since } = await readAppReleases(reader, contracts, appAddress(app))
  const context = { reader, contracts, app: appAddress(app), block: latest, latest }
  const [first, second] = (await readAppHistory(context)).releases
  expect(second?.confirmedIn).toBe(since)
  const window = formatPreviousPin({
    block: first?.block.number ?? 0n,
    until: latest.timestamp + 86_400,
  })
  const publicEnv = { ...current?.publicEnv, [PREVIOUS_RELEASE]: window }
  await upgradeApp(contracts, appAddress(app), { imageDigest: push(1), publicEnv }, devKey(2))
  expect((await inspect(app)).rows.Pending?.reason).toContain('It makes release 0 valid again')
})

test('an owner lists its apps, and anybody looks one up without a folder', async () => {
  expect((await run(`release apps ${devAddress(2)}`)).text).toBe(`${app}  STARTED`)
  const { appController } = devnet.contracts
  for (const where of ['', ` --app-controller ${appController} --rpc-url ${devnet.chain.url}`])
    expect(await run(`release status ${app}${where}`)).toMatchObject({
      code: 0,
      text: expect.stringMatching(`Image: .*${push(1)}\n[^]*delay: 48h.\nRelease 4 .* is pending`),
    })
  expect(await inspect(devAddress(9))).toMatchObject({
    code: 1,
    rows: { Control: says('failed', 'no such app') },
  })
})

test('providers that disagree leave every row unknown', async () => {
  const liar = await startRpcProxy(devnet.chain.url, ({ method }) =>
    method === 'eth_call' ? { result: `0x${'00'.repeat(32)}` } : undefined,
  )
  onTestFinished(liar.stop)
  const { code, open } = await inspect(`${app} --rpc-url ${devnet.chain.url} --rpc-url ${liar.url}`)
  expect([code, open]).toMatchObject([
    1,
    Array(6).fill(says('unknown', /could not be read.*contradict/)),
  ])
})

test.each([
  ['version 2', 'passed'],
  ['version 1', 'passed'],
  ['EigenCompute', 'unknown'],
])(
  'History fails after a release that exposed the key, in the registry of %s',
  async (kind, best) => {
    const direct = { ...devnet.contracts, rpcUrl: devnet.chain.url }
    const contracts =
      kind === 'version 2'
        ? direct
        : await (kind === 'version 1' ? deployOwnContracts(direct, [], 1) : deployDevnet(direct))
    const own = {
      'network.toml': files['network.toml']?.replace(direct.appController, contracts.appController),
    }
    const initdata = initdataOf(1)
    const releaseOf = (changes = {}) => ({
      imageDigest: digestOf(1),
      publicEnv: envOf(initdata, changes),
    })
    const id = await createApp(contracts, { release: releaseOf() })
    const upgrade = async (changes = {}) => {
      await upgradeApp(contracts, id, releaseOf(changes))
      if (kind === 'EigenCompute') await coordinateApp(contracts, id, 'confirmUpgrade')
    }
    await upgrade({ EIGENX_TEE_METHODS: 'ecdsa' })
    await upgrade()
    await waitForFinality(direct.rpcUrl)
    const exposed = await inspect(`${id} --rpc-url ${direct.rpcUrl}`, own)
    expect(exposed).toMatchObject({
      code: 1,
      rows: { History: says('failed', /Release 1 .* ecdsa/) },
    })
    if (kind === 'version 2')
      pages.failing = (await inspect(`${url} --app ${id} --rpc-url ${direct.rpcUrl}`)).html
    if (kind === 'version 1') {
      const omitting = await startRpcProxy(direct.rpcUrl, ({ method }, logs) =>
        method === 'eth_getLogs' && Array.isArray(logs)
          ? {
              result: logs.filter(
                ({ data }) => !data.includes(Buffer.from('"ecdsa"').toString('hex')),
              ),
            }
          : undefined,
      )
      onTestFinished(omitting.stop)
      const omitted = await inspect(`${id} --rpc-url ${omitting.url}`, own)
      expect(omitted).toMatchObject({
        code: 1,
        rows: { History: says('unknown', 'every release') },
      })
    }
    await upgrade({ EIGENX_TEE_KEY_GENERATIONS: '1,0' })
    const rotated = await inspect(`${id} --rpc-url ${direct.rpcUrl}`, own)
    // Its eigenx.toml is that of another app, which cannot have exposed this one's key.
    expect(rotated.rows).toMatchObject({
      History: { result: best },
      Release: says('failed', 'another app'),
    })
    expect(rotated.report.state?.admins).toEqual(
      kind === 'EigenCompute' ? [devAddress(1)] : undefined,
    )
    expect(rotated.rows.Control?.warnings.join().includes('upgradeable')).toBe(
      kind === 'EigenCompute',
    )
  },
)

test.skipIf(chromium === undefined)(
  'the HTML report shows the verdict, and markup as text',
  async () => {
    const folder = readEnvironment('EIGENX_TEE_SCREENSHOTS') ?? devnet.folder
    await mkdir(folder, { recursive: true })
    const page = await openPageAt('about:blank')
    onTestFinished(page.close)
    const expected = {
      passing:
        /Verified .* All 9 checks passed.* What does it run.*BANNER=&lt;img .* acme\/app @ 9fceb02 .* Release 2 pending .* can be confirmed from .* Any 2 of these 2/,
      review: /Needs review .* To review: Pending.*--debug.* its hash, pass --strict/,
      strict: /Needs review .*BANNER=&lt;img .* 3 changes the settings above .*--debug/,
      failing: /Verification failed .* Failed: Release, History, Live\..* Release 1 past .* ecdsa/,
    }
    for (const [name, pattern] of Object.entries(expected)) {
      expect(pages[name]).not.toMatch(/<(script|img|link|a) |url\(|@import/)
      const path = join(folder, `${name}.html`)
      await writeFile(path, pages[name] ?? '')
      await page.visit(pathToFileURL(path).href)
      await page.waitFor(pattern)
      await writeFile(join(folder, `${name}.png`), await page.photograph(1180, 1900))
    }
  },
)
