/** Refuses the fields of a pod that the rules cannot pin, or always deny. @module */

import { resolveSteps } from '../mount-path.ts'
import { normalizeSysctl, opensLoopback, POD_SYSCTL } from '../read/sysctls.ts'
import { allContainers, HOOKS, type Pod, type PodContainer, PROBES } from './pod-spec.ts'
import { type Refuse, refuseAtOnce } from './refusals.ts'
import { isStopSignal, STOP_SIGNALS } from './stop-signal.ts'

/**
 * Refuses, by name, the fields that the rules cannot pin or always deny.
 * @param allowExec - Admits exec probes and hooks.
 */
export function checkPod(pod: Pod, refuse: Refuse = refuseAtOnce, allowExec = false): void {
  if (pod.shareProcessNamespace === true) refuse('shared-processes', 'spec.shareProcessNamespace')
  for (const key of ['hostNetwork', 'hostPID', 'hostIPC'] as const)
    if (pod[key] === true) refuse('namespace-of-host', `spec.${key}`)
  if (pod.hostUsers === false) refuse('mapped-users', 'spec.hostUsers')
  if ((pod.resourceClaims ?? []).length > 0) refuse('device', 'spec.resourceClaims')
  if ((pod.ephemeralContainers ?? []).length > 0) refuse('added-later', 'spec.ephemeralContainers')
  for (const [index, { name }] of (pod.securityContext?.sysctls ?? []).entries()) {
    const path = `spec.securityContext.sysctls[${index}].name`
    if (opensLoopback(name)) refuse('sysctl-loopback', path)
    else if (!POD_SYSCTL.test(normalizeSysctl(name))) refuse('sysctl-of-node', path)
  }
  for (const list of ['containers', 'initContainers'] as const)
    for (const [index, item] of (pod[list] ?? []).entries()) {
      const inside: Refuse = (kind, field, ...values) =>
        refuse(kind, `spec.${list}[${index}].${field}`, ...values)
      checkContainer(item, inside)
      checkMounts(item, inside)
      if (!allowExec) checkCommands(item, inside)
    }
  const names = allContainers(pod).map((item) => item.name)
  if (new Set(names).size !== names.length) refuse('names-twice', 'spec.containers')
}

/** Resources that need no device. */
const PLAIN_RESOURCE = /^(?:cpu|memory|ephemeral-storage|hugepages-\w+|kata\.peerpods\.io\/vm)$/

function checkContainer(item: PodContainer, refuse: Refuse): void {
  if (item.securityContext?.privileged === true) refuse('privileged', 'securityContext.privileged')
  if (item.tty === true) refuse('terminal', 'tty')
  if (item.stdin === true) refuse('standard-input', 'stdin')
  if ((item.volumeDevices ?? []).length > 0) refuse('volume-device', 'volumeDevices')
  const { limits, requests, claims } = item.resources ?? {}
  if ((claims ?? []).length > 0) refuse('device', 'resources.claims')
  for (const [kind, resources] of Object.entries({ limits, requests }))
    for (const resource of Object.keys(resources ?? {}))
      if (!PLAIN_RESOURCE.test(resource))
        refuse('device-named', `resources.${kind}`, resource.slice(0, 64))
  if (!isStopSignal(item.lifecycle?.stopSignal ?? 'SIGTERM'))
    refuse('stop-signal', 'lifecycle.stopSignal', STOP_SIGNALS)
  if (item.restartPolicyRules?.some(({ action }) => action === 'RestartAllContainers') === true)
    refuse('restart-all', 'restartPolicyRules')
  if (![undefined, '/dev/termination-log'].includes(item.terminationMessagePath))
    refuse('termination-log', 'terminationMessagePath')
}

/** The container's root and the kernel's file systems, which no volume may cover. */
const KERNEL_PATH = /^(?:|dev|sys|proc(?:\/.*)?)$/s

function checkMounts(item: PodContainer, refuse: Refuse): void {
  for (const mount of item.volumeMounts ?? []) {
    const at = `volumeMounts.${mount.name.slice(0, 64)}`
    if (KERNEL_PATH.test(resolveSteps(mount.mountPath).join('/')))
      refuse('mount-on-kernel', `${at}.mountPath`)
    if (mount.subPathExpr !== undefined) refuse('path-at-boot', `${at}.subPathExpr`)
    if (!['None', undefined].includes(mount.mountPropagation))
      refuse('mount-propagation', `${at}.mountPropagation`)
    if (!['Disabled', undefined].includes(mount.recursiveReadOnly))
      refuse('recursive-read-only', `${at}.recursiveReadOnly`)
  }
}

function checkCommands(item: PodContainer, refuse: Refuse): void {
  for (const key of PROBES)
    if (item[key]?.exec !== undefined) refuse('probe-command', `${key}.exec`)
  for (const key of HOOKS)
    if (item.lifecycle?.[key]?.exec !== undefined) refuse('hook-command', `lifecycle.${key}.exec`)
}
