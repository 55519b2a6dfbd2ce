/** The attestation methods with which a release's pods can get their key. Pure. @module */
import { makeFinding } from '../../../policy/findings.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { Finding } from '../../../policy/types.ts'
import { PLATFORM_ROWS, type PlatformRow, rowOfMethod } from '../../../sdk/wire/platforms.ts'
import { pinItems } from '../../chain/pins.ts'

type PublicEnv = Readonly<Record<string, string>>

/**
 * The platforms on which the helper attests with a method that the release's pin allows. A cloud TPM
 * must be named in both places.
 * @param method - `attestation.method` of eigenx.toml, if it is known.
 */
export function usablePlatforms(method: string | undefined, env: PublicEnv): PlatformRow[] {
  const pinned = pinItems(env[PIN_KEYS.methods])
  return PLATFORM_ROWS.filter((row) => {
    const isDefault = row.cloudTpm === undefined
    const isAttested = method === 'auto' ? isDefault : (method ?? row.method) === row.method
    return isAttested && (pinned.length === 0 ? isDefault : pinned.includes(row.method))
  })
}

type Release = {
  /** `attestation.method` of eigenx.toml. */
  method: string | undefined
  publicEnv: PublicEnv
  /** The helper is a container of the pod. */
  hasSidecar: boolean
  settingsPath: string
}

/** The findings of `release prepare` about the helper's method. */
export function checkMethod({ method, publicEnv, hasSidecar, settingsPath }: Release): Finding[] {
  const tpm = rowOfMethod(method)?.cloudTpm
  const cloud = tpm?.id.toUpperCase()
  const findings: Finding[] = []
  if (tpm !== undefined && hasSidecar) {
    const message = `${method} needs the helper in the guest image: a container that reaches the TPM can have it vouch for any SNP report. Drop --with-helper, and build the image with "image podvm".`
    findings.push(makeFinding('refuse', `${cloud}_HELPER_IN_POD`, '--with-helper', message))
  }
  if (tpm?.namesProject && publicEnv[PIN_KEYS.machines] === undefined) {
    const message = `Any customer of ${tpm.vendor} who can forge the PCRs of a ${tpm.name} could get this app's key. Under [pins], set machines = ["YOUR PROJECT NUMBER"].`
    findings.push(makeFinding('warn', 'PROJECT_NOT_PINNED', settingsPath, message))
  }
  if (method === undefined || usablePlatforms(method, publicEnv).length > 0) return findings
  const pinned = pinItems(publicEnv[PIN_KEYS.methods])
  const wanted = pinned.find(rowOfMethod)
  if (tpm !== undefined) {
    const message = `Operators refuse ${method} unless the release opts in, because it trusts ${tpm.vendor}. Under [pins], set methods = ["${method}"].`
    return [...findings, makeFinding('refuse', `${cloud}_METHOD_NOT_PINNED`, settingsPath, message)]
  }
  const problem = `The release allows only ${pinned.join(', ')}, which the helper does not use with attestation.method = "${method}", so the pod would get no key.`
  const remedy = ` Under [attestation] in eigenx.toml, set method = "${wanted}".`
  // A release for tokens or owner signatures alone needs no helper.
  const [severity, message] = wanted
    ? ['refuse' as const, problem + remedy]
    : ['warn' as const, problem]
  return [makeFinding(severity, 'METHOD_NOT_PINNED', 'eigenx.toml#attestation.method', message)]
}
