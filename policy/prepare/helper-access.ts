/** The setting `helper_access`: its line in the guard's table, and the pods that cannot have it. @module */
import { finding, quote } from '../findings.ts'
import { REST_PORT, SOCKET_MOUNT } from '../helper-access.ts'
import { brokerPort } from '../judge/guest-settings.ts'
import { readHelperConfig } from '../judge/helper-config.ts'
import { isWithin, USUAL_LINKS } from '../mount-path.ts'
import type { Finding } from '../types.ts'
import type { PrepareInput } from './input.ts'
import { linksOf } from './mount-checks.ts'
import { isPeerPod } from './persistent-volume.ts'
import { allContainers, type Pod } from './pod-spec.ts'
import { type Refuse, WHOLE_FILE } from './refusals.ts'
import { asRecord } from './resources.ts'
import type { RewrittenPod } from './rewrite-pod.ts'
import type { PolicyMount, VolumePlan } from './volumes.ts'

/** @returns The line for the guard's table; empty without the setting. */
export function planHelperAccess(
  { unmarkedPod: pod, configOf }: RewrittenPod,
  { mounts }: VolumePlan,
  { helperAccess, declaredPortsOnly, files }: PrepareInput,
  refuse: Refuse,
): string {
  if (helperAccess === undefined) return ''
  if (declaredPortsOnly !== true) refuse('access-unfiltered', WHOLE_FILE)
  if (attestsByRest(files)) refuse('access-closes-agent', WHOLE_FILE)
  const listed = [...new Set(helperAccess)].sort()
  const containers = allContainers(pod)
  for (const name of listed) {
    const container = containers.find((one) => one.name === name)
    if (container === undefined) {
      const names = containers.map((one) => one.name).join(', ')
      refuse('access-unknown', 'spec.containers', quote(name), names)
      continue
    }
    for (const links of [linksOf(configOf(container)), USUAL_LINKS])
      for (const mount of mounts.get(name) ?? []) {
        const isCovered = isWithin([SOCKET_MOUNT], links)(mount.destination)
        const isAbove = isWithin([mount.destination], links)(SOCKET_MOUNT)
        if (isCovered || (isAbove && !isOwnScratch(mount, name, mounts)))
          refuse('access-mount', `${name}.volumeMounts`, quote(mount.destination))
      }
  }
  return `helper_access = ${JSON.stringify(listed)}\n`
}

function attestsByRest(files: PrepareInput['files']): boolean {
  const url = String(asRecord(readHelperConfig(files).attestation).aa_url)
  return URL.canParse(url) && new URL(url).port === String(REST_PORT)
}

/**
 * kata-agent must be able to create the mount point. Anyone else who can write to the volume could
 * replace that mount point, and so give the container a socket with keys of their own choice.
 */
function isOwnScratch(mount: PolicyMount, owner: string, mounts: VolumePlan['mounts']): boolean {
  if (mount.kind !== 'scratch' || mount.read_only) return false
  const others = [...mounts].flatMap(([name, own]) => (name === owner ? [] : own))
  return !others.some((other) => 'volume' in other && other.volume === mount.volume)
}

/** The KBS cannot tell the CDH from a container, and serves every entry whose name is a path. */
export function reportBrokerSecrets(
  pod: Pod,
  files: PrepareInput['files'],
  { helperAccess, resources = [] }: PrepareInput,
): Finding[] {
  const port = brokerPort(files)
  const served = resources
    .filter((entry) => entry.includes('/') && !entry.startsWith('eigenx/keys/release'))
    .map((entry) => entry.replace(/^eigenx\/env\//, ''))
  if (helperAccess === undefined || port === undefined || served.length === 0) return []
  const kind = isPeerPod(pod) ? 'KBS_SECRETS:peer-pod' : 'KBS_SECRETS'
  return [finding(kind, 'secrets.jwe', port, served.sort().join(', '))]
}
