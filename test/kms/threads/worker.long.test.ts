/** An operator responds alike with and without worker threads, and keeps one audit log. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { UNLIMITED } from '../../../bench/devnet.ts'
import { recordRequest } from '../../../bench/secrets.ts'
import { createAuditVerifier, readLogLine } from '../../../kms/audit/check.ts'
import { lowerHex } from '../../../sdk/bytes.ts'
import {
  encodeSecretsRequest,
  parseSecretsRequest,
  parseSecretsResponse,
  type SecretsRequest,
} from '../../../sdk/wire/secrets.ts'
import { type Devnet, startDevnet } from '../../kit/devnet.ts'

let devnet: Devnet
let request: SecretsRequest

beforeAll(async () => {
  const limits = { threads: 1, secrets: UNLIMITED, read: UNLIMITED }
  devnet = await startDevnet({ operators: 1, tee: 'tdx', config: { limits } })
  request = parseSecretsRequest(await recordRequest(devnet))
}, 120_000)
afterAll(() => devnet.stop())

async function ask(changes: Partial<SecretsRequest> = {}) {
  const answer = await fetch(`${devnet.operators[0]?.url}/secrets`, {
    method: 'POST',
    body: encodeSecretsRequest({ ...request, ...changes }),
  })
  const body = new Uint8Array(await answer.arrayBuffer())
  if (!answer.ok) return [answer.status, new TextDecoder().decode(body)]
  const { version, binding, marks, encryptedEnv, publicEnv, receipt } = parseSecretsResponse(body)
  return { version, binding, marks, encryptedEnv, publicEnv, hasReceipt: receipt !== undefined }
}

/** What a pod may get, and lies about its app, its block, its key, its document and its evidence. */
async function askAll() {
  const { attestation, ccInitData } = request
  const flipped = attestation.slice()
  flipped[attestation.length >> 1] = (flipped[attestation.length >> 1] ?? 0) ^ 1
  return [
    await ask(),
    await ask({ appId: `0x${'12'.repeat(20)}` }),
    await ask({ freshnessBlock: `0x${'34'.repeat(32)}` }),
    await ask({ rsaPubkeyTmp: new Uint8Array(10) }),
    await ask({ ccInitData: ccInitData.subarray(1) }),
    await ask({ attestation: flipped }),
    await ask({ attestationMethod: 'gcp' }),
    await ask({ extraData: Uint8Array.of(1) }),
  ]
}

const askOften = () => Promise.all(Array.from({ length: 16 }, () => ask()))

it('worker threads grant and refuse as the main thread does, into one audit log', async () => {
  const [operator] = devnet.operators
  if (operator === undefined) throw new Error('a devnet has operators')
  const alone = await askAll()
  expect(alone[0]).toMatchObject({ hasReceipt: true })
  expect(alone.slice(1).every(Array.isArray)).toBe(true)
  // On a busy machine an operator may have answered each before the next one arrives.
  const hasBegun = () =>
    operator
      .program()
      .lines()
      .some((line) => line.includes('"event":"thread"'))
  while (!hasBegun()) await askOften()
  expect(await askAll()).toEqual(alone)
  expect(await askOften()).toEqual(Array(16).fill(alone[0]))
  const records = () =>
    operator
      .program()
      .lines()
      .flatMap((line) => readLogLine(line) ?? [])
  await expect
    .poll(() => records().filter(({ verdict }) => verdict === 'granted').length)
    .toBeGreaterThanOrEqual(34)
  const log = createAuditVerifier(lowerHex(operator.address))
  for (const record of records()) log.add(record)
  expect(log.end(new Map())).toMatchObject({ problems: [] })
})
