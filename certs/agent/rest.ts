/**
 * Evidence from the Attestation Agent through api-server-rest, which Confidential Containers guests
 * run on loopback: `GET /aa/evidence?runtime_data=…[&encoding=base64]`.
 *
 * With `encoding=base64` the server decodes unpadded URL-safe base64. Without it, the agent attests
 * the text of the parameter itself. Guest images from before May 2026 ignore `encoding`, and attest
 * the base64 text or fail on its length. So the caller always compares the report data in the
 * evidence with what it requested, and sends text without `encoding`, which works everywhere.
 * @module
 */

import { equalBytes, parseUtf8, toBase64Url, tryJson } from '../../sdk/bytes.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import type { HttpExchange } from '../../sdk/http/node-http.ts'
import { azureNonce } from '../azure/binding.ts'
import { type Carrier, carrierOf, TEE_NAMES } from '../platforms.ts'
import {
  AGENT_LOG,
  attesterHangs,
  type Evidence,
  parseAgentEvidence,
  protocolError,
  readSignedFields,
} from './evidence.ts'

/** Any source of evidence: this file's REST route, the agent's ttrpc socket, or configfs. */
export type EvidenceSource = {
  /**
   * @param reportData - 64 bytes; the evidence is checked to carry exactly these.
   * @param carrier - What must carry the report data; evidence of another kind is refused. @default
   *   'report'
   * @throws EigenxError VERSION_UNSUPPORTED when this guest image cannot carry raw bytes;
   *   AGENT_UNREACHABLE, NOT_IN_TEE, AGENT_PROTOCOL, TIMEOUT
   */
  collect(reportData: Uint8Array, carrier?: Carrier): Promise<Evidence>
  /**
   * The guest's TEE type, as the Attestation Agent names it: `snp`, `tdx`, `azsnpvtpm`,
   * `aztdxvtpm`, `sample`. No evidence is produced.
   * @returns undefined where the guest image is too old to report it
   * @throws EigenxError AGENT_UNREACHABLE, AGENT_PROTOCOL, TIMEOUT
   */
  teeName(): Promise<string | undefined>
  /**
   * The types of attestable devices other than the CPU, such as `nvidia`.
   * @param reportData - Up to 64 bytes, for evidence that is inspected and discarded.
   * @throws EigenxError as `collect`, also if the agent does not support the request
   */
  listDevices?(reportData: Uint8Array): Promise<readonly string[]>
}

export type AaClientOptions = {
  /** Base URL of api-server-rest, e.g. `http://127.0.0.1:8006`. */
  url: string
  /** In milliseconds. The agent may have to wait for other guests. */
  timeoutMs?: number
}

export const AGENT_TIMEOUT_MS = 30_000
/** SNP evidence has up to 100 kB. TDX evidence brings the firmware's event log, up to 350 kB. */
export const MAX_EVIDENCE_BYTES = 1024 * 1024
const MAX_INFO_BYTES = 16 * 1024
const REPORT_DATA_LENGTH = 64

export function createAaClient(
  deps: { exchange: HttpExchange },
  { url, timeoutMs = AGENT_TIMEOUT_MS }: AaClientOptions,
): EvidenceSource {
  const get = (path: string, maxBytes: number) =>
    deps.exchange({
      method: 'GET',
      url: `${url.replace(/(?<!\/)\/+$/, '')}${path}`,
      timeoutMs,
      maxBytes,
      peer: 'Attestation Agent',
    })
  const readInfo = async (): Promise<{ [name: string]: unknown }> => {
    const { status, body } = await get('/info', MAX_INFO_BYTES)
    return (status === 200 ? parseObject(body) : undefined) ?? {}
  }
  return {
    collect: async (reportData, carrier = 'report') => {
      const runtimeData = runtimeDataFor(reportData, carrier)
      const text = asUrlText(runtimeData)
      const query =
        text === undefined
          ? `runtime_data=${toBase64Url(runtimeData)}&encoding=base64`
          : `runtime_data=${text}`
      const response = await get(`/aa/evidence?${query}`, MAX_EVIDENCE_BYTES).catch((error) => {
        throw isEigenxError(error, 'TIMEOUT') ? attesterHangs(timeoutMs) : error
      })
      if (response.status !== 200) throw explainStatus(response.status)
      const evidence = readResponse(response.body, carrier)
      const { reportData: attested } = readSignedFields(evidence)
      if (!equalBytes(attested, runtimeData)) throw explainMismatch(text === undefined)
      return evidence
    },
    teeName: async () => {
      const { tee } = await readInfo()
      return tee === undefined ? undefined : parseTee(tee)
    },
    listDevices: async () => {
      const { additional_tees: more } = await readInfo()
      return Array.isArray(more) ? more.map(parseTee) : []
    },
  }
}

/**
 * Parses the agent's evidence response, from REST or ttrpc.
 * @throws EigenxError AGENT_PROTOCOL, NOT_IN_TEE
 */
export function readResponse(body: Uint8Array, carrier: Carrier): Evidence {
  const json = parseUtf8(body)
  if (json === undefined) throw protocolError('the evidence is not UTF-8')
  const evidence = parseAgentEvidence(json)
  if (carrierOf(evidence.tee) !== carrier)
    throw protocolError(
      `it returned ${TEE_NAMES[evidence.tee]} evidence where a ${carrier} was requested`,
    )
  return evidence
}

/**
 * Validates a TEE name, so that it is safe to print.
 * @throws EigenxError AGENT_PROTOCOL
 */
export function parseTee(name: unknown): string {
  if (typeof name === 'string' && /^[a-z0-9_-]{1,32}$/.test(name)) return name
  throw protocolError('it has no name for its TEE')
}

/**
 * Parses device evidence: a JSON object by device type, or an empty body. @throws EigenxError
 * AGENT_PROTOCOL
 */
export function parseAdditional(body: Uint8Array): readonly string[] {
  if (body.length === 0) return []
  const evidence = parseObject(body)
  if (evidence === undefined) throw protocolError('its additional evidence is not a JSON object')
  return Object.keys(evidence).map(parseTee)
}

function parseObject(body: Uint8Array): { [name: string]: unknown } | undefined {
  const value = tryJson(body)
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? { ...value }
    : undefined
}

/** @throws RangeError for report data of another length */
export function runtimeDataFor(reportData: Uint8Array, carrier: Carrier): Uint8Array {
  if (reportData.length !== REPORT_DATA_LENGTH)
    throw new RangeError(`report data is ${REPORT_DATA_LENGTH} bytes`)
  return carrier === 'vtpm' ? azureNonce(reportData) : reportData
}

/** The report data as text, if it needs no encoding in a URL and so works with any agent. */
function asUrlText(reportData: Uint8Array): string | undefined {
  const text = parseUtf8(reportData)
  return text !== undefined && /^[0-9A-Za-z_-]+$/.test(text) ? text : undefined
}

function explainStatus(status: number): EigenxError {
  if (status === 403 || status === 404)
    return protocolError(`status ${status}: the evidence route is switched off`, {
      hint: 'Add agent.guest_components_rest_api=attestation to the kernel command line of Kata’s guest, or start api-server-rest with --features attestation.',
    })
  return protocolError(`it could not make evidence (status ${status})`, { hint: AGENT_LOG })
}

function explainMismatch(rawBytes: boolean): EigenxError {
  if (!rawBytes) return protocolError('the evidence does not carry the requested report data')
  return new EigenxError(
    'VERSION_UNSUPPORTED',
    'the guest image is too old to attest raw report data',
    { needed: 'api-server-rest with encoding=base64', got: 'one that ignores it' },
    {
      hint: 'Use a guest image with guest-components of May 2026 or later, or report_data = "v1".',
    },
  )
}
