/**
 * The CPU time that a request costs an operator.
 *
 * Every pod comes with an RSA key and a report of its own, so an operator can remember of it no more
 * than of a real one.
 *
 * The budget of 7 units is 0.8 times the CPU time of a grant in eigenx-kms-go 0.4.3.
 * docs/reference/performance.md has the method of that comparison.
 * @module
 */
import { createPublicKey, randomBytes } from 'node:crypto'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { encodeEvidence, parseAgentEvidence } from '../certs/agent/evidence.ts'
import { reportDataV2 } from '../certs/binding/report-data.ts'
import { ecdsaMessage } from '../kms/authorize/owner-signature.ts'
import { concatBytes, utf8ToBytes } from '../sdk/bytes.ts'
import {
  encodeSecretsRequest,
  parseSecretsRequest,
  type SecretsRequest,
} from '../sdk/wire/secrets.ts'
import { devKey } from '../toolkit/sim/contracts/deploy.ts'
import type { Devnet } from '../toolkit/sim/devnet.ts'
import type { Operator } from '../toolkit/sim/operators.ts'
import { BUDGETS, type Budget } from './budgets.ts'
import { cpuSecondsOf } from './cpu.ts'
import { memoryOf } from './devnet.ts'
import { onOneCoreWith } from './one-core.ts'
import type { Row } from './row.ts'
import { recordRequest } from './secrets.ts'
import { median } from './statistics.ts'
import { type Cost, startMeter } from './units.ts'

const RUNS = 5
const CALLERS = 8
const BATCH = 3 * CALLERS
/** Requests until V8 has compiled the code of a grant. */
export const WARM_UP = 1000
const SCALAR_BYTES = 384

/** Answers of one kind: what they may cost, what most of that is, and how to ask for one. */
type Kind = {
  name: string
  /** Of a second row, with the requests per second of the operator's CPU time. */
  rateName?: string
  budget?: Budget
  why?: string
  path: string
  count: number
  body: () => string
}

export async function answerRows(devnet: Devnet): Promise<Row[]> {
  const [operator] = devnet.operators
  if (operator === undefined) throw new RangeError('a devnet has operators')
  const rows: Row[] = [
    {
      name: 'operator memory, at rest',
      value: memoryOf(operator),
      unit: 'MiB',
      budget: BUDGETS.operatorMib,
    },
  ]
  const request = parseSecretsRequest(await recordRequest(devnet))
  for (const { path, count, body, rateName, ...row } of kindsOf(devnet, request)) {
    const send = (length: number): Promise<Cost> =>
      measureRequests(operator, path, Array.from({ length }, body))
    await send(WARM_UP)
    const costs: Cost[] = []
    while (costs.length < RUNS) costs.push(await send(count))

    const units = costs.map((cost) => cost.units)
    const [least, most] = [Math.min(...units), Math.max(...units)].map((cost) => cost.toFixed(2))
    const note = `median of ${RUNS} runs of ${count}, ${least} to ${most}`
    rows.push({ ...row, value: median(units), unit: 'units', note })
    if (rateName !== undefined)
      rows.push({
        name: rateName,
        value: 1 / median(costs.map((cost) => cost.seconds)),
        unit: 'a second',
      })
  }
  const value = memoryOf(operator)
  return [
    ...rows,
    { name: 'operator memory, after load', value, unit: 'MiB', budget: BUDGETS.operatorMib },
  ]
}

function kindsOf(devnet: Devnet, recorded: SecretsRequest): Kind[] {
  const { appId } = devnet.app
  const sign = (AppID: string) => JSON.stringify({ AppID, AttestationTime: 0 })
  const owner = Buffer.from(devKey(1).slice(2), 'hex')
  const pod = podBodies(devnet, recorded)
  const secrets = { path: '/secrets', count: 20 * BATCH }
  const appSign = { path: '/app/sign', count: 20 * BATCH }
  return [
    {
      ...secrets,
      name: '/secrets eigenx-snp, a new pod of a known release',
      rateName: 'grants on one core',
      budget: BUDGETS.grantUnits,
      why: 'About a quarter is V8, which compiles and collects garbage. The report’s signature takes one unit, the other checks of the evidence 0.6 and the audit log 0.4.',
      body: pod,
    },
    {
      ...secrets,
      name: '/secrets ecdsa',
      body: () => encodeSecretsRequest(ownerRequest(recorded, owner, createKey())),
    },
    {
      ...appSign,
      name: '/app/sign, app known',
      body: () => sign(appId),
    },
    {
      ...appSign,
      name: '/app/sign, app new',
      body: () => sign(`0x${randomBytes(20).toString('hex')}`),
    },
  ]
}

/** Each call makes the request of another pod. */
export function podBodies(devnet: Devnet, recorded: SecretsRequest): () => string {
  return () => encodeSecretsRequest(podRequest(devnet, recorded, createKey()))
}

/**
 * An RSA key that nobody can open anything with: a random odd modulus takes no time to make, and an
 * operator cannot tell it from a product of two primes.
 */
export function createKey(): { der: Uint8Array; pem: Uint8Array } {
  const modulus = randomBytes(SCALAR_BYTES)
  modulus[0] = (modulus[0] ?? 0) | 0x80
  modulus[SCALAR_BYTES - 1] = (modulus[SCALAR_BYTES - 1] ?? 0) | 1
  const jwk = { kty: 'RSA', n: modulus.toString('base64url'), e: 'AQAB' }
  const key = createPublicKey({ key: jwk, format: 'jwk' })
  const pem = key.export({ type: 'spki', format: 'pem' })
  return { der: key.export({ type: 'spki', format: 'der' }), pem: utf8ToBytes(pem.toString()) }
}

type Key = ReturnType<typeof createKey>

function podRequest({ app, contracts, vendor }: Devnet, base: SecretsRequest, key: Key) {
  if (base.freshnessBlock === undefined) throw new Error('the helper named no block')
  const reportData = reportDataV2({
    tee: 'snp',
    method: base.attestationMethod,
    rsaSpkiDer: key.der,
    appId: base.appId,
    chainId: contracts.chainId,
    avs: contracts.avs,
    operatorSetId: contracts.operatorSetId,
    freshnessBlock: base.freshnessBlock,
    extraData: base.extraData,
    initdataSha384: app.initdata.sha384,
  })
  const launch = { debug: false, digest: app.initdata.digest }
  const attestation = encodeEvidence(parseAgentEvidence(vendor.attest(launch, reportData)))
  return { ...base, rsaPubkeyTmp: key.pem, attestation }
}

function ownerRequest(base: SecretsRequest, owner: Uint8Array, key: Key): SecretsRequest {
  const { freshnessBlock: _, ...request } = base
  const now = Math.floor(Date.now() / 1000)
  const signed = {
    appId: base.appId,
    challenge: utf8ToBytes(`${now}-${randomBytes(32).toString('hex')}`),
    publicKey: secp256k1.getPublicKey(owner, false),
    extraData: new Uint8Array(),
  }
  const message = ecdsaMessage({ ...signed, version: 'v2', rsaPublicKey: key.pem })
  const signature = secp256k1.sign(keccak_256(message), owner, { prehash: false })
  return {
    ...request,
    ...signed,
    attestationMethod: 'ecdsa',
    attestation: concatBytes(signature, Uint8Array.of(27)),
    rsaPubkeyTmp: key.pem,
    ccInitData: new Uint8Array(),
    reportDataVersion: 1,
  }
}

/** @returns The operator's mean CPU time for one of these requests. */
export async function measureRequests(
  operator: Operator,
  path: string,
  bodies: readonly string[],
): Promise<Cost> {
  const { seconds, units } = await onOneCoreWith(operator.program().pid, async () => {
    const meter = startMeter(() => cpuSecondsOf(operator))
    for (let from = 0; from < bodies.length; from += BATCH)
      await meter.count(() => postAll(`${operator.url}${path}`, bodies.slice(from, from + BATCH)))
    return meter.total()
  })
  return { seconds: seconds / bodies.length, units: units / bodies.length }
}

/** @throws Error when the operator refuses. */
export async function postAll(url: string, bodies: Iterable<string>): Promise<void> {
  const iterator = bodies[Symbol.iterator]()
  const left = { [Symbol.iterator]: () => iterator }
  const caller = async () => {
    for (const body of left) {
      const response = await fetch(url, { method: 'POST', body })
      const text = await response.text()
      if (!response.ok) throw new Error(`refused: ${response.status} ${text.slice(0, 200)}`)
    }
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
}
