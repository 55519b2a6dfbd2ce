/** Event logs beside a TDX quote, and the Attestation Agent's events in them. @module */
import { parseUtf8, utf8ToBytes } from '../../sdk/bytes.ts'
import { createCheckLog, malformed, tooLarge } from '../evidence/checks.ts'
import type { Check } from '../evidence/types.ts'
import { parseCcel, readCcel } from '../intel/ccel.ts'
import {
  checkReplay,
  EVENT_COUNT_LIMIT,
  EVENT_LOG_LIMIT,
  type LogEvent,
  type Rtmrs,
  sha384,
} from '../intel/event-log.ts'

const EV_EVENT_TAG = 6

export type TdxEventLogs = {
  /** The firmware's CCEL. */
  eventLog?: Uint8Array
  /** The text log of Attestation Agents before mid-2025, which extends RTMR3. */
  agentLog?: string
}

export type AgentEvent = { domain: string; operation: string; content: string }

/**
 * @param rtmrs - From verified claims.
 * @throws EVIDENCE_INVALID unless the logs replay to all four RTMRs; EVIDENCE_MALFORMED
 */
export function checkTdxEventLogs(
  { eventLog, agentLog }: TdxEventLogs,
  rtmrs: Rtmrs,
  trace: Check[] = [],
): readonly LogEvent[] {
  const events = [
    ...(eventLog === undefined ? [] : parseCcel(eventLog)),
    ...(agentLog === undefined ? [] : parseAgentLog(agentLog)),
  ]
  if ((eventLog ?? agentLog) !== undefined) checkReplay(events, rtmrs, trace)
  else createCheckLog(trace).skip('tdx.event-log-replay', { log: 'none' })
  return events
}

/** A CCEL without its padding. @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export function trimCcel(bytes: Uint8Array): Uint8Array {
  return bytes.slice(0, readCcel(bytes).end)
}

/** The Attestation Agent's events in RTMR3: "LEAA" || size (u32) || "domain operation content". */
export function agentEvents(events: readonly LogEvent[]): AgentEvent[] {
  return events.flatMap(({ register, type, content = new Uint8Array() }) => {
    const isOfAgent =
      register === 3 &&
      type === EV_EVENT_TAG &&
      content.length >= 8 &&
      parseUtf8(content.subarray(0, 4)) === 'LEAA' &&
      new DataView(content.buffer, content.byteOffset).getUint32(4, true) === content.length - 8
    return isOfAgent ? (splitEvent(parseUtf8(content.subarray(8)) ?? '') ?? []) : []
  })
}

function splitEvent(text: string): AgentEvent | undefined {
  const [domain = '', operation = '', ...rest] = text.split(' ')
  return rest.length === 0 ? undefined : { domain, operation, content: rest.join(' ') }
}

/** An INIT line, then one event a line. The hash of each line extends RTMR3. */
export function parseAgentLog(text: string): LogEvent[] {
  if (text.length > EVENT_LOG_LIMIT) throw tooLarge('event_log', EVENT_LOG_LIMIT)
  const lines = text.replace(/\n$/, '').split('\n')
  if (lines.length > EVENT_COUNT_LIMIT) throw tooLarge('event_log', EVENT_COUNT_LIMIT)
  return lines.map((line, index) => {
    const isValid =
      index === 0
        ? /^INIT sha384\/[0-9a-f]{96}$/.test(line)
        : splitEvent(line) && !line.includes('\r')
    if (!isValid)
      throw malformed('event_log', `agent event log: bad ${index === 0 ? 'INIT line' : 'line'}`)
    const content = utf8ToBytes(line)
    return { register: 3, type: EV_EVENT_TAG, digest: sha384(content), content }
  })
}
