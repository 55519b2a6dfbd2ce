/**
 * The type and default of every field of `operator.toml`. docs/reference/operator-toml.md explains
 * each, which a test enforces.
 *
 * Names are in camelCase here: `signingKeyFile` for `signing_key_file`.
 * @module
 */

import * as z from 'zod'
import { SNP_LISTS, snpListName } from '../../certs/amd/crl-names.ts'
import { count, date, flag, listOf } from '../../certs/evidence/appraisal.ts'
import { fmspcText } from '../../certs/intel/policy.ts'
import { isAgentUrl } from '../../sdk/loopback.ts'
import { MAX_OPERATORS } from '../../sdk/protocol/codec.ts'
import { byCloudTpm } from '../../sdk/wire/platforms.ts'
import { attestationSection } from './attestation.ts'
import { backupSection } from './backup.ts'
import {
  address,
  databaseUrl,
  host,
  httpUrl,
  LIVE,
  path,
  plainUrl,
  protectedUrl,
} from './fields.ts'
import { memberListSetting } from './member-list.ts'

/** The rate and burst per client, and the concurrency limit of the whole process. */
const routeLimit = (perSecond: number, burst: number, concurrent: number) =>
  z
    .strictObject({
      perSecond: count(1, 100_000).default(perSecond),
      burst: count(1, 100_000).default(burst),
      concurrent: count(1, 10_000).default(concurrent),
    })
    .prefault({})
    .meta(LIVE)

const operator = z.strictObject({
  address: address,
  signingKeyFile: path.optional(),
  signingCurve: z.enum(['ecdsa', 'bn254']).default('ecdsa'),
  transactionKeyFile: path.optional(),
  web3signerUrl: plainUrl.optional(),
  web3signerPublicKey: z
    .string()
    .regex(/^0x[0-9a-fA-F]{128}$/, 'expected 0x and 128 hex digits')
    .optional(),
  web3signerCaFile: path.optional(),
  web3signerCertFile: path.optional(),
  web3signerKeyFile: path.optional(),
  attestationAgent: z
    .string()
    .refine(
      (text) => text === 'configfs-tsm' || isAgentUrl(text),
      'expected configfs-tsm, unix:// and an absolute path, or a URL on loopback',
    )
    .optional(),
})

const listen = z.strictObject({
  host: host.default('127.0.0.1'),
  port: count(0, 65535).default(8000),
  publicUrl: httpUrl.optional(),
  trustedProxies: z.array(z.string().min(1).max(64)).max(64).default([]).meta(LIVE),
})

const chain = z.strictObject({
  chainId: count(1, Number.MAX_SAFE_INTEGER),
  rpcUrls: z.array(httpUrl).min(1).max(16),
  quorum: count(1, 16).optional(),
  finality: z.enum(['finalized', 'safe', 'latest']).default('finalized'),
  timeoutMs: count(100, 120_000).default(10_000),
  maxLagSeconds: count(0, 86_400).optional().meta(LIVE),
})

const epoch = z.strictObject({
  genesis: flag(false),
  masterPublicKey: z
    .string()
    .regex(/^[0-9a-f]{192}$/, 'expected 192 lower-case hex digits')
    .optional(),
  members: listOf(address, MAX_OPERATORS),
  exactMembers: memberListSetting,
  attested: z
    .strictObject({
      measurements: z
        .array(z.string().regex(/^[0-9a-f]{96}$/, 'expected 96 lower-case hex digits'))
        .min(1)
        .max(64),
      since: date,
    })
    .optional(),
  postSeconds: count(1, 86_400).optional(),
  vetoSeconds: count(0, 86_400).default(300),
  activationDelaySeconds: count(0, 604_800).default(1200),
  pollMs: count(50, 600_000).default(6000),
  slotMs: count(50, 3_600_000).optional(),
  patienceMs: count(50, 3_600_000).default(5000),
  sessionMs: count(1000, 86_400_000).optional(),
  graceSeconds: count(0, 604_800).default(600),
  reshareSeconds: count(0, 31_536_000).optional(),
  keyRotationSeconds: count(0, 31_536_000).default(86_400),
})

/** A delegation tenant, whose data is encrypted to a threshold key of its own. */
const delegation = z.strictObject({
  chainId: count(1, Number.MAX_SAFE_INTEGER),
  contract: address,
  rpcUrls: z.array(httpUrl).min(1).max(16),
  managers: listOf(address, 16),
  genesis: flag(false),
  reshareSeconds: count(0, 31_536_000).default(86_400),
  secretsPerMinute: count(1, 1_000_000).default(3000),
})

const collateral = z.strictObject({
  intelUrl: protectedUrl.default('https://api.trustedservices.intel.com'),
  intelRootCrlUrl: protectedUrl.default(
    'https://certificates.trustedservices.intel.com/IntelSGXRootCA.der',
  ),
  amdUrl: protectedUrl.default('https://kdsintf.amd.com'),
  intelChannel: z.enum(['standard', 'early']).default('standard'),
  fmspcs: listOf(fmspcText, 32),
  lists: z
    .array(z.enum(SNP_LISTS.map(snpListName)))
    .min(1)
    .max(SNP_LISTS.length)
    .optional(),
  refreshHours: count(0, 720).default(0),
  timeoutMs: count(100, 120_000).default(20_000),
  warnDays: count(1, 90).default(7),
})

const limits = z.strictObject({
  secrets: routeLimit(10, 1000, 10),
  appSign: routeLimit(50, 100, 20),
  delegate: routeLimit(50, 200, 16),
  read: routeLimit(50, 200, 64),
  peer: routeLimit(50, 200, 16),
  callers: count(16, 1_000_000).default(20_000).meta(LIVE),
  connections: count(8, 100_000).default(1024),
  headerBytes: count(1024, 1_048_576).default(16_384),
  headerTimeoutMs: count(100, 120_000).default(10_000),
  bodyTimeoutMs: count(100, 600_000).default(30_000),
  requestTimeoutMs: count(100, 600_000).default(60_000),
  peerTimeoutMs: count(100, 120_000).default(10_000),
  shutdownMs: count(0, 120_000).default(10_000),
  threads: count(0, 256).optional().meta(LIVE),
})

export const ConfigSchema = z.strictObject({
  operator,
  listen: listen.prefault({}),
  chain,
  contracts: z.strictObject({
    allocationManager: address,
    keyRegistrar: address,
    appController: address,
    epochLog: address,
    avs: address,
    operatorSetId: count(0, 0xffffffff),
  }),
  store: z.strictObject({
    path: path.optional(),
    url: databaseUrl.optional(),
    passwordFile: path.optional(),
    keyFile: path,
  }),
  backup: backupSection.optional(),
  epoch: epoch.prefault({}),
  delegation: listOf(delegation, 8),
  attestation: attestationSection,
  collateral: collateral.prefault({}).meta(LIVE),
  policy: z
    .strictObject({
      allowDigestOnly: flag(false),
      serveStoppedApps: flag(false),
      allowedApps: z.array(z.string().min(1).max(256)).max(10_000).optional(),
    })
    .prefault({})
    .meta(LIVE),
  routes: z
    .strictObject({
      appSign: flag(false),
      ecdsaLegacy: flag(false),
    })
    .prefault({})
    .meta(LIVE),
  limits: limits.prefault({}),
  log: z
    .strictObject({
      level: z.enum(['debug', 'info', 'warn', 'error']).default('info'),
    })
    .prefault({})
    .meta(LIVE),
  metrics: z
    .strictObject({
      host: host.default('127.0.0.1'),
      port: count(0, 65535).default(9464),
    })
    .optional(),
  development: z
    .strictObject({
      snpRootsFile: path.optional(),
      tdxRootsFile: path.optional(),
      ...byCloudTpm(({ id }) => [`${id}RootsFile` as const, path.optional()]),
      fewOperators: z.boolean().optional(),
    })
    .prefault({}),
})
