/** TDX evidence with its event logs, which today's parsers skip. @module */
import { toBase64, tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import { malformed } from '../evidence/checks.ts'
import { parseEvidenceJson } from '../evidence/evidence-json.ts'
import { readBase64, readEvidenceText } from '../evidence/wire-text.ts'
import { parseAaTdxEvidence as parseAgentJson } from '../intel/agent-json.ts'
import { EVENT_LOG_LIMIT } from '../intel/event-log.ts'
import type { TdxEvidence } from '../intel/verify.ts'
import {
  encodeWireTdxEvidence as encodeWire,
  parseWireTdxEvidence as parseWire,
} from '../intel/wire.ts'
import type { TdxEventLogs } from './event-logs.ts'

export type AaTdxEvidence = TdxEventLogs & { quote: Uint8Array }
export type WireTdxEvidence = TdxEvidence & TdxEventLogs

/** @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export function parseAaTdxEvidence(text: string): AaTdxEvidence {
  return { ...parseAgentJson(text), ...readLogs(text, 'cc_eventlog', 'aa_eventlog') }
}

/** @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export function parseWireTdxEvidence(bytes: Uint8Array): WireTdxEvidence {
  return {
    ...parseWire(bytes),
    ...readLogs(readEvidenceText(bytes, EVENT_LOG_LIMIT), 'event_log', 'agent_log'),
  }
}

export function encodeWireTdxEvidence(evidence: WireTdxEvidence): Uint8Array {
  const { eventLog, agentLog } = evidence
  const logs = { event_log: eventLog && toBase64(eventLog), agent_log: agentLog }
  return utf8ToBytes(JSON.stringify({ ...Object(tryJson(encodeWire(evidence))), ...logs }))
}

function readLogs(json: string, ccel: string, text: string): TdxEventLogs {
  const { [ccel]: eventLog, [text]: agentLog } = parseEvidenceJson(
    json,
    'evidence',
    EVENT_LOG_LIMIT,
  )
  if (agentLog != null && typeof agentLog !== 'string') throw malformed(text, `${text} is not text`)
  return {
    ...(eventLog != null && { eventLog: readBase64(eventLog, ccel) }),
    ...(agentLog != null && { agentLog }),
  }
}
