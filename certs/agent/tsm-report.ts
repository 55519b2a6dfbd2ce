/**
 * Evidence from the guest's own kernel, where no Attestation Agent has an attester. It needs
 * Linux 6.7 or later.
 *
 * Every request has a folder of its own. `generation` shows whether another process wrote to that
 * folder meanwhile: then the helper makes a new request. The kernel returns a report of SEV-SNP
 * with the host's certificate table in `auxblob`. A quote of TDX holds its own certificates.
 * Source: Linux, Documentation/ABI/testing/configfs-tsm-report.
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { equalBytes, parseUtf8, utf8ToBytes } from '../../sdk/bytes.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { within } from '../../sdk/within.ts'
import { parseSnpCertTable } from '../amd/cert-table.ts'
import { parseOwnSnpReport } from '../amd/report.ts'
import { type Evidence, notInTee, protocolError, readSignedFields } from './evidence.ts'
import type { EvidenceSource } from './rest.ts'
import type { TsmEntry, TsmReports } from './tsm-folder.ts'

export type TsmOptions = {
  /** In milliseconds. The host decides how long the kernel waits for a quote. @default 30000 */
  timeoutMs?: number
  /** Delay before retrying a busy driver. tdx-guest polls the host once a second. @default 1000 */
  pauseMs?: number
}

const SOURCE = 'configfs-tsm'
const DEFAULT_TIMEOUT_MS = 30_000
const REPORT_DATA_LENGTH = 64
/** TSM_REPORT_OUTBLOB_MAX of most kernels, and more than operators accept. */
const BLOB_LIMIT = 32 * 1024
const TEXT_LIMIT = 64
const ATTEMPTS = 3
/** An earlier quote is pending, the host is throttling, or a signal interrupted the wait. */
const TRANSIENT: ReadonlySet<string | undefined> = new Set(['EBUSY', 'EAGAIN', 'EINTR'])
const QUOTE_SERVICE =
  'On TDX the host must run a Quote Generation Service (QGS), and its VMM must be connected to it.'
const HINTS: Readonly<Record<string, string>> = {
  EBUSY: `The host has not responded to an earlier quote request. ${QUOTE_SERVICE}`,
  EIO: `The host or the firmware failed the request; see the kernel log. ${QUOTE_SERVICE}`,
  ETIMEDOUT: `The host throttles requests or does not respond. ${QUOTE_SERVICE}`,
  ENOTTY: 'sev-guest has disabled its VMPCK after a failed request. Restart the guest.',
  EFBIG: 'The evidence is larger than this kernel supports.',
}

/**
 * @returns A source that throws EigenxError AGENT_UNREACHABLE, NOT_IN_TEE, AGENT_PROTOCOL, TIMEOUT.
 */
export function createTsmSource(
  reports: TsmReports,
  { timeoutMs = DEFAULT_TIMEOUT_MS, pauseMs = 1000 }: TsmOptions = {},
): EvidenceSource {
  const timeout = {
    afterMs: timeoutMs,
    what: SOURCE,
    message: `${SOURCE} did not respond within ${timeoutMs} ms`,
    stage: 'agent',
  } as const
  // The kernel makes one report at a time, and each waiting read holds one of Node's four I/O threads.
  let last: Promise<unknown> = Promise.resolve()
  return {
    collect: async (reportData, carrier = 'report') => {
      if (reportData.length !== REPORT_DATA_LENGTH)
        throw new RangeError(`report data is ${REPORT_DATA_LENGTH} bytes`)
      if (carrier === 'vtpm') throw broken('it reads no vTPM')
      const waiting = new AbortController()
      const evidence = last.then(() => collect(reports, reportData, pauseMs, waiting.signal))
      last = evidence.catch(() => undefined)
      return await within(evidence, timeout).finally(() => waiting.abort())
    },
    teeName: async () => {
      const provider = await within(readProvider(reports), timeout).catch((error: unknown) => {
        throw explain(error)
      })
      if (provider === 'sev_guest') return 'snp'
      if (provider === 'tdx_guest') return 'tdx'
      throw unknownProvider()
    },
  }
}

async function readProvider(reports: TsmReports): Promise<string> {
  const entry = await reports.create()
  try {
    return await readText(entry, 'provider')
  } finally {
    await entry.remove().catch(() => undefined)
  }
}

async function collect(
  reports: TsmReports,
  reportData: Uint8Array,
  pauseMs: number,
  signal: AbortSignal,
): Promise<Evidence> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    signal.throwIfAborted()
    const blobs = await requestReport(reports, reportData).catch((error: unknown) => {
      if (attempt === ATTEMPTS || !TRANSIENT.has(codeOf(error))) throw explain(error)
      return sleep(pauseMs, undefined)
    })
    if (blobs !== undefined) return readEvidence(blobs, reportData)
  }
  throw broken('another process wrote to each of our requests')
}

type Blobs = { provider: string; outblob: Uint8Array; auxblob: Uint8Array }

/** @returns `undefined` if another process wrote to the request. */
async function requestReport(
  reports: TsmReports,
  reportData: Uint8Array,
): Promise<Blobs | undefined> {
  const entry = await reports.create()
  try {
    const before = await readNumber(entry, 'generation')
    const written = await writeRequest(entry, reportData)
    const outblob = await readRequired(entry, 'outblob', BLOB_LIMIT)
    const auxblob = (await entry.read('auxblob', BLOB_LIMIT)) ?? new Uint8Array()
    const provider = await readText(entry, 'provider')
    // Read last: after another process has written, the fields belong to another report.
    const after = await readNumber(entry, 'generation')
    return after === before + written ? { provider, outblob, auxblob } : undefined
  } finally {
    await entry.remove().catch(() => undefined)
  }
}

/** @returns How many times the request was written to. */
async function writeRequest(entry: TsmEntry, reportData: Uint8Array): Promise<bigint> {
  // A guest under an SVSM cannot request reports for a more privileged VMPL than its own.
  const floor = await entry.read('privlevel_floor', TEXT_LIMIT)
  const level = floor === undefined ? 0n : toNumber('privlevel_floor', floor)
  if (level > 0n) await entry.write('privlevel', utf8ToBytes(`${level}`))
  await entry.write('inblob', reportData)
  return level > 0n ? 2n : 1n
}

function readEvidence({ provider, outblob, auxblob }: Blobs, reportData: Uint8Array): Evidence {
  const evidence = parseEvidence(provider, outblob, auxblob)
  if (!equalBytes(readSignedFields(evidence).reportData, reportData))
    throw broken('the report does not carry the requested report data')
  return evidence
}

function parseEvidence(provider: string, outblob: Uint8Array, auxblob: Uint8Array): Evidence {
  try {
    if (provider === 'sev_guest') return parseSnp(outblob, auxblob)
    if (provider !== 'tdx_guest') throw unknownProvider()
    // Older kernels ignore the status of a failed GetQuote.
    if (outblob.length === 0) throw broken('the host returned no quote', { hint: QUOTE_SERVICE })
    const evidence: Evidence = { tee: 'tdx', quote: outblob }
    readSignedFields(evidence)
    return evidence
  } catch (cause) {
    if (!isEigenxError(cause) || isEigenxError(cause, 'AGENT_PROTOCOL')) throw cause
    throw broken(`the evidence is malformed: ${cause.shortMessage}`, { cause })
  }
}

function parseSnp(report: Uint8Array, auxblob: Uint8Array): Evidence {
  const { signingKey } = parseOwnSnpReport(report)
  const { vcek, vlek } = parseSnpCertTable(auxblob)
  const leaf = signingKey === 'VLEK' ? vlek : vcek
  // Most hosts pass no certificates. Operators can look up a VCEK, but not a VLEK.
  if (leaf === undefined && signingKey === 'VCEK') return { tee: 'snp', report, certificates: [] }
  if (leaf === undefined)
    throw broken(`the host gives no certificate of the ${signingKey} that signed the report`, {
      hint: 'The owner of the machine has to put it into the certificate table of its SNP guests.',
    })
  return { tee: 'snp', report, certificates: [leaf] }
}

async function readRequired(entry: TsmEntry, field: string, maxBytes: number): Promise<Uint8Array> {
  const value = await entry.read(field, maxBytes)
  if (value === undefined) throw broken(`it has no ${field}`)
  return value
}

async function readText(entry: TsmEntry, field: string): Promise<string> {
  return (parseUtf8(await readRequired(entry, field, TEXT_LIMIT)) ?? '').replace(/\n$/, '')
}

async function readNumber(entry: TsmEntry, field: string): Promise<bigint> {
  return toNumber(field, await readRequired(entry, field, TEXT_LIMIT))
}

function toNumber(field: string, value: Uint8Array): bigint {
  const text = (parseUtf8(value) ?? '').replace(/\n$/, '')
  if (!/^\d{1,20}$/.test(text)) throw broken(`its ${field} is not a number`)
  return BigInt(text)
}

/** Translates the kernel's file system errors. */
function explain(error: unknown): unknown {
  if (isEigenxError(error, 'INPUT_TOO_LARGE')) return broken(error.shortMessage, { cause: error })
  const code = codeOf(error)
  if (isEigenxError(error) || code === undefined) return error
  if (code === 'ENXIO') return notInTee('the kernel has nothing that makes reports')
  if (code === 'ENOENT' || code === 'ENOTDIR')
    return unreachable(
      'is not there',
      'It takes Linux 6.7 with sev-guest or tdx-guest loaded, and configfs mounted at /sys/kernel/config.',
      error,
    )
  if (code === 'EACCES' || code === 'EPERM' || code === 'EROFS')
    return unreachable('may not be used by this process', 'This program has to run as root.', error)
  const hint = HINTS[code]
  return broken(`the kernel refuses with ${code}`, { cause: error, ...(hint && { hint }) })
}

function codeOf(error: unknown): string | undefined {
  const code = errorCode(error)
  return typeof code === 'string' && /^E[A-Z0-9]+$/.test(code) ? code : undefined
}

function unreachable(problem: string, hint: string, cause: unknown): EigenxError {
  return new EigenxError(
    'AGENT_UNREACHABLE',
    `${SOURCE} ${problem}`,
    { endpoint: SOURCE },
    { hint, cause },
  )
}

const unknownProvider = (): EigenxError => broken('its provider is neither sev_guest nor tdx_guest')

const broken = (reason: string, more: { hint?: string; cause?: unknown } = {}) =>
  protocolError(reason, { ...more, source: SOURCE })
