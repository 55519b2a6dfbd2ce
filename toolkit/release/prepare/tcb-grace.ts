/** Pins that take the operators' grace period away from a TDX host. Pure. @module */
import { makeFinding } from '../../../policy/findings.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { Finding } from '../../../policy/types.ts'
import { rowOfMethod } from '../../../sdk/wire/platforms.ts'
import { pinItems } from '../../chain/pins.ts'

/** The statuses that a host with this status, in lower case, can have during a grace period. */
function listInGrace(status: string): string[] {
  const suffix = status.includes('configuration') ? 'configurationneeded' : ''
  return [`outofdate${suffix}`, `tdrelaunchadvised${suffix}`]
}

/** @param path - Of the release settings. */
export function checkTcbGrace(
  publicEnv: Readonly<Record<string, string>>,
  path: string,
): Finding[] {
  const methods = pinItems(publicEnv[PIN_KEYS.methods])
  if (methods.length > 0 && !methods.some((one) => rowOfMethod(one)?.processor === 'tdx')) return []
  const statuses = pinItems(publicEnv[PIN_KEYS.tdxStatuses])
  const remedies: string[] = []
  if (statuses.flatMap(listInGrace).some((status) => !statuses.includes(status)))
    remedies.push('the pin tdx_statuses')
  if (pinItems(publicEnv[PIN_KEYS.refusedMarks]).includes('tcb-grace'))
    remedies.push('tcb-grace from the pin refuse_marks')
  if (remedies.length === 0) return []
  const message = `This release gives TDX hosts no grace period. Operators on Intel’s early channel can refuse its pods on the day that Intel publishes a fix, up to a year before other pods. For a grace period, remove ${remedies.join(', and ')}.`
  return [makeFinding('warn', 'NO_TCB_GRACE', `${path}#pins`, message)]
}
