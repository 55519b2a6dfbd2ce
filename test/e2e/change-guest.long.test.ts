/** Follows docs/how-to/change-the-guest.md on a devnet, and restarts a pod after every step. */
import { execFile } from 'node:child_process'
import { createHash, createPrivateKey } from 'node:crypto'
import { mkdirSync, readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { p384 } from '@noble/curves/nist.js'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { parseAaSnpEvidence } from '../../certs/amd/agent-json.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { toBase64Url } from '../../sdk/bytes.ts'
import { createClient } from '../../sdk/index.ts'
import { SIMULATED_MEASUREMENT, signReport } from '../../toolkit/sim/amd.ts'
import { describeConfig, type PublishedApp, type PublishInput } from '../../toolkit/sim/app.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { nextApp } from '../../toolkit/sim/pod-release.ts'
import { ROOT } from '../kit/child.ts'
import { readSteps } from '../kit/walkthrough.ts'
import { writeFiles } from '../toolkit/image/kit.ts'

const PAGE = readFileSync(join(ROOT, 'docs/how-to/change-the-guest.md'), 'utf8')
const COMMANDS = readSteps(PAGE)
  .filter(({ kind }) => kind === 'type')
  .flatMap(({ text }) => text.trim().split('\n'))
const IMAGE = `registry.example.com/wallet@sha256:${'1'.repeat(64)}`
const [A, B] = [SIMULATED_MEASUREMENT, 'b1'.repeat(48)]
const day = (offset: number) =>
  new Date(Date.now() + offset * 86_400_000).toISOString().slice(0, 10)
const entries = (...values: string[]) =>
  values
    .map((value) => `[[attestation.measurements]]\nvalue = "${value}"\nhardened_boot = true\n`)
    .join('')
const pins = (value: string) =>
  `[pins]\nmethods = ["eigenx-snp"]\nmin_binding = "launch"\nmeasurements = ["${value}"]\n`

let devnet: Devnet
let input: PublishInput
/** What the cluster's RuntimeClass boots. */
let installed = A

beforeAll(async () => {
  devnet = await startDevnet({
    ownContracts: true,
    bootstrap: true,
    publish: async (given) => {
      input = given
      return {} as PublishedApp
    },
  })
  const { attest } = devnet.vendor
  devnet.vendor.attest = (launch, data) => withMeasurement(attest(launch, data), installed)
}, 120_000)
afterAll(() => devnet.stop())

/** The simulated chip's key is the hash of its id. */
function withMeasurement(text: string, measurement: string): string {
  const evidence = JSON.parse(text)
  const report = evidence.attestation_report
  report.measurement = [...Buffer.from(measurement, 'hex')]
  const secret = createHash('sha384').update(Uint8Array.from(report.chip_id)).digest()
  const point = p384.getPublicKey(secret, false)
  const [d, x, y] = [secret, point.subarray(1, 49), point.subarray(49)].map(toBase64Url)
  const key = createPrivateKey({
    format: 'jwk',
    key: { kty: 'EC', crv: 'P-384', d, x, y } as JsonWebKey & Record<string, string>,
  })
  report.signature = signReport(parseAaSnpEvidence(JSON.stringify(evidence)).report, key)
  return JSON.stringify(evidence)
}

function run(command: string): Promise<{ code: number; said: string }> {
  const words = command.replace(/^eigenx-tee /, '').split(' ')
  const env = { HOME: devnet.folder, EIGENX_RPC_URLS: devnet.chain.url }
  const options = { cwd: join(devnet.folder, 'team'), env }
  return new Promise((resolve) =>
    execFile(process.execPath, [devnet.cliPath, ...words], options, (error, out, err) =>
      resolve({ code: Number(error?.code ?? 0), said: out + err }),
    ),
  )
}

async function expectRun(command: string, code: number, said: RegExp = /^/): Promise<string> {
  const result = await run(command)
  expect(result, `${command}\n${result.said}`).toEqual({ code, said: expect.stringMatching(said) })
  return result.said
}

/** @returns The pod's mnemonic, or why it has none. */
async function restartPod(guest = installed): Promise<string> {
  const before = installed
  installed = guest
  const initdata = parseInitdata(readFileSync(join(devnet.folder, 'team/release/initdata.toml')))
  const pod = await devnet.machine.boot({ initdata })
  const result = await createClient({ endpoint: pod.socketPath, retry: false })
    .getMnemonic()
    .catch(String)
  await pod.stop()
  installed = before
  return result
}

test('a timelocked app moves from guest A to guest B, and its pod gets the same key after every step', async () => {
  const [list = '', apply = '', prepare = '', publish = '', gate = '', retire = ''] = COMMANDS
  expect(COMMANDS).toHaveLength(6)
  const team = join(devnet.folder, 'team')
  const configs = devnet.operators.map(({ folder }) => join(folder, 'operator.toml'))
  const pids = devnet.operators.map((operator) => operator.program().pid)
  const applyAt = (config: string) => apply.replace('operator.toml', config)
  const prepareOffline = `${prepare} --image-config ${IMAGE}=image.json`
  const { masterPublicKey } = devnet.genesis
  writeFiles(team, {
    '/guest-a/measurements.toml': entries(A),
    '/guest-b/measurements.toml': entries(B, 'b2'.repeat(48)),
    '/eigenx.toml': describeConfig({ ...input, masterPublicKey }, await nextApp(input)).replace(
      '[operators]\n',
      `$&app_controller = "${devnet.contracts.appController}"\n`,
    ),
    '/eigenx.release.toml': pins(A),
    '/image.json': '{"architecture":"amd64","os":"linux","config":{}}',
    '/pod.yaml': `{ apiVersion: v1, kind: Pod, metadata: { name: wallet }, spec: { runtimeClassName: kata-qemu-snp-runtime-rs, containers: [{ name: wallet, image: "${IMAGE}", command: [/app] }] } }`,
  })
  const keys = join(devnet.folder, '.config/eigenx-tee')
  mkdirSync(keys, { recursive: true })
  await writeFile(join(keys, 'owner.key'), devKey(1).slice(2), { mode: 0o600 })
  await expectRun(`network export --config ${configs[0]}`, 0)
  await expectRun(prepareOffline, 0)
  await expectRun('release publish release/ --delay 4s', 0)
  const mnemonic = await restartPod()
  expect(mnemonic).toMatch(/^([a-z]+ ){11,}[a-z]+$/)

  // 1. The owner.
  await expectRun(list.replace('2027-05-01', day(30)), 0, new RegExp(`until ${day(30)}`))
  expect(await restartPod()).toBe(mnemonic)

  // An app that pins only B too early starts no timelock.
  writeFiles(team, { '/eigenx.release.toml': pins(B) })
  await expectRun(prepareOffline.replace(' --network network.toml', ''), 0)
  const refused = await expectRun(publish, 1, /0 of 4 operators serve the pinned guest b1b1/)
  expect(refused).toContain(`${devnet.operators[0]?.address} does not list it`)
  expect(refused).not.toMatch(/^sent/m)
  await expectRun(`${publish} --dry-run --no-probe`, 0)

  // 2. The operators.
  const [first = '', ...others] = configs
  await expectRun(applyAt(first).replace(' --yes', ''), 2, new RegExp(`admits more .*${B}`))
  await expectRun(applyAt(first), 0, /The operator runs policy 0x/)
  await expectRun(gate, 1, /snp-b1b1b1b1b1b1: 1 of 4 serve it.*↳ guest snp-b1b1\w+: not listed/s)
  expect(await restartPod()).toBe(mnemonic)
  await Promise.all(others.map((config) => expectRun(applyAt(config), 0)))
  expect(await restartPod()).toBe(mnemonic)

  // 3. The app.
  await expectRun(prepareOffline, 0)
  await expectRun(publish, 1, /timelocked/)
  expect(await restartPod()).toBe(mnemonic)
  expect(await restartPod(B)).toMatch(/EVIDENCE_NOT_ALLOWED/)
  await vi.waitFor(
    () => expectRun(publish, 0, /4 of 4 operators are ready and list this guest; pods need 3\.\n/),
    30_000,
  )
  expect(await restartPod()).toBe(mnemonic)

  // 4. The cluster.
  await expectRun(gate, 0)
  installed = B
  expect(await restartPod()).toBe(mnemonic)

  // 5. Retirement admits nothing, so it needs no consent.
  await expectRun(retire.replace('2027-04-15', day(-1)), 0)
  await Promise.all(configs.map((config) => expectRun(applyAt(config).replace(' --yes', ''), 0)))
  expect(await restartPod()).toBe(mnemonic)
  expect(await restartPod(A)).toMatch(/EVIDENCE_NOT_ALLOWED/)
  await expectRun('release status release/ --check', 0, /warning: 0 of 4 .* lists it only until/s)
  const log = devnet.operators.map((operator) => operator.program().lines()).join()
  expect(log).toContain(`"measurement":"${B}","guest":"snp-b1b1b1b1b1b1"`)
  expect(devnet.operators.map((operator) => operator.program().pid)).toEqual(pids)

  // With B gone at two operators, the release is on chain but gets no key.
  await expectRun(
    `network update --retire b1b1 --retire b2b2 --until ${day(-1)}`,
    0,
    /every guest has an end/,
  )
  await Promise.all(configs.slice(2).map((config) => expectRun(applyAt(config), 0)))
  await expectRun('release status release/ --check', 1, /none of its pods gets a key/)
}, 300_000)
