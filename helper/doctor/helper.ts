/**
 * The findings of `helper doctor` about a running helper, and about still sealed variables.
 * @module
 */
import { tryJson } from '../../sdk/bytes.ts'
import { HELPER_SOCKET } from '../../sdk/client/endpoint.ts'
import { findSealedVariables } from '../../sdk/client/sealed-variables.ts'
import type { HttpExchange } from '../../sdk/http/node-http.ts'
import { describeUsage } from '../logs/volume.ts'
import { type HealthResponse, healthResponse } from '../schemas.ts'
import type { DoctorFinding } from './finding.ts'

/** A remedy for each mark (warning flag) that a grant on hardware evidence can carry. */
const REMEDIES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'self-asserted-initdata':
      'the initdata is asserted only by the guest; boot an image that they list with enforces_initdata',
    'unvouched-image':
      'operators do not vouch for the guest image; use one that passes "eigenx-tee image check", and ask them to list its measurement',
    'unhardened-boot':
      'the host may be able to run code in this guest; boot an image that operators list with hardened_boot',
    'tcb-grace': 'the platform is out of date and will be refused soon; update its firmware',
    'report-data-v1': 'the evidence is not bound to a fresh block; boot a newer guest image',
    'digest-only':
      'the host can choose the pod’s command; pin EIGENX_TEE_INITDATA_SHA384 in the release',
    'previous-release':
      'the pod runs the previous release, which gets no key once its window is over; deploy the current one',
  }),
)

/**
 * An unreachable helper is not a finding: `helper doctor` also works without one.
 * @param variables - The environment variables of this process.
 */
export async function examineHelper(
  exchange: HttpExchange,
  variables: Readonly<Record<string, string | undefined>>,
): Promise<DoctorFinding[]> {
  const response = await exchange({
    method: 'GET',
    url: 'http://localhost/health',
    socketPath: HELPER_SOCKET,
    timeoutMs: 2000,
    maxBytes: 64 * 1024,
    peer: 'helper',
  }).catch(() => undefined)
  const { data } = healthResponse.safeParse(tryJson(response?.body ?? ''))
  return [...findSealedVariables(variables), ...(data === undefined ? [] : describeHealth(data))]
}

export function describeHealth(health: HealthResponse): DoctorFinding[] {
  const { status, code, message, refusals = [], marks = [], hubRefusals } = health
  const findings: DoctorFinding[] = []
  findings.push(
    status === 'ready'
      ? { subject: 'helper', state: 'ok', text: 'it runs, and has the app’s key' }
      : {
          subject: 'helper',
          state: status === 'retrying' ? 'bad' : 'warn',
          text: `it is ${status}: ${code ?? ''} ${message ?? ''}`,
        },
  )
  for (const { operator, code, message } of refusals)
    findings.push({ subject: 'refusal', state: 'warn', text: `${operator}: ${code}: ${message}` })
  for (const mark of marks) {
    const text = `the grant is marked ${mark}: ${REMEDIES.get(mark) ?? 'ask the operators why'}`
    findings.push({ subject: 'grant', state: 'warn', text })
  }
  for (const { path, reason } of hubRefusals)
    findings.push({ subject: 'hub', state: 'warn', text: `it did not get ${path}: ${reason}` })
  if (health.volume !== undefined) findings.push(describeVolume(health.volume))
  return findings
}

function describeVolume(volume: NonNullable<HealthResponse['volume']>): DoctorFinding {
  const subject = 'volume'
  switch (volume.state) {
    case 'open': {
      const { usedBytes, totalBytes, warning } = volume
      const usage = totalBytes ? `: ${describeUsage(usedBytes ?? 0, totalBytes)}` : ''
      const text = `it is mounted${usage}`
      return warning
        ? { subject, state: 'warn', text, hint: warning }
        : { subject, state: 'ok', text }
    }
    case 'waiting':
      return { subject, state: 'warn', text: 'it is not mounted: no disk has been opened yet' }
    case 'closing':
      return { subject, state: 'warn', text: 'it closes when its last container has ended' }
    case 'refused': {
      const { code, message, hint } = volume
      return { subject, state: 'bad', text: `${code}: ${message}`, ...(hint && { hint }) }
    }
  }
}
