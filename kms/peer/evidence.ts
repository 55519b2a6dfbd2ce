/**
 * Remote attestation between operators: evidence that a guest with some launch measurement has named
 * an operator's encryption key. Whether the key stays in that guest depends on the image.
 *
 * The wire format is the 32-byte hash of the freshness block, followed by the evidence as a pod
 * would send it. It needs no signature, so any peer can relay it. Each operator renews its own
 * evidence, and fetches that of its peers, long before the freshness block expires.
 * @module
 */
import { encodeEvidence } from '../../certs/agent/evidence.ts'
import type { EvidenceSource } from '../../certs/agent/rest.ts'
import { reportDataV3 } from '../../certs/binding/report-data.ts'
import { recogniseEvidence } from '../../certs/kinds.ts'
import { carrierOf, PLATFORMS_BY_TEE } from '../../certs/platforms.ts'
import { concatBytes, equalBytes, parseHex, toHex } from '../../sdk/bytes.ts'
import { type BlockFinder, checkFreshness } from '../../sdk/chain/freshness.ts'
import type { Address, OperatorInfo } from '../../sdk/chain/types.ts'
import { verifyOperator } from '../authorize/operator.ts'
import type { EvidenceDeps } from '../authorize/types.ts'
import { warnOfTdxMember } from '../config/attested-warnings.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { OperatorEncryptionKey, PeerAttestationPort } from '../epoch/ports.ts'
import { asEigenxError } from '../errors.ts'
import type { StatusReport } from '../telemetry/report.ts'

export type OperatorEvidenceDeps = {
  verifier: () => EvidenceDeps
  attested: KmsConfig['epoch']['attested']
  /** This machine's evidence source; absent if no Attestation Agent is configured. */
  source: EvidenceSource | undefined
  /** The key that this operator announces. */
  ownKey: () => Promise<OperatorEncryptionKey>
  fetch: (peer: OperatorInfo, operator: Address) => Promise<Uint8Array | undefined>
  reader: BlockFinder
  /** Unix milliseconds. */
  now: () => number
  warn: (message: string) => void
}

export type OperatorEvidence = PeerAttestationPort & {
  /**
   * This operator's evidence, or its cached copy of another operator's.
   * @throws EigenxError AGENT_*, NOT_IN_TEE, TIMEOUT, CHAIN_*
   */
  evidenceOf: (operator: Address) => Promise<Uint8Array | undefined>
  report: () => StatusReport['machines']
}

const MAX_AGE_SECONDS = 86_400
const RENEW_MS = 6 * 3_600_000
const RETRY_MS = 60_000
/** Between requests for evidence that this operator does not require. */
const OPTIONAL_MS = 600_000
const HASH_BYTES = 32
/** Per operator: the newest key, and earlier ones that proposals may still name. */
const MAX_CACHED_KEYS = 3

type Appraisal = {
  encryptionKey: Uint8Array
  /** For the status report; absent if the operator sent no evidence. */
  summary?: string
  /** Unix milliseconds before which the evidence is not fetched again. */
  refreshAt: number
  verified?: { bytes: Uint8Array; measurement: string | undefined; until: number }
}

export function createOperatorEvidence(deps: OperatorEvidenceDeps): OperatorEvidence {
  const { attested, source, now } = deps
  const appraisals = new Map<Address, readonly Appraisal[]>()
  const refused = new Set<Address>()
  const warned = new Set<Address>()
  let own: { key: Uint8Array; until: number; bytes: Promise<Uint8Array> } | undefined

  const find = ({ operator, encryptionKey }: OperatorEncryptionKey) =>
    appraisals
      .get(operator)
      ?.find((appraisal) => equalBytes(appraisal.encryptionKey, encryptionKey))

  const warnOnce = (operator: Address, { summary = '' }: Appraisal): void => {
    const warning = warnOfTdxMember({ operator, shows: summary })
    if (warning === undefined || warned.has(operator)) return
    warned.add(operator)
    deps.warn(warning)
  }

  const refresh = async (
    key: OperatorEncryptionKey,
    fetchEvidence: () => Promise<Uint8Array | undefined>,
  ) => {
    const { operator, encryptionKey } = key
    const known = find(key)
    if (known !== undefined && now() < known.refreshAt) return
    const bytes = await fetchEvidence().catch(() => undefined)
    const found: Pick<Appraisal, 'summary' | 'verified'> =
      bytes === undefined
        ? {}
        : await verifyEvidence(deps, key, bytes).catch((error: unknown) => ({
            summary: asEigenxError(error).shortMessage,
          }))
    // Several peers are queried concurrently. A bad or missing response must not replace valid
    // evidence.
    const before = find(key)
    if (found.verified === undefined && now() < (before?.verified?.until ?? 0)) return
    // If evidence is required, retry at once: another peer may have it.
    const delayMs =
      found.verified !== undefined ? RENEW_MS : attested === undefined ? OPTIONAL_MS : 0
    const newest = { ...found, encryptionKey, refreshAt: now() + delayMs }
    const others = (appraisals.get(operator) ?? []).filter((other) => other !== before)
    appraisals.set(operator, [newest, ...others].slice(0, MAX_CACHED_KEYS))
    warnOnce(operator, newest)
  }

  const ownEvidence = async (agent: EvidenceSource) => {
    const key = await deps.ownKey()
    if (own === undefined || now() >= own.until || !equalBytes(own.key, key.encryptionKey)) {
      const pending = {
        key: key.encryptionKey,
        until: now() + RETRY_MS,
        bytes: collectEvidence(deps, agent, key),
      }
      own = pending
      await pending.bytes
      pending.until = now() + RENEW_MS
      await refresh(key, () => pending.bytes)
    }
    return own.bytes
  }

  return {
    refresh: (peer, key) => refresh(key, () => deps.fetch(peer, key.operator)),
    accepts: (key, since) => {
      if (attested === undefined || since < attested.since) return true
      const { measurement, until = 0 } = find(key)?.verified ?? {}
      const isAttested = now() < until && attested.measurements.some((one) => one === measurement)
      if (isAttested) refused.delete(key.operator)
      else refused.add(key.operator)
      return isAttested
    },
    evidenceOf: async (operator) => {
      if (operator !== (await deps.ownKey()).operator)
        return appraisals.get(operator)?.find(({ verified }) => verified !== undefined)?.verified
          ?.bytes
      return source === undefined ? undefined : ownEvidence(source)
    },
    report: () =>
      [...appraisals].flatMap(([operator, [newest]]) => {
        const isRefused = refused.has(operator)
        const summary = newest?.summary ?? (isRefused ? 'no evidence' : undefined)
        return summary === undefined ? [] : [{ operator, shows: summary, isRefused }]
      }),
  }
}

async function collectEvidence(
  { verifier, reader }: OperatorEvidenceDeps,
  agent: EvidenceSource,
  key: OperatorEncryptionKey,
): Promise<Uint8Array> {
  const { hash } = await reader.pinnedBlock()
  const platform = PLATFORMS_BY_TEE.get((await agent.teeName()) ?? '') ?? 'snp'
  const { domain } = verifier().settings
  const reportData = reportDataV3(domain, { ...key, freshnessBlock: hash })
  const evidence = await agent.collect(reportData, carrierOf(platform))
  return concatBytes(parseHex(hash, HASH_BYTES) ?? new Uint8Array(), encodeEvidence(evidence))
}

/** @throws EigenxError as `verifyOperator`; EVIDENCE_STALE, CHAIN_* */
async function verifyEvidence(
  { verifier, reader, now }: OperatorEvidenceDeps,
  key: OperatorEncryptionKey,
  bytes: Uint8Array,
): Promise<Pick<Appraisal, 'summary' | 'verified'>> {
  const freshnessBlock = toHex(bytes.subarray(0, HASH_BYTES))
  const evidence = recogniseEvidence(bytes.subarray(HASH_BYTES))
  const claimed = { ...key, freshnessBlock }
  const { platform, measurement } = await verifyOperator(
    verifier(),
    claimed,
    evidence,
    now() / 1000,
  )
  const { timestamp } = await checkFreshness(reader, freshnessBlock, MAX_AGE_SECONDS)
  return {
    summary: measurement === undefined ? platform : `${platform}, launched as ${measurement}`,
    verified: { bytes, measurement, until: 1000 * (timestamp + MAX_AGE_SECONDS) },
  }
}
