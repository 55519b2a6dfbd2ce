/**
 * A made-up operator set with a real shared key, servers that answer or lie, and a pod's initdata.
 */
import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http'
import type { AppIdentity } from '../../helper/identity/identity.ts'
import type { KeyTable } from '../../helper/quorum/types.ts'
import { HELPER_API } from '../../helper/socket/api.ts'
import { createHelperApp, type HelperAppDeps } from '../../helper/socket/app.ts'
import { encodeInitdata, parseInitdata } from '../../policy/initdata/parse.ts'
import type { Initdata } from '../../policy/types.ts'
import { bytesToHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { type Client, createClient } from '../../sdk/client/client.ts'
import { REQUEST_HEADER } from '../../sdk/client/endpoint.ts'
import {
  operatorX,
  partialSign,
  publicShareOf,
  randomScalar,
  thresholdOf,
} from '../../sdk/crypto/bls.ts'
import { blsGroup } from '../../sdk/crypto/group.ts'
import { sharingOver } from '../../sdk/crypto/shamir.ts'
import { parseRsaPublicKeyPem, wrapPartial } from '../../sdk/wire/rsa-oaep.ts'
import {
  encodeSecretsResponse,
  hashResponse,
  parseSecretsRequest,
  type Receipt,
} from '../../sdk/wire/secrets.ts'
import { encodeAaJson } from '../kit/evidence/agent-json.ts'
import { encodeReport, healthyReport } from '../kit/evidence/snp-report.ts'
import { holdToApi } from '../kit/openapi.ts'
import { inProcess } from './socket/in-process.ts'

const { evaluatePolynomial, randomPolynomial } = sharingOver(blsGroup)

export const APP_ID = '0x00000000000000000000000000000000000a11ce'
export const AVS = '0x00000000000000000000000000000000000000a5'

export type Cluster = {
  masterPublicKey: Uint8Array
  /** x·H1(APP_ID) */
  appKey: Uint8Array
  addresses: readonly Address[]
  threshold: number
  shareOf: (operator: Address) => bigint
  table: (version: number, epoch?: number) => KeyTable
}

/** The same secret with other members or another polynomial is what a reshare leaves. */
export function makeCluster(
  n: number,
  addresses: readonly Address[] = Array.from(
    { length: n },
    (_, i): Address => `0x${(i + 1).toString(16).padStart(40, '0')}`,
  ),
  secret = randomScalar(),
): Cluster {
  const threshold = thresholdOf(n)
  const polynomial = randomPolynomial(secret, threshold - 1)
  const shareOf = (operator: Address) => evaluatePolynomial(polynomial, operatorX(operator))
  return {
    masterPublicKey: publicShareOf(secret),
    appKey: partialSign(secret, APP_ID),
    addresses,
    threshold,
    shareOf,
    table: (version, epoch = 0) => ({
      version,
      epoch,
      threshold,
      publicShares: new Map(addresses.map((address) => [address, publicShareOf(shareOf(address))])),
    }),
  }
}

export type Listening = { url: string; requests: () => number; stop: () => Promise<void> }

export async function listen(handler: RequestListener): Promise<Listening> {
  let requests = 0
  const server: Server = createServer((request, response) => {
    requests++
    handler(request, response)
  })
  // Like an operator, it keeps idle connections for longer than Node's five seconds.
  server.keepAliveTimeout = 0
  const port = await new Promise<number>((resolve) => {
    server.listen(0, '127.0.0.1', () => {
      const address = server.address()
      resolve(typeof address === 'object' && address !== null ? address.port : 0)
    })
  })
  return {
    url: `http://127.0.0.1:${port}`,
    requests: () => requests,
    stop: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        server.closeAllConnections()
      }),
  }
}

async function readBytes(request: IncomingMessage): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  for await (const chunk of request) chunks.push(chunk)
  return Uint8Array.from(Buffer.concat(chunks))
}

export type OperatorAnswer = {
  version?: number
  operator?: Address
  encryptedEnv?: string
  publicEnv?: string
  marks?: string[]
  receipt?: Receipt
  /** Instead of the honest partial key. */
  partial?: Uint8Array
  /** Go operators encrypt the partial key alone, without a hash of their answer. */
  isGo?: boolean
}

/** An operator that checks nothing and answers with its partial key, changed as the test likes. */
export function operatorHandler(
  cluster: Cluster,
  address: Address,
  answer: OperatorAnswer = {},
  seen: (body: Uint8Array) => void = () => {},
): RequestListener {
  return (request, response) => {
    void readBytes(request).then((body) => {
      seen(body)
      const { rsaPubkeyTmp, appId, stackId } = parseSecretsRequest(body)
      const { partial = partialSign(cluster.shareOf(address), appId), isGo, ...said } = answer
      const fields = { encryptedEnv: '', publicEnv: '', ...said }
      const wrapped = isGo ? { partial } : { partial, responseHash: hashResponse(stackId, fields) }
      const encryptedPartialSig = wrapPartial(parseRsaPublicKeyPem(rsaPubkeyTmp), wrapped)
      response.setHeader('content-type', 'application/json')
      response.end(encodeSecretsResponse({ ...fields, encryptedPartialSig }))
    })
  }
}

/** Evidence of the right form for these report data; nobody has signed it. */
export function evidenceJson(reportData: Uint8Array): string {
  const report = encodeReport({ ...healthyReport('Milan', 'VCEK'), reportData }, 'Milan')
  return encodeAaJson(report, [{ type: 'VCEK', data: new Uint8Array([0x30, 0]) }])
}

export function initdataToml(eigenxToml: string): string {
  return `version = "0.1.0"\nalgorithm = "sha384"\n\n[data]\n"eigenx.toml" = '''\n${eigenxToml}'''\n`
}

export function makeInitdata(eigenxToml: string, encoded = true): Initdata {
  const toml = utf8ToBytes(initdataToml(eigenxToml))
  return parseInitdata(encoded ? utf8ToBytes(encodeInitdata(toml)) : toml)
}

/** One operator at a fixed place with a pinned key: the whole round without a chain. */
export function singleOperatorToml(input: {
  kmsUrl: string
  aaUrl: string
  cluster: Cluster
}): string {
  return [
    `app_id = "${APP_ID}"`,
    `avs_address = "${AVS}"`,
    `kms_url = "${input.kmsUrl}"`,
    `operator_address = "${input.cluster.addresses[0]}"`,
    `master_public_key = "${bytesToHex(input.cluster.masterPublicKey)}"`,
    '[attestation]',
    'report_data = "v1"',
    `aa_url = "${input.aaUrl}"`,
    '',
  ].join('\n')
}

/** What a helper has after the operators gave it the app's key. */
export function identityOf(
  known: Pick<AppIdentity, 'appKey' | 'masterPublicKey'> & Partial<AppIdentity>,
): AppIdentity {
  return {
    appId: APP_ID,
    environment: new Map(),
    threshold: 2,
    operators: 3,
    epoch: undefined,
    keyVersion: undefined,
    used: ['0x1', '0x2'],
    refusals: [{ operator: '0x3', code: 'TIMEOUT', message: 'did not answer' }],
    marks: [],
    receipts: [],
    reportDataVersion: 1,
    initdataSha384: new Uint8Array(48),
    environmentSha256: 'ee'.repeat(32),
    ...known,
  }
}

/** The helper's own routes, without a socket, and what they log. */
export function makeHelper(identity: AppIdentity, deps: Partial<HelperAppDeps> = {}) {
  const logged: string[] = []
  const app = inProcess(
    createHelperApp({
      identity: {
        get: async () => identity,
        refresh: async () => identity,
        state: () => ({ status: 'ready', attempts: 1, marks: [] }),
        stop: () => {},
      },
      rsa: { make: () => Promise.reject(new Error('no RSA key was asked for')) },
      attest: async ({ appId, generation = 0 }, data) => ({
        data: bytesToHex(data),
        evidence: '{}',
        initdata: { algorithm: 'sha384', digest: '00'.repeat(48) },
        signature: '00'.repeat(96),
        origin: {
          appId,
          masterPublicKey: bytesToHex(identity.masterPublicKey),
          generation,
          threshold: 2,
          operators: 3,
        },
      }),
      requestSession: async (publicPem) => `{"rsa_pubkey_tmp":${publicPem.length}}`,
      doctor: async () => ({ healthy: true, findings: [] }),
      version: '1.2.3',
      carrier: 'socket',
      hubRefusals: [],
      log: (event, fields) => logged.push(`${event} ${JSON.stringify(fields)}`),
      ...deps,
    }),
  )
  holdToApi(HELPER_API, app)
  return { app, logged }
}

/** What an app in that pod has. */
export function clientOf({ app }: Pick<ReturnType<typeof makeHelper>, 'app'>): Client {
  return createClient({
    transport: async ({ path, body }) => {
      const headers = { [REQUEST_HEADER]: 'true' }
      const answer = await app.request(path, { method: 'POST', headers, body })
      return { status: answer.status, body: await answer.text() }
    },
  })
}
