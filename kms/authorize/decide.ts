/**
 * Authorization of a key request: may this client have this operator's partial key of this app?
 *
 * One ordered pipeline. Whatever it throws is the refusal, and the trail holds every check up to
 * that point. Cheap checks come before expensive ones, the chain is read only for verified
 * evidence, and the key share is used last. All I/O goes through `deps`.
 *
 *   fields -> app id -> method -> evidence -> appraisal -> initdata's hash -> RSA key ->
 *   REPORT_DATA -> binding -> freshness -> app state and release -> initdata pin -> initdata's
 *   text -> policy -> registry -> key version -> sign -> wrap
 *
 * No method parses the RSA key before the evidence is verified, so unauthenticated input never
 * reaches OpenSSL's key parser.
 *
 * A one-time token is reserved once it is verified, and spent with the grant. A refusal that is not
 * the pod's fault releases it, so that a chain outage does not cost a pod its token.
 * @module
 */

import type { Check } from '../../certs/evidence/types.ts'
import { platformOf } from '../../certs/platforms.ts'
import type { TokenProvider } from '../../certs/tokens/claims.ts'
import type { Finding } from '../../policy/types.ts'
import { concatBytes, equalBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import type { AppDecision } from '../../sdk/chain/types.ts'
import { EigenxError, requestInvalid } from '../../sdk/errors.ts'
import { SESSION_LABEL } from '../../sdk/wire/limits.ts'
import { wrapPartial } from '../../sdk/wire/rsa-oaep.ts'
import {
  encodePublicEnv,
  hashResponse,
  type Receipt,
  type SecretsRequest,
  type SecretsResponse,
} from '../../sdk/wire/secrets.ts'
import { KNOWN_METHODS, TPM_HINT, TPM_METHOD, TPM_REFUSAL } from '../config/attestation.ts'
import type { GrantFacts, Step } from '../decision.ts'
import { asEigenxError } from '../errors.ts'
import { enforceAppraisal, enforceRefusedMarks } from './appraisal.ts'
import { ECDSA_METHOD, validateFields } from './fields.ts'
import { enforceGenerations, matchesGenerations, requireNoGenerations } from './generations.ts'
import { authorizeOwner } from './owner.ts'
import { evidenceOf, verifyPod } from './pod.ts'
import {
  enforceBinding,
  enforcePolicy,
  enforceRegistry,
  enforceVerdict,
  evaluatePolicy,
  recordRelease,
  selectRelease,
} from './release.ts'
import { parseRecipientKey } from './rsa.ts'
import {
  enforceTokenBinding,
  isTokenMethod,
  settleRefused,
  tokenPlatform,
  verifyToken,
} from './token.ts'
import { evaluateTokenContainer } from './token-release.ts'
import { type DecisionTrail, type Mark, startTrail } from './trail.ts'
import type { DecisionDeps, ReleaseEnv } from './types.ts'
import { settingsAt } from './validity.ts'
import { completeEvidence } from './vcek.ts'

/**
 * A partial key, encrypted to the request's RSA key, with the release's environment. Both
 * environments are empty if the request has a stack id or the app has no release.
 */
export type Grant = Omit<SecretsResponse, 'extraData' | 'operator'>

/** The checks and facts that a decision is based on, for the audit log. */
export type DecisionBasis = GrantFacts & {
  checks: readonly Check[]
  findings: readonly Finding[]
  marks: readonly Mark[]
}

export type Decision = DecisionBasis &
  ({ verdict: 'granted'; grant: Grant } | { verdict: 'refused'; step: Step; error: EigenxError })

type AppendAuditRecord = (
  basis: DecisionBasis,
  keyVersion: number,
) => Receipt | undefined | Promise<Receipt | undefined>

/**
 * @param nowSeconds - Unix seconds.
 * @param onStep - Called as each step begins. If it throws, the request is refused.
 * @param appendAuditRecord - Records a grant before it is sent, since the response carries the
 *   receipt.
 * @returns The decision. A refusal is returned, never thrown.
 */
export async function authorizeSecrets(
  deps: DecisionDeps,
  request: SecretsRequest,
  nowSeconds: number,
  onStep?: (step: Step) => void,
  appendAuditRecord?: AppendAuditRecord,
): Promise<Decision> {
  const trail = startTrail(onStep)
  try {
    const current = { ...deps, settings: settingsAt(deps.settings, nowSeconds) }
    const grant = await decide(current, request, trail, nowSeconds, appendAuditRecord)
    await trail.token?.commit()
    return { ...basisOf(trail), verdict: 'granted', grant }
  } catch (thrown) {
    const error = asEigenxError(thrown)
    await settleRefused(trail, error)
    return { ...basisOf(trail), verdict: 'refused', step: trail.step, error }
  } finally {
    trail.releaseQuota?.()
  }
}

/**
 * Authenticates a pod as `authorizeSecrets` does, but grants no key. For delegation sessions.
 * @returns The trail, whose `recipient` is the pod's RSA key.
 * @throws EigenxError for every refusal of `authorizeSecrets`
 */
export async function authorizePod(
  deps: DecisionDeps,
  request: SecretsRequest,
  nowSeconds: number,
): Promise<DecisionTrail> {
  const trail = startTrail()
  const current = { ...deps, settings: settingsAt(deps.settings, nowSeconds) }
  try {
    validateFields(current.settings, request, trail)
    requireMethod(current, request.attestationMethod)
    if (platformOf(request.attestationMethod) === undefined)
      throw requestInvalid('attestation_method', 'This route accepts only hardware evidence.')
    await authorizeAttested(current, request, trail, nowSeconds)
    return trail
  } finally {
    trail.releaseQuota?.()
  }
}

function basisOf(trail: DecisionTrail): DecisionBasis {
  const { checks, findings, marks, binding, release, machine, generations, measurement, guest } =
    trail
  return { checks, findings, marks, binding, release, machine, generations, measurement, guest }
}

async function decide(
  deps: DecisionDeps,
  request: SecretsRequest,
  trail: DecisionTrail,
  nowSeconds: number,
  appendAuditRecord: AppendAuditRecord | undefined,
): Promise<Grant> {
  validateFields(deps.settings, request, trail)
  // Version 1 of REPORT_DATA does not bind where the RSA key ends and the extra data begins.
  const purpose = concatBytes(request.rsaPubkeyTmp, request.extraData)
  if (equalBytes(purpose.subarray(-SESSION_LABEL.length), utf8ToBytes(SESSION_LABEL)))
    throw requestInvalid('extra_data', 'Evidence for a session cannot obtain an app key.')
  trail.enter('method')
  requireMethod(deps, request.attestationMethod)

  const env = await authorizeByMethod(deps, request, trail, nowSeconds)

  trail.enter('version')
  const { recipient } = trail
  if (recipient === undefined) throw new RangeError('the method did not parse the RSA key')
  // `sign` treats a future time as now, so a pending key version cannot be requested early.
  const signed = await deps.keys.sign(request.attestationTime, request.appId, trail.generations)
  const { version, epoch, hash: output } = signed
  trail.pass({ name: 'key.version', source: 'certified epoch log' }, { version, epoch, output })
  trail.enter('sign')
  const response = {
    encryptedEnv: env.encryptedEnv,
    publicEnv: encodePublicEnv(env.publicEnv),
    version,
    binding: trail.binding,
    marks: [...trail.marks],
    receipt: await appendAuditRecord?.(basisOf(trail), version),
  }
  const responseHash = hashResponse(request.stackId, response)
  const wrap = (partial: Uint8Array): Uint8Array => {
    const wrapped = wrapPartial(recipient, { partial, responseHash })
    partial.fill(0)
    return wrapped
  }
  const others = signed.others && { otherPartialSigs: signed.others.map(wrap) }
  return { ...response, encryptedPartialSig: wrap(signed.partial), ...others }
}

/** @throws EigenxError METHOD_DISABLED, METHOD_UNKNOWN */
export function requireMethod(deps: Pick<DecisionDeps, 'settings'>, method: string): void {
  if (deps.settings.methods.includes(method)) return
  const known = KNOWN_METHODS.some((name) => name === method)
  throw new EigenxError(
    known ? 'METHOD_DISABLED' : 'METHOD_UNKNOWN',
    // The message is Go's, so the reason goes into the hint.
    `the attestation method is not ${known ? 'enabled' : 'registered'}`,
    { method: method.slice(0, 64) },
    {
      hint:
        method === TPM_METHOD
          ? `${TPM_REFUSAL}. ${TPM_HINT}`
          : `This operator verifies: ${deps.settings.methods.join(', ')}.`,
    },
  )
}

async function authorizeByMethod(
  deps: DecisionDeps,
  request: SecretsRequest,
  trail: DecisionTrail,
  nowSeconds: number,
): Promise<ReleaseEnv> {
  const { attestationMethod: method } = request
  if (method === ECDSA_METHOD) {
    const env = await authorizeOwner(deps, request, trail, nowSeconds)
    requireNoGenerations(trail, env, method)
    return env
  }
  if (isTokenMethod(method)) return authorizeToken(deps, request, method, trail, nowSeconds)
  return authorizeAttested(deps, request, trail, nowSeconds)
}

/** A Confidential Space guest, attested by a token. */
async function authorizeToken(
  deps: DecisionDeps,
  request: SecretsRequest,
  method: TokenProvider,
  trail: DecisionTrail,
  nowSeconds: number,
): Promise<ReleaseEnv> {
  const claims = await verifyToken(deps, request, method, trail, nowSeconds)
  const { container } = claims
  trail.releaseQuota = await deps.quota?.([`app ${request.appId}`])
  parseRecipientKey(request, trail)

  trail.enter('chain')
  const { allowDigestOnly } = deps.settings
  const decision = await selectRelease(
    await deps.chain.decideApp(appAddress(request.appId)),
    trail,
    (requirements) => evaluateTokenContainer(container, requirements, allowDigestOnly).allowed,
  )
  const requirements = recordRelease(decision, trail)

  trail.enter('binding')
  enforceTokenBinding(trail, requirements)
  requireNoGenerations(trail, decision.release, method)

  trail.enter('policy')
  enforceAppraisal(trail, requirements, tokenPlatform(claims))
  const verdict = evaluateTokenContainer(container, requirements, allowDigestOnly)
  enforceVerdict(trail, verdict, requirements, {
    rules: 'confidential-space',
    source: 'container claims of the token',
    excess: 'The container was not started as the release says.',
    hint: 'Start the VM with the arguments and variables of the release, or release a ContainerPolicy that lists them.',
  })
  enforceRefusedMarks(trail, requirements)
  return envOf(request, decision)
}

/** A pod with hardware evidence. */
async function authorizeAttested(
  deps: DecisionDeps,
  request: SecretsRequest,
  trail: DecisionTrail,
  nowSeconds: number,
): Promise<ReleaseEnv> {
  const platform = platformOf(request.attestationMethod)
  if (platform === undefined) throw new RangeError('an enabled method has no verifier')
  const evidence = await completeEvidence(deps, evidenceOf(platform, request), trail, nowSeconds)
  const pod = verifyPod(deps, platform, request, trail, nowSeconds, evidence)
  trail.releaseQuota = await deps.quota?.([`app ${request.appId}`, `machine ${pod.machine}`])
  trail.machine = pod.machine
  trail.measurement = pod.measurement

  if (request.freshnessBlock !== undefined && request.reportDataVersion === 2) {
    trail.enter('freshness')
    await deps.chain.requireFresh(request.freshnessBlock)
    const rule = { name: 'report-data.fresh', source: 'finalized chain' }
    trail.pass(rule, { block: request.freshnessBlock })
  }

  trail.enter('chain')
  const { selfAssertedNeedsOptIn, allowDigestOnly } = deps.settings
  const { initdata } = pod
  const decision = await selectRelease(
    await deps.chain.decideApp(appAddress(request.appId)),
    trail,
    (requirements, release) =>
      evaluatePolicy(initdata, requirements, allowDigestOnly).allowed &&
      matchesGenerations(initdata.parse(), release),
  )
  const requirements = recordRelease(decision, trail)

  trail.enter('binding')
  enforceBinding(trail, requirements.minBinding, pod.vouchedBy, selfAssertedNeedsOptIn)

  trail.enter('policy')
  enforceAppraisal(trail, requirements, { method: request.attestationMethod, ...pod })
  const verdict = enforcePolicy(trail, initdata, requirements, allowDigestOnly)
  enforceGenerations(trail, decision.release, pod, request)
  trail.enter('registry')
  enforceRegistry(trail, decision, verdict)
  enforceRefusedMarks(trail, requirements)
  return envOf(request, decision)
}

/** Go leaves both environments empty if the request has a stack id. */
function envOf(request: SecretsRequest, { release }: AppDecision): ReleaseEnv {
  if (request.stackId !== '') return { encryptedEnv: '', publicEnv: {} }
  const { encryptedEnv, publicEnv } = release
  return { encryptedEnv, publicEnv }
}
