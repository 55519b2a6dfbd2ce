/** The size limits of the initdata's transports, and of the guest's policy engine. @module */

import { utf8ToBytes } from '../../sdk/bytes.ts'
import { finding } from '../findings.ts'
import type { Finding } from '../types.ts'
import { namedPlatform } from './guest-config.ts'
import { countPinnedFiles, describeLargeParts } from './large-parts.ts'
import type { Manifest } from './pod.ts'
import { allContainers } from './pod-spec.ts'

/**
 * Bytes of a policy line since Kata 3.30 (`src/agent/policy/src/policy.rs`, POLICY_MAX_COL, which
 * counts the line's end). Each variable and argument has its own line.
 */
export const MAX_POLICY_LINE = 64 * 1024 - 1
/** Before Kata 3.30. */
const MAX_OLD_POLICY_LINE = 1024 - 1
/** Characters of one container's arguments and variables, also of those that are overwritten. */
export const MAX_CONTAINER_TEXT = 1024 * 1024
/** Keys and values of all annotations of an object (apimachinery, TotalAnnotationSizeLimitB). */
export const MAX_ANNOTATIONS = 256 * 1024
/** Bytes of user data. Azure limits its base64 form to 64 KiB, and Compute Engine to 256 KiB. */
export const MAX_USER_DATA = { AWS: 16_384, Azure: 49_152, GCP: 196_608 } as const
/**
 * What the Cloud API Adaptor adds to the annotation: TLS credentials, the pod's network, and about 100
 * bytes because the Adaptor compresses the initdata again, with Go's default level.
 */
export const ADAPTOR_USER_DATA = 3200
/** With a short pod name and few routes, the Adaptor adds this much less. */
const ADAPTOR_MARGIN = 400
/** Characters of eigenx.toml that a helper reads. */
export const MAX_HELPER_CONFIG = 64 * 1024

/** Runtime classes of kata-deploy that start the VM on the node, without user data. */
export const isLocalVm = (pod: Manifest['pod']): boolean =>
  /^kata-(?:qemu|clh|cloud-hypervisor)/.test(String(pod.runtimeClassName))
const PATH = 'pod.yaml#metadata.annotations'

const sizeOf = (text: string): number => utf8ToBytes(text).length

export const longestLine = (policy: string): number =>
  policy.split('\n').reduce((longest, line) => Math.max(longest, sizeOf(line)), 0)

/**
 * Only a newer podVM starts a pod in the short form, so no pod gets that form without need.
 * @param annotation - In the full form.
 * @param logins - As `estimateLogins` of the input.
 */
export function needsShortForm(
  annotation: string,
  files: Readonly<Record<string, string>>,
  logins: number | undefined,
): boolean {
  if (namedPlatform(files)?.cloud !== 'AWS') return false
  const excess = annotation.length + ADAPTOR_USER_DATA - MAX_USER_DATA.AWS
  return logins === undefined ? excess > ADAPTOR_MARGIN : excess + logins > 0
}

/**
 * A finding for each limit that the pod exceeds.
 * @param files - Of the initdata. If eigenx.toml names a cloud's method, only that cloud's limit applies.
 */
export function checkSizes(
  { pod, annotations, isBarePod }: Manifest,
  annotation: { name: string; value: string },
  policy: string,
  files: Readonly<Record<string, string>>,
  isShort: boolean,
): Finding[] {
  const ownCloud = namedPlatform(files)?.cloud
  const findings: Finding[] = isShort ? [finding('SHORT_INITDATA', PATH)] : []
  const all = Object.entries({ ...annotations, [annotation.name]: annotation.value })
  const size = sizeOf(all.flat().join(''))
  if (size > MAX_ANNOTATIONS)
    findings.push(finding('ANNOTATIONS_TOO_LARGE', PATH, size, MAX_ANNOTATIONS))
  else if (size * (isBarePod ? 2 : 1) + sizeOf(JSON.stringify(pod)) > MAX_ANNOTATIONS)
    findings.push(finding('APPLY_TOO_LARGE', PATH, MAX_ANNOTATIONS))
  const userData = annotation.value.length + ADAPTOR_USER_DATA
  const isLocal = isLocalVm(pod)
  for (const [cloud, limit] of Object.entries(MAX_USER_DATA)) {
    if (userData <= limit || cloud !== (ownCloud ?? cloud)) continue
    const { text } = describeLargeParts(allContainers(pod), countPinnedFiles(files))
    const found =
      cloud === 'AWS' && !isShort
        ? finding('USER_DATA_TOO_LARGE:full-form', PATH, userData, limit, ownCloud !== undefined)
        : finding('USER_DATA_TOO_LARGE', PATH, cloud, userData, limit, text)
    const severity =
      ownCloud && userData - ADAPTOR_MARGIN > limit ? 'refuse' : isLocal ? 'info' : found.severity
    findings.push({ ...found, severity })
  }
  if (longestLine(policy) > MAX_OLD_POLICY_LINE)
    findings.push(finding('LINE_TOO_LONG', 'policy.rego', MAX_OLD_POLICY_LINE))
  return findings
}
