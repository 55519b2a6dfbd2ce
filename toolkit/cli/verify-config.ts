/**
 * `verify --config`: would an operator with this operator.toml accept this evidence?
 *
 * It runs the operator's authorization code without the chain. A request gets every check that
 * precedes the release lookup. Bare evidence is verified, and its platform is checked against the
 * policy.
 * @module
 */

import { cloudAnchorsOf } from '../../certs/cloud-tpm/roots.ts'
import type { Check } from '../../certs/evidence/types.ts'
import { recogniseEvidence } from '../../certs/kinds.ts'
import { METHODS, platformOf } from '../../certs/platforms.ts'
import { evidenceOf, verifyAndAppraise, verifyPod } from '../../kms/authorize/pod.ts'
import { type DecisionTrail, startTrail } from '../../kms/authorize/trail.ts'
import type { EvidenceDeps } from '../../kms/authorize/types.ts'
import { settingsAt } from '../../kms/authorize/validity.ts'
import { completeEvidence } from '../../kms/authorize/vcek.ts'
import { readAnchors } from '../../kms/collateral/anchors.ts'
import { startSnpService, startTdxService } from '../../kms/collateral/start.ts'
import { createVcekService } from '../../kms/collateral/vceks.ts'
import { loadKmsConfig } from '../../kms/config/load.ts'
import { decisionSettings } from '../../kms/config/to-policy.ts'
import { asEigenxError } from '../../kms/errors.ts'
import { createLog } from '../../kms/telemetry/log.ts'
import { parseUtf8 } from '../../sdk/bytes.ts'
import { EigenxError, type EigenxErrorJson } from '../../sdk/errors.ts'
import { printable } from '../../sdk/node/printable.ts'
import { layoutColumns } from '../../sdk/node/terminal.ts'
import { parseSecretsRequest } from '../../sdk/wire/secrets.ts'
import { type ExitCode, type Io, readInput, UsageError } from '../io.ts'
import { isEvidence, parseDate } from './verify.ts'
import { decodeEvidence } from './verify-files.ts'

/** A request with the largest evidence and initdata. */
export const KEPT = { field: 'a kept request', maxBytes: 4 * 1024 * 1024 }

type AsOperatorInput = {
  files: readonly string[]
  config: string
  at?: string
  json: boolean
}

/** What `--json` prints of each file. */
export type OperatorVerdict = {
  file: string
  /** `skipped`: a method without hardware evidence, which needs the chain or an issuer. */
  verdict: 'accepted' | 'refused' | 'skipped'
  method: string
  binding?: string
  marks: readonly string[]
  checks: readonly Check[]
  refusal?: EigenxErrorJson
}

export async function verifyAsOperator(io: Io, input: AsOperatorInput): Promise<ExitCode> {
  const nowSeconds = Math.floor(parseDate(input.at, io).getTime() / 1000)
  const deps = await evidenceDeps(input.config, nowSeconds)
  const verdicts: OperatorVerdict[] = []
  for (const file of input.files) {
    const bytes = await readInput(io, file, KEPT)
    if (!isEvidence(bytes)) throw new UsageError(`${file}: neither evidence nor a request`)
    verdicts.push(await evaluateKept(deps, { file, bytes }, nowSeconds))
  }
  if (input.json) io.out(JSON.stringify(verdicts, null, 2))
  else
    for (const line of layoutColumns([
      ['FILE', 'METHOD', 'VERDICT', 'WHY'],
      ...verdicts.map((found) =>
        [found.file, found.method, found.verdict, why(found)].map(printable),
      ),
    ]))
      io.out(line)
  return verdicts.some(({ verdict }) => verdict === 'refused') ? 1 : 0
}

export async function evaluateKept(
  deps: EvidenceDeps,
  { file, bytes: saved }: { file: string; bytes: Uint8Array },
  nowSeconds: number,
): Promise<OperatorVerdict> {
  const bytes = decodeEvidence(saved) ?? saved
  const trail = startTrail()
  const known = { file, method: '' }
  try {
    // A request names its method; evidence does not.
    const isRequest = /"attestation_method"\s*:/.test(parseUtf8(bytes) ?? '')
    const request = isRequest ? parseSecretsRequest(bytes) : undefined
    const kept = recogniseEvidence(bytes)
    known.method = request?.attestationMethod.slice(0, 64) ?? METHODS[kept.tee]
    const tee = platformOf(known.method)
    if (tee === undefined) return { ...known, verdict: 'skipped', ...factsOf(trail) }
    if (!deps.settings.methods.some((method) => method === known.method))
      throw disabled(known.method)
    const sent = request === undefined ? kept : evidenceOf(tee, request)
    const evidence = await completeEvidence(deps, sent, trail, nowSeconds)
    if (request === undefined) verifyAndAppraise(deps, evidence, trail, nowSeconds)
    else verifyPod(deps, tee, request, trail, nowSeconds, evidence).initdata.parse()
    return { ...known, verdict: 'accepted', ...factsOf(trail) }
  } catch (thrown) {
    const refusal = asEigenxError(thrown).toJSON()
    return { ...known, verdict: 'refused', ...factsOf(trail), refusal }
  }
}

function factsOf({ binding, marks, checks }: DecisionTrail) {
  return { ...(binding === undefined ? {} : { binding }), marks, checks }
}

export function why({ refusal, checks, binding, marks }: OperatorVerdict): string {
  if (refusal === undefined)
    return [...(binding === undefined ? [] : [`bound by ${binding}`]), ...marks].join(', ')
  const failed = checks.find(({ result }) => result === 'failed')
  return `${refusal.code}${failed === undefined ? '' : ` (${failed.name})`}: ${refusal.message}`
}

const disabled = (method: string) =>
  new EigenxError('METHOD_DISABLED', 'the attestation method is not enabled', { method })

/** The dependencies of a running operator, with its collateral and CRLs as of `nowSeconds`. */
export async function evidenceDeps(file: string, nowSeconds: number): Promise<EvidenceDeps> {
  const config = await loadKmsConfig(file)
  const anchors = await readAnchors(config.development)
  const log = createLog({ level: 'silent' })
  const input = { config, anchors, log, now: () => 1000 * nowSeconds }
  const [snp, tdx] = await Promise.all([startSnpService(input), startTdxService(input)])
  await Promise.all([snp.stop(), tdx?.stop()])
  const offline = { ...config, attestation: { ...config.attestation, fetchVceks: false } }
  return {
    findVcek: createVcekService({ ...input, config: () => offline, anchors: anchors.snp }).find,
    settings: settingsAt(decisionSettings(config), nowSeconds),
    anchors: anchors.snp,
    ...cloudAnchorsOf(anchors),
    revocation: snp.deps,
    ...(tdx === undefined ? {} : { tdx: tdx.deps }),
  }
}
