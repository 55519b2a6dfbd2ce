/**
 * `eigenx-tee helper doctor`: reports the pod's configuration, what its attestation evidence
 * proves, and how an operator would appraise it.
 *
 * It changes nothing. It requests evidence over random report data, which no operator would accept,
 * and reads the chain. Findings contain no secrets, so they can go into a bug report.
 * @module
 */

import type { Evidence } from '../../certs/agent/evidence.ts'
import type { EvidenceSource } from '../../certs/agent/rest.ts'
import { describeSource } from '../../certs/agent/source.ts'
import { type Carrier, METHODS, TEE_NAMES } from '../../certs/platforms.ts'
import { opensEvidenceRoute } from '../../policy/read/evidence-route.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import type { PodConfig } from '../config/initdata-file.ts'
import { trustedSource } from '../identity/anchored.ts'
import type { QuorumView } from '../quorum/types.ts'
import { diagnoseEvidence, type TrustAnchors } from './evidence.ts'
import { type DoctorFinding, type DoctorState, failureOf } from './finding.ts'

export type DoctorDeps = {
  readPod: () => Promise<PodConfig>
  connect: (pod: PodConfig) => { evidence: EvidenceSource; viewQuorum: () => Promise<QuorumView> }
  /** The content of those `REST_SERVER_FILES` that this process can read. */
  readRestServer: () => Promise<string>
  /** @default the embedded roots of AMD and Intel */
  authorities?: TrustAnchors
  rng: (length: number) => Uint8Array
  /** Unix milliseconds. */
  now: () => number
}

const REPORT_DATA_BYTES = 64
const OPEN_ROUTE: DoctorFinding = {
  subject: 'source',
  state: 'warn',
  text: 'containers of this guest can request evidence with a GET to http://127.0.0.1:8006',
  hint: 'An SSRF bug in the app would expose its key: start api-server-rest with --features resource, or have the app refuse loopback.',
}
const VERSION_2 = 'version 2, bound to app, chain, operators and a fresh block'

/** A failed check, or one that could not run, is returned as a finding and not thrown. */
export async function diagnose(deps: DoctorDeps): Promise<readonly DoctorFinding[]> {
  const findings: DoctorFinding[] = []
  const pod = await attempt(findings, 'initdata', deps.readPod)
  if (pod === undefined) return findings
  findings.push(...describePod(pod))
  const { evidence: source, viewQuorum } = deps.connect(pod)
  await inspectAgent(findings, source, deps.rng)
  if (opensEvidenceRoute(await deps.readRestServer())) findings.push(OPEN_ROUTE)
  const [evidence] = await Promise.all([
    collect(findings, source, deps.rng),
    attempt(findings, 'operators', viewQuorum).then((view) => {
      if (view === undefined) return
      const { operators, threshold, masterPublicKey, bootstrapServer } = view
      const source =
        bootstrapServer === undefined ? '' : `; view of bootstrap server ${bootstrapServer}`
      findings.push({
        subject: 'operators',
        state: operators.length >= threshold ? 'ok' : 'bad',
        text: `${operators.length} operators with an address, ${threshold} must respond; master public key ${bytesToHex(masterPublicKey)}${source}`,
      })
    }),
  ])
  if (evidence === undefined) return findings
  findings.push(describeMethod(evidence, pod))
  const seconds = Math.floor(deps.now() / 1000)
  // In a guest this runs in a child process: see `child.ts`.
  findings.push(...(await diagnoseEvidence(evidence, pod.initdata, seconds, deps.authorities)))
  return findings
}

/** Whether no finding prevents the pod from obtaining its key. */
export function isHealthy(findings: readonly DoctorFinding[]): boolean {
  return findings.every(({ state }) => state !== 'bad')
}

function describePod({ path, copies, initdata, config }: PodConfig): DoctorFinding[] {
  return [
    {
      subject: 'initdata',
      state: 'ok',
      text: `${[path, ...copies].join(' and ')}, ${initdata.encoding}, algorithm ${initdata.algorithm}, SHA-384 ${bytesToHex(initdata.sha384)}`,
    },
    {
      subject: 'initdata',
      state: Object.hasOwn(initdata.data, 'policy.rego') ? 'ok' : 'bad',
      ...(Object.hasOwn(initdata.data, 'policy.rego')
        ? { text: `it holds ${Object.keys(initdata.data).join(', ')}` }
        : {
            text: 'it holds no policy.rego, so the guest allows the host everything',
            hint: 'Write one with "eigenx-tee release prepare".',
          }),
    },
    { subject: 'app', state: 'ok', text: config.appId },
    {
      subject: 'source',
      state: 'ok',
      text: `evidence comes from ${describeSource(trustedSource(config))}`,
    },
    ...config.warnings.map((text): DoctorFinding => ({ subject: 'initdata', state: 'warn', text })),
  ]
}

function describeMethod({ tee }: Evidence, { config }: PodConfig): DoctorFinding {
  const { method } = config.attestation
  const matches = method === 'auto' || method === METHODS[tee]
  return {
    subject: 'method',
    state: matches ? 'ok' : 'bad',
    text: `this machine gives ${TEE_NAMES[tee]} evidence; attestation.method is ${method}`,
    hint: matches
      ? `Operators must offer ${METHODS[tee]}.`
      : 'Leave attestation.method out of eigenx.toml, or deploy on the processor that it names.',
  }
}

/**
 * Tries raw report data first. If that fails, the guest may have Azure's vTPM, or an old image that
 * attests only the text of REPORT_DATA version 1.
 */
async function collect(
  findings: DoctorFinding[],
  source: EvidenceSource,
  rng: DoctorDeps['rng'],
): Promise<Evidence | undefined> {
  const report = (state: DoctorState, text: string, hint?: string) =>
    findings.push({ subject: 'agent', state, text, ...(hint === undefined ? {} : { hint }) })
  try {
    const evidence = await source.collect(rng(REPORT_DATA_BYTES))
    report('ok', `attests raw report data (${VERSION_2})`)
    return evidence
  } catch (error) {
    const raw = failureOf('agent', error)
    const isProtocolError = isEigenxError(error, 'AGENT_PROTOCOL')
    const vtpm = isProtocolError
      ? await tryCollect(source, rng(REPORT_DATA_BYTES), 'vtpm')
      : undefined
    if (vtpm !== undefined) {
      report('ok', `attests digests of report data through a vTPM (${VERSION_2})`)
      return vtpm
    }
    // Images that ignore `encoding` attest the base64 text, or fail on its length.
    const mayBeOld = isProtocolError || isEigenxError(error, 'VERSION_UNSUPPORTED')
    const text = new TextEncoder().encode(bytesToHex(rng(REPORT_DATA_BYTES / 2)))
    const old = mayBeOld ? await tryCollect(source, text, 'report') : undefined
    if (old === undefined) findings.push(raw)
    else
      report(
        'warn',
        'attests text only: report data of version 1, which names neither app nor a fresh block',
        'Use a guest image with guest-components of May 2026 or later.',
      )
    return old
  }
}

/** Older agents lack these queries, so a failure is not reported. */
async function inspectAgent(
  findings: DoctorFinding[],
  source: EvidenceSource,
  rng: DoctorDeps['rng'],
): Promise<void> {
  const tee = await source.teeName().catch(() => undefined)
  if (tee !== undefined)
    findings.push({ subject: 'source', state: 'ok', text: `it calls its TEE ${tee}` })
  const devices = await source.listDevices?.(rng(REPORT_DATA_BYTES)).catch(() => undefined)
  if (devices !== undefined && devices.length > 0)
    findings.push({
      subject: 'source',
      state: 'warn',
      text: `it has additional evidence of ${devices.join(', ')}`,
      hint: 'Operators verify only the CPU’s evidence; evidence of devices is not sent.',
    })
}

/** A fallback. Its failure is not reported, since the first failure already is. */
async function tryCollect(
  source: EvidenceSource,
  reportData: Uint8Array,
  carrier: Carrier,
): Promise<Evidence | undefined> {
  return await source.collect(reportData, carrier).catch(() => undefined)
}

async function attempt<T>(
  findings: DoctorFinding[],
  subject: string,
  check: () => Promise<T>,
): Promise<T | undefined> {
  try {
    return await check()
  } catch (error) {
    findings.push(failureOf(subject, error))
    return undefined
  }
}
