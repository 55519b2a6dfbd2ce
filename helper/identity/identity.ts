/**
 * One attempt to obtain the pod's identity, from attestation to the app key:
 *
 * 1. In parallel: generate an ephemeral RSA key, read the chain (operators, certified public
 *    shares, master public key, a recent block), and get the TEE type from the Attestation Agent.
 * 2. Have the hardware sign a REPORT_DATA that binds the RSA key, the app, the operator set, the
 *    block and the initdata.
 * 3. Send that evidence to the operators (`quorum/round.ts`). The round returns an app key that is
 *    verified against the master public key, or fails with each operator's reason.
 * 4. Decrypt the release's environment with the app key.
 *
 * The app key exists only in this process's memory.
 * @module
 */

import { sha256 } from '@noble/hashes/sha2.js'
import { type Evidence, encodeEvidence, protocolError } from '../../certs/agent/evidence.ts'
import type { EvidenceSource } from '../../certs/agent/rest.ts'
import { reportDataV1, reportDataV2 } from '../../certs/binding/report-data.ts'
import {
  carrierOf,
  METHODS,
  PLATFORMS_BY_TEE,
  type Platform,
  PROCESSORS,
  platformOf,
  TEE_NAMES,
} from '../../certs/platforms.ts'
import type { Initdata } from '../../policy/types.ts'
import { toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { hashEnvironment } from '../../sdk/crypto/environment-claim.ts'
import { activeGeneration, DEFAULT_GENERATIONS } from '../../sdk/crypto/generation.ts'
import {
  configInvalid,
  EigenxError,
  isEigenxError,
  type OperatorRefusal,
} from '../../sdk/errors.ts'
import type { HttpExchange } from '../../sdk/http/node-http.ts'
import { encodeSecretsRequest } from '../../sdk/wire/secrets.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'
import { runQuorumRound } from '../quorum/round.ts'
import type { EncodedEnvironment, QuorumCache, QuorumResult, QuorumView } from '../quorum/types.ts'
import { openEnvironment, type ReleaseEnvironment } from './environment.ts'
import type { RequestKey } from './request-key.ts'

export type IdentityDeps = {
  exchange: HttpExchange
  evidence: EvidenceSource
  viewQuorum: () => Promise<QuorumView>
  /** Returns the ephemeral RSA key of this attempt; see `createRequestKey`. */
  createKey: () => Promise<RequestKey>
}

export type IdentityInput = {
  config: EigenxConfig
  initdata: Initdata
  signal?: AbortSignal
  /** The partial keys and queue tickets of earlier attempts. */
  memory?: QuorumCache
}

export type AppIdentity = {
  appId: string
  /** 48 bytes. Secret: never log, never write. */
  appKey: Uint8Array
  /** The key generation of `appKey`. @default 0 */
  generation?: number | undefined
  /** The app key of each generation that the pod holds, the active one first. Secret. */
  keys?: ReadonlyMap<number, Uint8Array> | undefined
  masterPublicKey: Uint8Array
  environment: ReleaseEnvironment
  /**
   * SHA-256 (hex) of the environment as it is on chain. Not secret; it shows when values change.
   */
  environmentSha256: string
  /** The source of the wallet that eigenx.toml requires, if any. */
  requiredMnemonic?: EigenxConfig['mnemonic']
  threshold: number
  operators: number
  /** Undefined where the operators publish no certified outputs. */
  epoch: number | undefined
  keyVersion: number | undefined
  used: readonly Address[]
  refusals: readonly OperatorRefusal[]
  marks: readonly string[]
  receipts: QuorumResult['receipts']
  reportDataVersion: 1 | 2
  initdataSha384: Uint8Array
}

const OPERATOR_TIMEOUT_MS = 15_000
const NO_BYTES = new Uint8Array()
/** A stack (a Go operator set's app whose release is not on chain) has no environment. */
const NO_ENVIRONMENT: EncodedEnvironment = { encryptedEnv: '', publicEnv: '' }

/**
 * @throws EigenxError of the agent, chain or quorum; RELEASE_INVALID and CIPHERTEXT_INVALID when
 *   the release's environment cannot be decrypted or parsed.
 */
export async function obtainAppKey(
  deps: IdentityDeps,
  { config, initdata, signal, memory }: IdentityInput,
): Promise<AppIdentity> {
  const [rsaKey, view, platform] = await Promise.all([
    deps.createKey(),
    deps.viewQuorum(),
    findPlatform(deps.evidence, config.attestation),
  ])

  const attestInput = { config, initdata, key: rsaKey, view, platform, extraData: NO_BYTES }
  const {
    body,
    stackId,
    version: reportDataVersion,
  } = await buildAttestedRequest(deps, attestInput)

  const result = await runQuorumRound(
    { exchange: deps.exchange, unwrap: rsaKey.unwrap },
    {
      ...view,
      appId: config.appId,
      generations: config.keyGenerations,
      stackId,
      recipient: toHex(sha256(rsaKey.publicPem)),
      environment: config.isStack ? NO_ENVIRONMENT : view.environment,
      allowPlainHttp: config.isTest,
      body: utf8ToBytes(body),
      timeoutMs: OPERATOR_TIMEOUT_MS,
      ...(signal === undefined ? {} : { signal }),
      ...(memory === undefined ? {} : { memory }),
    },
  )

  const { generation, keys, environment } = openResult(config, result)
  return {
    appId: config.appId,
    appKey: result.appKey,
    generation,
    keys,
    masterPublicKey: view.masterPublicKey,
    environment,
    environmentSha256: hashEnvironment(result.environment),
    requiredMnemonic: config.mnemonic,
    threshold: result.threshold,
    operators: view.operators.length,
    epoch: result.table?.epoch,
    keyVersion: result.table?.version,
    used: result.used,
    refusals: result.refusals,
    marks: result.marks,
    receipts: result.receipts,
    reportDataVersion,
    initdataSha384: initdata.sha384,
  }
}

/** Assigns each app key to its generation, and decrypts the environment with the active key. */
function openResult(
  config: EigenxConfig,
  result: QuorumResult,
): Pick<AppIdentity, 'generation' | 'keys' | 'environment'> {
  const generations = config.keyGenerations ?? DEFAULT_GENERATIONS
  const generation = activeGeneration(generations)
  // In the order of `generations`, which lists the active one first.
  const appKeys = [result.appKey, ...result.otherKeys]
  const keys = new Map(appKeys.map((appKey, index) => [generations[index] ?? 0, appKey]))

  const environment = openEnvironment({
    appId: config.appId,
    appKey: result.appKey,
    generation,
    ...result.environment,
  })
  return { generation, keys, environment }
}

type Attested = { evidence: Evidence; version: 1 | 2; freshness: QuorumView['freshness'] }
export type AttestInput = {
  config: EigenxConfig
  initdata: Initdata
  key: Pick<RequestKey, 'publicPem' | 'publicSpki'>
  view: Pick<QuorumView, 'attestationTime' | 'freshness'>
  platform: Platform | undefined
  /** Binds the evidence to its purpose; empty for a key request. */
  extraData: Uint8Array
}

/**
 * Collects evidence and encodes the JSON body for operators.
 * @throws EigenxError of the agent
 */
export async function buildAttestedRequest(
  deps: Pick<IdentityDeps, 'evidence'>,
  input: AttestInput,
) {
  const { config, initdata, key, view, extraData } = input
  const { evidence, version, freshness } = await collectEvidence(deps, input)
  // Go operators look a stack's release up in EigenCompute's backend, not on chain.
  const stackId = config.isStack ? config.appId : ''
  const body = encodeSecretsRequest({
    appId: config.appId,
    stackId,
    attestationMethod: METHODS[evidence.tee],
    attestation: encodeEvidence(evidence),
    rsaPubkeyTmp: key.publicPem,
    attestationTime: view.attestationTime,
    challenge: NO_BYTES,
    publicKey: NO_BYTES,
    extraData,
    ccInitData: initdata.received,
    reportDataVersion: version,
    ...(freshness === undefined ? {} : { freshnessBlock: freshness.hash }),
  })
  return { body, stackId, version }
}

/**
 * REPORT_DATA version 2 names the TEE type, so that must be known before evidence is requested.
 * @returns `undefined` if the guest image is too old to report it, or if version 1 is configured
 *   without a method
 */
export async function findPlatform(
  evidence: EvidenceSource,
  { method, reportData }: Pick<EigenxConfig['attestation'], 'method' | 'reportData'>,
): Promise<Platform | undefined> {
  const configured = platformOf(method)
  if (configured !== undefined || reportData === 'v1') return configured
  const name = await evidence.teeName()
  if (name === undefined) return undefined
  // An unsupported TEE continues as `snp`, because parsing its evidence gives the specific error.
  return PLATFORMS_BY_TEE.get(name) ?? 'snp'
}

/**
 * `auto` falls back to REPORT_DATA version 1 only if the guest image cannot attest version 2.
 * Operators decide whether to accept version 1.
 */
async function collectEvidence(
  deps: Pick<IdentityDeps, 'evidence'>,
  input: AttestInput,
): Promise<Attested> {
  const { reportData } = input.config.attestation
  if (reportData === 'v1') return await attestV1(deps, input)
  try {
    return await attestV2(deps, input)
  } catch (v2Error) {
    const isImageTooOld = isEigenxError(v2Error, 'VERSION_UNSUPPORTED')
    // An old agent ignores our `encoding` parameter, and may fail on the length of the base64 text.
    const mayImageBeTooOld = isImageTooOld || isEigenxError(v2Error, 'AGENT_PROTOCOL')
    if (reportData === 'v2' || !mayImageBeTooOld) throw v2Error

    return await attestV1(deps, input).catch((v1Error: unknown) => {
      // If the fallback was only a guess, the first error is the one to report.
      throw isImageTooOld ? v1Error : v2Error
    })
  }
}

async function attestV1(
  deps: Pick<IdentityDeps, 'evidence'>,
  input: AttestInput,
): Promise<Attested> {
  const { config, initdata, key, extraData } = input
  const reportData = reportDataV1({
    rsaPem: key.publicPem,
    extraData,
    initdataReceived: initdata.received,
  })
  const evidence = await deps.evidence.collect(reportData)
  requireConfiguredMethod(config, evidence.tee)
  return { evidence, version: 1, freshness: undefined }
}

async function attestV2(
  deps: Pick<IdentityDeps, 'evidence'>,
  input: AttestInput,
): Promise<Attested> {
  const { config, initdata, key, view, platform, extraData } = input
  const { freshness } = view
  if (config.chain === undefined || freshness === undefined)
    throw configInvalid(
      'attestation.report_data',
      'report data of version 2 needs a chain for its freshness block',
    )
  if (platform === undefined)
    throw new EigenxError(
      'VERSION_UNSUPPORTED',
      'the guest image is too old to report its TEE type',
      { needed: 'api-server-rest that names the TEE', got: 'one that does not' },
      { hint: 'Name attestation.method in eigenx.toml, or use a newer guest image.' },
    )

  const evidence = await deps.evidence.collect(
    reportDataV2({
      tee: PROCESSORS[platform],
      method: METHODS[platform],
      rsaSpkiDer: key.publicSpki,
      appId: config.appId,
      chainId: config.chain.chainId,
      avs: config.operators.avs,
      operatorSetId: config.operators.operatorSetId,
      freshnessBlock: freshness.hash,
      extraData,
      initdataSha384: initdata.sha384,
    }),
    carrierOf(platform),
  )
  requireConfiguredMethod(config, evidence.tee)
  if (evidence.tee !== platform)
    throw protocolError(
      `the evidence is ${TEE_NAMES[evidence.tee]}, but the agent reported another TEE type`,
    )
  return { evidence, version: 2, freshness }
}

/** @throws EigenxError CONFIG_INVALID if the evidence is not of the configured method */
function requireConfiguredMethod({ attestation: { method } }: EigenxConfig, tee: Platform): void {
  if (method === 'auto' || method === METHODS[tee]) return
  throw configInvalid(
    'attestation.method',
    `eigenx.toml: attestation.method is ${method}, but this machine gives ${TEE_NAMES[tee]} evidence`,
    { hint: 'Leave the line out, or deploy on the processor that it names.' },
  )
}
