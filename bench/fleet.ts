/**
 * What a grant costs an operator that serves many machines and apps, in units of CPU time. Every
 * request has an RSA key and a report of its own.
 * @module
 */

import { constants, createPrivateKey, type KeyObject, sign } from 'node:crypto'
import { encodeEvidence, parseAgentEvidence } from '../certs/agent/evidence.ts'
import { GCP_VARIABLES } from '../certs/agent/gcp-tpm.ts'
import { parseAaSnpEvidence } from '../certs/amd/agent-json.ts'
import type { SnpEvidence } from '../certs/amd/verify.ts'
import { awsUserData } from '../certs/aws/binding.ts'
import { fitDigest } from '../certs/binding/anchor.ts'
import { reportDataV2 } from '../certs/binding/report-data.ts'
import { GCP_METHOD, gcpExtraData } from '../certs/gcp/wire.ts'
import { AWS_METHOD, METHODS } from '../certs/platforms.ts'
import { parseCertificateFields } from '../certs/x509/fields.ts'
import { encodeInitdata, parseInitdata } from '../policy/initdata/parse.ts'
import { prepareRelease } from '../policy/prepare/prepare.ts'
import type { Initdata } from '../policy/types.ts'
import { utf8ToBytes } from '../sdk/bytes.ts'
import type { Hash32 } from '../sdk/chain/types.ts'
import { createKeyPair } from '../sdk/node/key-pair.ts'
import { encodeSecretsRequest } from '../sdk/wire/secrets.ts'
import { SIMULATED_MEASUREMENT, signReport } from '../toolkit/sim/amd.ts'
import authorityKey from '../toolkit/sim/amd-authority.json' with { type: 'json' }
import { chooseApp, DEMO_POD, describeConfig, waitForFinality } from '../toolkit/sim/app.ts'
import { SIMULATED_PCR4 } from '../toolkit/sim/aws.ts'
import { appCall, devKey, releaseStruct, send } from '../toolkit/sim/contracts/deploy.ts'
import { callAnvil, type Devnet, type DevnetOptions, startDevnet } from '../toolkit/sim/devnet.ts'
import { createGoogle, gcpPcrs } from '../toolkit/sim/gcp.ts'
import { startGcpTpm } from '../toolkit/sim/gcp-tpm.ts'
import { createKey, measureRequests, WARM_UP } from './answers.ts'
import { ONE } from './devnet.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

const CHIPS = 600
const APPS = 40
const BATCH = 100
/** AMD 56860, ATTESTATION_REPORT. */
const OFFSET = { reportData: 0x50, hostData: 0xc0, signature: 0x2a0 } as const

type App = { appId: string; initdata: Initdata }
type Attest = (reportData: Uint8Array) => Uint8Array | Promise<Uint8Array>

export function fleetRows(): Promise<Row[]> {
  return withDevnet({}, async (devnet) => {
    const apps = await createApps(devnet, APPS, METHODS.snp)
    const model = parseAaSnpEvidence(
      devnet.vendor.attest({ debug: false, digest: new Uint8Array() }, new Uint8Array(64)),
    )
    const chips = Array.from({ length: CHIPS + WARM_UP }, () => createChip(model))
    const cost = (from: number, count: number): Promise<number> =>
      measure(devnet, METHODS.snp, count, (index) => {
        const [chip, app] = [pick(chips, from + index), pick(apps, from + index)]
        return { app, attest: (reportData) => chip(reportData, app.initdata.digest) }
      })
    const pass = async (): Promise<number[]> => {
      const costs: number[] = []
      for (let from = 0; from < CHIPS; from += BATCH) costs.push(await cost(from, BATCH))
      return costs
    }
    await cost(CHIPS, WARM_UP)
    const [unseen, known] = [await pass(), await pass()]
    return [
      rowOf(`/secrets, ${CHIPS} known chips and ${APPS} apps`, known),
      rowOf('/secrets, unseen chip', unseen),
    ]
  })
}

/** One operator answers the same app with both methods in turn, so the difference is the document. */
export function awsRows(): Promise<Row[]> {
  const attestation = {
    methods: [METHODS.snp, AWS_METHOD],
    allow_self_asserted_initdata: true,
    self_asserted_needs_opt_in: false,
    measurements: [{ value: SIMULATED_MEASUREMENT, enforces_initdata: true, hardened_boot: true }],
    aws: { images: [{ pcr4: SIMULATED_PCR4, enforces_initdata: true, hardened_boot: true }] },
  }
  return withDevnet({ tee: 'aws', config: { attestation } }, async (devnet) => {
    const app = pick(await createApps(devnet, 1, `${METHODS.snp},${AWS_METHOD}`), 0)
    const launch = { debug: false, digest: app.initdata.digest }
    const { attest, nitroTpm } = devnet.vendor
    if (nitroTpm === undefined) throw new RangeError('a simulated instance has a NitroTPM')
    const plain: Attest = (data) => encodeEvidence(parseAgentEvidence(attest(launch, data)))
    let instances = 0
    const withDocument: Attest = async (data) => {
      const snp = parseAaSnpEvidence(attest(launch, data))
      const id = `i-${(instances++).toString(16).padStart(17, '0')}`
      const document = await nitroTpm(launch, awsUserData(snp.report), id)
      return encodeEvidence({ ...snp, tee: AWS_METHOD, nitroTpm: document })
    }
    const extra = async (count: number): Promise<number> =>
      (await measure(devnet, AWS_METHOD, count, () => ({ app, attest: withDocument }))) -
      (await measure(devnet, METHODS.snp, count, () => ({ app, attest: plain })))
    await extra(WARM_UP)
    const costs: number[] = []
    while (costs.length < 7) costs.push(await extra(BATCH))
    // Three P-384 verifications (instance CA, leaf, document) and two key imports take over 3 units.
    return [rowOf(`/secrets ${AWS_METHOD}, new instance, above eigenx-snp`, costs)]
  })
}

/** As `awsRows`. The CAs have Google's key size, and the operator caches only the intermediate. */
export async function gcpRows(): Promise<Row[]> {
  const google = await createGoogle(Math.floor(Date.now() / 1000), 4096)
  const tpm = await startGcpTpm(google, () => [])
  const methods = [METHODS.snp, GCP_METHOD]
  const config = {
    attestation: { methods, allow_self_asserted_initdata: true, self_asserted_needs_opt_in: false },
    development: { gcp_roots_file: tpm.env[GCP_VARIABLES.chain] },
  }
  return withDevnet({ tee: 'gcp', config }, async (devnet) => {
    const app = pick(await createApps(devnet, 1, methods.join()), 0)
    const launch = { debug: false, digest: app.initdata.digest }
    const { attest } = devnet.vendor
    const plain: Attest = (data) => encodeEvidence(parseAgentEvidence(attest(launch, data)))
    const withQuote: Attest = (data) => {
      const snp = parseAaSnpEvidence(attest(launch, data))
      return encodeEvidence({
        ...snp,
        tee: GCP_METHOD,
        gcpTpm: google.quote(gcpPcrs(launch), gcpExtraData(snp.report)),
      })
    }
    const extra = async (count: number): Promise<number> =>
      (await measure(devnet, GCP_METHOD, count, () => ({ app, attest: withQuote }))) -
      (await measure(devnet, METHODS.snp, count, () => ({ app, attest: plain })))
    await extra(WARM_UP)
    const costs: number[] = []
    while (costs.length < 7) costs.push(await extra(BATCH))
    return [rowOf(`/secrets ${GCP_METHOD}, above eigenx-snp`, costs)]
  }).finally(tpm.stop)
}

async function withDevnet(
  options: DevnetOptions,
  run: (devnet: Devnet) => Promise<Row[]>,
): Promise<Row[]> {
  const config = { ...ONE.config, epoch: { post_seconds: 10 }, ...options.config }
  const devnet = await startDevnet({ ...ONE, ...options, config })
  return run(devnet).finally(devnet.stop)
}

function rowOf(name: string, costs: readonly number[]): Row {
  const [least, most] = [Math.min(...costs), Math.max(...costs)].map((cost) => cost.toFixed(2))
  const note = `median of ${costs.length} runs of ${BATCH}, ${least} to ${most}`
  return { name, value: median(costs), unit: 'units', note }
}

/** @returns The operator's CPU time for one grant, in units. */
async function measure(
  { contracts, operators }: Devnet,
  method: string,
  count: number,
  podOf: (index: number) => { app: App; attest: Attest },
): Promise<number> {
  const operator = pick(operators, 0)
  const [block] = await callAnvil(contracts.rpcUrl, [
    ['eth_getBlockByNumber', ['finalized', false]],
  ])
  const freshnessBlock: Hash32 = Object(block).hash
  const bodies: string[] = []
  while (bodies.length < count) {
    const { app, attest } = podOf(bodies.length)
    const [key, none] = [createKey(), new Uint8Array()]
    const named = { appId: app.appId, freshnessBlock, extraData: none }
    const reportData = reportDataV2({
      ...contracts,
      ...named,
      tee: 'snp',
      method,
      rsaSpkiDer: key.der,
      initdataSha384: app.initdata.sha384,
    })
    const body = encodeSecretsRequest({
      ...named,
      stackId: '',
      attestationMethod: method,
      attestation: await attest(reportData),
      rsaPubkeyTmp: key.pem,
      attestationTime: 0,
      challenge: none,
      publicKey: none,
      ccInitData: app.initdata.received,
      reportDataVersion: 2,
    })
    bodies.push(body)
  }
  return (await measureRequests(operator, '/secrets', bodies)).units
}

/** Afterwards the chain has Ethereum's block time, which decides how often app state is reread. */
async function createApps(devnet: Devnet, count: number, methods: string): Promise<App[]> {
  const { contracts, genesis, machine } = devnet
  const { masterPublicKey } = genesis
  const signal = new AbortController().signal
  const input = { contracts, masterPublicKey, agentUrl: machine.agent.url, signal }
  const apps = await Promise.all(
    Array.from({ length: count }, async () => {
      const { salt, appId } = await chooseApp(contracts)
      const files = { 'eigenx.toml': describeConfig(input, appId) }
      const { initdataToml, imageDigest, pins } = prepareRelease({ podYaml: DEMO_POD, files })
      const publicEnv = { ...pins, EIGENX_TEE_METHODS: methods }
      const call = appCall(contracts, 'createApp', [
        salt,
        releaseStruct({ imageDigest, publicEnv }),
      ])
      const initdata = parseInitdata(utf8ToBytes(encodeInitdata(utf8ToBytes(initdataToml))))
      return { appId, initdata, call }
    }),
  )
  await callAnvil(contracts.rpcUrl, [['evm_setAutomine', [true]]])
  await send(
    contracts.rpcUrl,
    devKey(1),
    apps.map(({ call }) => call),
  )
  await callAnvil(contracts.rpcUrl, [['evm_setIntervalMining', [1]]])
  await waitForFinality(contracts.rpcUrl)
  await callAnvil(contracts.rpcUrl, [['evm_setIntervalMining', [12]]])
  return apps
}

let ask: KeyObject | undefined

/** The simulator's chip with another key, certified again by the simulator's ASK. */
function createChip(
  model: SnpEvidence,
): (reportData: Uint8Array, digest: Uint8Array) => Uint8Array {
  ask ??= createPrivateKey({ key: authorityKey, format: 'jwk' })
  const { publicKey, privateKey } = createKeyPair('ec', { namedCurve: 'P-384' })
  const vcek = Uint8Array.from(pick(model.certificates, 0))
  const { spki, signed, signature } = parseCertificateFields(vcek, 'vcek')
  spki.set(publicKey.export({ type: 'spki', format: 'der' }))
  const pss = { key: ask, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 48 }
  signature.set(sign('sha384', signed, pss))
  return (reportData, digest) => {
    const report = Uint8Array.from(model.report)
    report.set(reportData, OFFSET.reportData)
    report.set(fitDigest(digest, 32), OFFSET.hostData)
    const { r, s } = signReport(report, privateKey)
    report.set([...r, ...s], OFFSET.signature)
    return encodeEvidence({ tee: 'snp', report, certificates: [vcek] })
  }
}

function pick<T>(list: readonly T[], index: number): T {
  const item = list[index % list.length]
  if (item === undefined) throw new RangeError('an empty list')
  return item
}
