/** One operator's app over plain functions for the chain, with everything else real. */
import type { SnpTrustAnchors } from '../../certs/amd/anchors.ts'
import { createSnpRevocationMemory } from '../../certs/amd/crl.ts'
import type { SnpRevocation, TdxTrust } from '../../certs/verify.ts'
import type { ChainQueries, TokenDeps } from '../../kms/authorize/types.ts'
import { type KmsConfig, parseKmsConfig } from '../../kms/config/operator-toml.ts'
import { publishPolicy } from '../../kms/config/published-policy.ts'
import { decisionSettings } from '../../kms/config/to-policy.ts'
import type { Foreground } from '../../kms/epoch/foreground.ts'
import type { KeyService } from '../../kms/epoch/key-versions.ts'
import type { PeerHandler } from '../../kms/epoch/ports.ts'
import { OPERATOR_API } from '../../kms/http/api.ts'
import { createKmsApp, type KmsApp, type KmsAppDeps } from '../../kms/http/app.ts'
import type { V2Deps } from '../../kms/http/v2.ts'
import { createLog } from '../../kms/telemetry/log.ts'
import type { Metrics } from '../../kms/telemetry/metrics.ts'
import { reportStatus } from '../../kms/telemetry/report.ts'
import type { Address, AppDecision } from '../../sdk/chain/types.ts'
import { SIMULATED_MEASUREMENT } from '../../toolkit/sim/amd.ts'
import type { SnpAuthority } from '../kit/evidence/snp.ts'
import { holdToApi } from '../kit/openapi.ts'
import { authorityOf } from '../kit/snp-authority.ts'
import { openBook } from './audit/kit.ts'
import {
  APP,
  DOMAIN,
  FRESH_BLOCK,
  keyServiceOf,
  keyVersionOf,
  makeRelease,
  makeRsa,
  makeSharing,
  type RsaPair,
  type Sharing,
  TEST_TIME,
} from './kit.ts'

const CREATOR: Address = `0x${'c7'.repeat(20)}`

export type WorldOptions = {
  operatorSet?: Parameters<typeof createKmsApp>[0]['operatorSet']
  /** Sections of operator.toml beside the minimal ones. */
  toml?: string
  chain?: Partial<ChainQueries>
  keys?: KeyService
  anchors?: SnpTrustAnchors
  tdx?: TdxTrust
  revocation?: SnpRevocation
  peers?: PeerHandler
  evidence?: V2Deps['evidence']
  tenants?: KmsAppDeps['tenants']
  releases?: KmsAppDeps['releases']
  domain?: typeof DOMAIN
  tokens?: TokenDeps
  metrics?: Metrics
  foreground?: Pick<Foreground, 'run'>
  /** Unix milliseconds. */
  now?: () => number
  audit?: Parameters<typeof openBook>[0]
}

export type World = {
  app: KmsApp
  config: KmsConfig
  operator: Address
  sharing: Sharing
  authority: SnpAuthority
  rsa: RsaPair
  /** Every log line so far. */
  log: () => string
}

const NOBODY: SnpTrustAnchors = new Map()
let rsa: RsaPair | undefined
let sharing: Sharing | undefined

export function operatorToml(domain = DOMAIN, extra = ''): string {
  return `
[operator]
address = "0x${'01'.repeat(20)}"
signing_key_file = "signing.key"
[chain]
chain_id = ${domain.chainId}
rpc_urls = ["http://127.0.0.1:1"]
[contracts]
allocation_manager = "0x${'02'.repeat(20)}"
key_registrar = "0x${'03'.repeat(20)}"
app_controller = "0x${'04'.repeat(20)}"
epoch_log = "${domain.epochLog}"
avs = "${domain.avs}"
operator_set_id = ${domain.operatorSetId}
[store]
path = "operator.db"
key_file = "store.key"
${extra}
`
}

/**
 * The operator knows the simulated guest image; sections with an `[attestation]` of their own say
 * so themselves.
 */
export const KNOWN_IMAGE = `[[attestation.measurements]]
value = "${SIMULATED_MEASUREMENT}"
enforces_initdata = true
hardened_boot = true`

/** Limits that do not get in the way of a test. */
export const WIDE_LIMITS = `
[limits]
secrets = { per_second = 10000, burst = 10000, concurrent = 100 }
app_sign = { per_second = 10000, burst = 10000, concurrent = 100 }
read = { per_second = 10000, burst = 10000, concurrent = 100 }
peer = { per_second = 10000, burst = 10000, concurrent = 100 }
`

export async function makeWorld(options: WorldOptions = {}): Promise<World> {
  const sections = options.toml ?? WIDE_LIMITS
  const attestation = sections.includes('[attestation]') ? '' : KNOWN_IMAGE
  const config = parseKmsConfig(operatorToml(options.domain, `${sections}\n${attestation}`))
  const authority = options.anchors === undefined ? await authorityOf() : undefined
  sharing ??= makeSharing()
  const operator = config.operator.address
  const keys = options.keys ?? keyServiceOf(keyVersionOf(sharing, operator))
  const lines: string[] = []
  const now = options.now ?? (() => TEST_TIME * 1000)
  const log = createLog({ level: 'debug', destination: { write: (line) => void lines.push(line) } })
  const app = createKmsApp({
    operatorSet: options.operatorSet,
    ...(options.releases && { releases: options.releases }),
    operator,
    config,
    policy: publishPolicy(config),
    audit: await openBook({ operator, log, clock: now, ...options.audit }),
    decision: {
      settings: decisionSettings(config),
      anchors: options.anchors ?? authority?.anchors ?? NOBODY,
      revocation: options.revocation ?? { lists: () => [], memory: createSnpRevocationMemory() },
      chain: { ...honestChain(), ...options.chain },
      keys,
      ...(options.tdx === undefined ? {} : { tdx: options.tdx }),
      ...(options.tokens === undefined ? {} : { tokens: options.tokens }),
    },
    ...(options.metrics === undefined ? {} : { metrics: options.metrics }),
    ...(options.foreground === undefined ? {} : { foreground: options.foreground }),
    log,
    now,
    status: () =>
      reportStatus(
        {
          operator,
          chainId: config.chain.chainId,
          node: { startedAtMs: now() - 5000, accepting: true },
          keys,
          epoch: undefined,
        },
        now(),
      ),
    peers: () => options.peers,
    evidence: options.evidence,
    ...(options.tenants === undefined ? {} : { tenants: options.tenants }),
  })
  holdToApi(OPERATOR_API, app)
  rsa ??= makeRsa()
  return {
    app,
    config,
    operator,
    sharing,
    get authority() {
      if (authority === undefined) throw new Error('this world trusts nobody')
      return authority
    },
    rsa,
    log: () => lines.join(''),
  }
}

/** A chain on which the app of the kit runs its release and one block is fresh. */
export function honestChain(release = makeRelease()): ChainQueries {
  const block = { number: 9n, hash: FRESH_BLOCK, timestamp: 1_700_000_100 }
  const decision: AppDecision = {
    creator: CREATOR,
    status: 'STARTED',
    release,
    block,
    latest: block,
  }
  return {
    decideApp: async (app) => {
      if (app !== APP) throw new Error(`the test asked about ${app}`)
      return decision
    },
    adminsOf: async () => [CREATOR],
    isSignedByContract: async () => false,
    requireFresh: async (hash) => {
      if (hash !== FRESH_BLOCK) throw new Error('the test asked about another block')
    },
  }
}

export function post(
  world: Pick<World, 'app'>,
  path: string,
  body: BodyInit | Record<string, unknown>,
  headers: Record<string, string> = {},
): Promise<Response> {
  const plain = typeof body === 'object' && Object.getPrototypeOf(body) === Object.prototype
  return Promise.resolve(
    world.app.request(path, {
      method: 'POST',
      body: plain ? JSON.stringify(body) : (body as BodyInit),
      headers,
    }),
  )
}

export const PROBLEM = { accept: 'application/problem+json' }
