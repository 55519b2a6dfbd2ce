/** Keeps the credential in a probe's command out of the findings, which reach terminals and CI logs. Pure. @module */
import type { Finding } from '../../../policy/types.ts'
import { tryJson } from '../../../sdk/bytes.ts'
import { findCredential } from '../../secrets/detector.ts'

const FIRST_COMMAND = /, the first (.*)\.$/s

/** Also omits a shortened command, because the detector needs the whole text. */
export function omitProbeCredential(finding: Finding): Finding {
  if (finding.code !== 'EXEC_ALLOWED') return finding
  const words = tryJson(FIRST_COMMAND.exec(finding.message)?.[1] ?? '')
  const isHarmless = Array.isArray(words) && findCredential('', words.join(' ')) === undefined
  return isHarmless ? finding : { ...finding, message: finding.message.replace(FIRST_COMMAND, '.') }
}
