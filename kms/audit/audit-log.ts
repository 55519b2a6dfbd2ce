/**
 * An operator's audit log: a hash chain with one compact record of each key decision. The records
 * go to standard output for a log collector. The store holds only the end of the chain and the
 * receipts that app admins may request (docs/how-to/audit-key-requests.md).
 *
 * No response waits for a disk, a signer or a peer. It is sent once its record is written to the
 * output. The store is updated shortly afterwards, and a head is signed every hour.
 * @module
 */
import { sign } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Check } from '../../certs/evidence/types.ts'
import type { Finding } from '../../policy/types.ts'
import { concatBytes, lowerHex, toBase64, toHex, tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Address, Hash32, OperatorInfo } from '../../sdk/chain/types.ts'
import type { ErrorCode } from '../../sdk/errors.ts'
import { canonicalJson } from '../../sdk/json.ts'
import { createKeyPair } from '../../sdk/node/key-pair.ts'
import { hashRecord } from '../../sdk/node/receipt.ts'
import { auditHeadStatement, encodeAuditHead } from '../../sdk/protocol/audit.ts'
import type { Receipt } from '../../sdk/wire/secrets.ts'
import type { GrantFacts } from '../decision.ts'
import type { EpochDeps } from '../epoch/memory/commit.ts'
import { auditHeadsList, olderAuditHeadsList } from '../epoch/receive/audit-heads.ts'
import type { SecretName, Write } from '../store/store.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import { COVERAGE_LIST, coverageMark, recordedSince } from './coverage.ts'
import {
  HEARTBEAT_LIST,
  type Heartbeat,
  heartbeat,
  MAX_SILENCE_MS,
  unfinishedProcesses,
} from './processes.ts'
import { createRefusals } from './refusals.ts'

/** One decision about a key, granted or refused. */
export type AuditedDecision = GrantFacts & {
  requestId: string
  /** The client's address, as `callerKey` returns it. */
  caller: string
  route: 'secrets' | 'app_sign' | 'delegate'
  app: string
  method: string
  verdict: 'granted' | 'refused'
  /** SHA-256 of the RSA key as sent. It identifies one pod start across all operators. */
  recipient?: Hash32
  step?: string | undefined
  code?: ErrorCode | undefined
  reason?: string | undefined
  status: number
  keyVersion?: number | undefined
  marks: readonly string[]
  checks: readonly Check[]
  findings: readonly Finding[]
  /** For a tenant's key: the requested decryptions and their results. */
  delegations?: readonly AuditedDelegation[]
  /** Milliseconds from the request's arrival. */
  durationMs: number
}

/** SHA-256 of what the gateway signed and of its signature. */
export type AuditedDelegation = {
  ephemeral: Hash32
  target: Hash32
  authorization: Hash32
  /** The same authorization was used before. */
  repeated: boolean
  /** Absent if it was served. */
  code?: ErrorCode
}

type AuditLogDeps = {
  log: Log
  /** Names this process if the operator has replicas, each of which has its own log. */
  replica?: string | undefined
  /** Since when this operator has held a share without a break, Unix milliseconds. @default always */
  servingSince?: () => number
} & Pick<EpochDeps, 'domain' | 'store' | 'signer' | 'membership' | 'peers' | 'clock'>

/** A decision as the audit log records it. */
export type CompactDecision = ReturnType<typeof compactDecision>

export type DecisionDetails = Pick<AuditedDecision, 'checks' | 'findings'>

export const detailsOf = ({ checks, findings }: AuditedDecision): DecisionDetails => ({
  checks,
  findings,
})

export type AuditLog = Awaited<ReturnType<typeof openAuditLog>>

const NEW_LOG = { records: 0, hash: toHex(new Uint8Array(32)) }
const SAVE_MS = 100
const RETRY_MS = 5_000
/** Half the interval of `publishHead`, so that each call sends one. */
const HEARTBEAT_MS = 30_000
const SIGN_INTERVAL_MS = 3_600_000
/** A peer that has accepted a head gets it again, in case it has lost its store. */
const RESEND_MS = 600_000
/** Receipts that are queued while the store fails. The log output still has every grant. */
const MAX_PENDING_WRITES = 10_000
/** Some texts are client input, so they are truncated. */
const MAX_TEXT = 256
const MAX_FINDINGS = 32

/** @throws EigenxError STORE_CORRUPT, STORE_UNAVAILABLE */
export async function openAuditLog(deps: AuditLogDeps) {
  const { domain, log, store, signer, clock, replica } = deps
  const END: SecretName = { kind: 'audit-log', epoch: 0, id: replica ?? '' }
  const operator = lowerHex(signer.operator)
  const { privateKey, publicKey } = createKeyPair('ed25519')
  const receiptKey = toHex(publicKey.export({ format: 'der', type: 'spki' }).subarray(-32))
  // Audit records are written at every log level, and without redaction, since they are hashed.
  const audit = log.level === 'silent' ? log : log.child({}, { level: 'info', redact: [] })
  const stored = await store.secret(END)
  let end = stored === undefined ? NEW_LOG : (tryJson(stored) as typeof NEW_LOG)
  let head: { bytes: Uint8Array; records: number; atMs: number } | undefined
  const pending: Write[] = []
  if ((await store.listed(COVERAGE_LIST)).length === 0) pending.push(coverageMark('start', clock()))
  /**
   * The time of the last grant without a stored receipt, until a coverage mark records that gap.
   */
  let gapAt: number | undefined
  const refusals = createRefusals()
  let isSaving = false
  let saved = end

  const others = async (): Promise<Heartbeat[]> =>
    unfinishedProcesses(await store.listed(HEARTBEAT_LIST), receiptKey)
  /** Records that these processes may have lost receipts. */
  const writeOff = (lost: readonly Heartbeat[]): void => {
    if (lost.length > 0) gapAt = clock()
    pending.push(...lost.map((beat) => heartbeat({ ...beat, isLast: true })))
  }
  writeOff((await others()).filter((beat) => beat.replica === (replica ?? '')))
  let isClosing = false
  /** Since when the store has worked. During an outage, every replica is silent. */
  let workingSince: number | undefined

  // One at a time, so that the last heartbeat cannot overtake receipts whose commit then fails.
  let lastSave: Promise<unknown> = Promise.resolve()
  const save = (): Promise<void> => {
    const done = lastSave.then(commit)
    lastSave = done.catch(() => undefined)
    return done
  }

  const failing = new Set<'stored' | 'signed'>()
  let beatAt = Number.NEGATIVE_INFINITY
  const commit = async (): Promise<void> => {
    const at = clock()
    const isBeatDue = isClosing || at >= beatAt + HEARTBEAT_MS
    const beat = heartbeat({ process: receiptKey, replica: replica ?? '', at, isLast: isClosing })
    const writes = pending.splice(0)
    const saving = end
    const value = utf8ToBytes(JSON.stringify(saving))
    const gap = gapAt
    const marks = gap === undefined ? [] : [coverageMark('gap', gap)]
    try {
      await store.commit([
        ...writes,
        ...marks,
        ...(isBeatDue ? [beat] : []),
        { type: 'putSecret', name: END, value },
      ])
      if (isBeatDue) beatAt = at
      workingSince ??= at
      failing.delete('stored')
      saved = saving
      if (gapAt === gap) gapAt = undefined
    } catch (error) {
      pending.unshift(...writes)
      workingSince = undefined
      if (isUnsaved()) failing.add('stored')
      throw error
    }
  }

  const isUnsaved = (): boolean => pending.length > 0 || saved !== end

  const saveAll = async (): Promise<void> => {
    isSaving = true
    let hasFailed = false
    while (isUnsaved()) {
      await pause(hasFailed ? RETRY_MS : SAVE_MS, undefined, { ref: false })
      if (isUnsaved()) hasFailed = await save().then(() => false, logFailure)
    }
    isSaving = false
  }

  const logFailure = (error: unknown): true => {
    log.warn(
      { event: 'audit', ...errorFields(error) },
      'the audit log cannot be stored or signed; its records still go to the log output',
    )
    return true
  }

  const watchReplicas = async (): Promise<void> => {
    await save()
    const isGone = ({ at }: Heartbeat): boolean =>
      Math.max(at, workingSince ?? clock()) + MAX_SILENCE_MS < clock()
    writeOff((await others()).filter(isGone))
    if (pending.length > 0) await save()
  }

  /** Saves before it signs, so that a crash cannot roll the chain back behind a published head. */
  const accepted = new Map<Address, { bytes: Uint8Array; atMs: number }>()
  const send = (peer: OperatorInfo, bytes: Uint8Array): void => {
    const last = accepted.get(peer.address)
    if (last?.bytes === bytes && Math.abs(clock() - last.atMs) < RESEND_MS) return
    deps.peers
      .push(peer, bytes)
      .then(
        (result) => result === 'accepted' && accepted.set(peer.address, { bytes, atMs: clock() }),
      )
      .catch(() => undefined)
  }

  const signEnd = async () => {
    const { records, hash } = end
    await save()
    const atMs = clock()
    const claims = { operator, records, hash, receiptKey, signedAt: Math.floor(atMs / 1000) }
    const signature = await signer
      .sign(auditHeadStatement(domain, claims))
      .catch((error: unknown) => {
        failing.add('signed')
        throw error
      })
    failing.delete('signed')
    const bytes = encodeAuditHead({ ...claims, signature })
    audit.info({ event: 'audit-head', records, hash, head: toBase64(bytes) }, 'audit log signed')
    return { bytes, records, atMs }
  }

  /**
   * @param details - Logged at level debug.
   * @returns The receipt of a grant, once the operator's signing key has certified the receipt key.
   */
  const append = (decision: CompactDecision, details?: DecisionDetails): Receipt | undefined => {
    const time = new Date(clock()).toISOString()
    const { records, hash: previous } = end
    const origin = { operator, receiptKey, ...(replica === undefined ? {} : { replica }) }
    const record = { place: records + 1, previous, ...origin, time, ...decision }
    const text = canonicalJson(record)
    end = { records: record.place, hash: hashRecord(text) }
    const isGrant = decision.verdict === 'granted'
    const more = details !== undefined && log.isLevelEnabled('debug') ? { details } : {}
    audit[isGrant ? 'info' : 'warn'](
      { event: 'audit', record, ...more },
      `partial key ${decision.verdict}`,
    )
    if (!isSaving) void saveAll()
    if (decision.route === 'delegate') return undefined
    if (!isGrant) refusals.add(decision, time)
    else if (head === undefined || pending.length >= MAX_PENDING_WRITES) gapAt = clock()
    if (!isGrant || head === undefined) return undefined
    const proof = concatBytes(sign(null, utf8ToBytes(text), privateKey), head.bytes)
    const bytes = utf8ToBytes(JSON.stringify({ record: text, proof: toBase64(proof) }))
    if (pending.length < MAX_PENDING_WRITES)
      pending.push({ type: 'append', list: grantsList(decision.app), bytes })
    return { record: text, proof }
  }

  /** JSON texts of the newest receipts of an app, oldest first. */
  const grantsOf = async (app: Address): Promise<readonly string[]> => {
    if (pending.length > 0) await save()
    return (await store.listed(grantsList(app))).map((value) => new TextDecoder().decode(value))
  }

  return {
    append,
    write: (decision: AuditedDecision) => append(compactDecision(decision), detailsOf(decision)),
    grantsOf,
    /** As `grantsOf`, with the time since which none is missing, and recent refusals. */
    historyOf: async (app: Address) => {
      const receipts = await grantsOf(app)
      const recorded = recordedSince(await store.listed(COVERAGE_LIST), receipts, clock())
      const isOneSilent = (await others()).some(({ at }) => at + MAX_SILENCE_MS < clock())
      const gap = isOneSilent ? clock() : (gapAt ?? 0)
      const since = Math.max(recorded, gap, deps.servingSince?.() ?? 0)
      return { receipts, completeSince: new Date(since).toISOString(), refusals: refusals.of(app) }
    },
    /** The signed heads of another operator's log, oldest first. */
    headsOf: (operator: string) => store.listed(auditHeadsList(operator)),
    /** One for each hour of the heads that no longer fit into `headsOf`. */
    olderHeadsOf: (operator: string) => store.listed(olderAuditHeadsList(operator)),
    /**
     * Signs a new head once an hour if the log has grown, and sends the latest head to the other
     * operators. Call it every minute, so that it reaches peers that were unreachable, and so that
     * other replicas see this one's heartbeat.
     */
    publishHead: async (): Promise<void> => {
      try {
        const isDue = head === undefined || clock() >= head.atMs + SIGN_INTERVAL_MS
        if (isDue && head?.records !== end.records) head = await signEnd()
        const headBytes = head?.bytes
        const { operators } = await deps.membership.current()
        for (const peer of operators)
          if (headBytes !== undefined && lowerHex(peer.address) !== operator) send(peer, headBytes)
      } catch (error) {
        logFailure(error)
      }
      if (replica !== undefined) await watchReplicas().catch(logFailure)
    },
    /** The step whose last attempt failed. */
    failedStep: () => [...failing][0],
    close: () => {
      isClosing = true
      return save().catch(logFailure)
    },
  }
}

const grantsList = (app: string) => `grants/${app.toLowerCase()}`

/** Keeps the failed checks, and the hash of all checks and findings. */
export function compactDecision({ checks, findings, app, method, ...facts }: AuditedDecision) {
  const refusals = findings.filter(({ severity }) => severity === 'refuse').slice(0, MAX_FINDINGS)
  return {
    ...facts,
    app: clip(app),
    method: clip(method),
    failed: checks.filter(({ result }) => result === 'failed'),
    findings: refusals.map(({ code, path }) => ({ code, path: clip(path) })),
    details: hashRecord(JSON.stringify({ checks, findings })),
  }
}

function clip(text: string): string {
  return text.length <= MAX_TEXT ? text : `${text.slice(0, MAX_TEXT)}…`
}
