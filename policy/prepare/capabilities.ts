/**
 * The capabilities of a container. Source: containerd's CRI plugin, which upper-cases each name of
 * the manifest and puts `CAP_` before it.
 * @module
 */

import { quote } from '../findings.ts'
import { STRONG_CAPABILITIES } from '../read/eigenx-data.ts'
import type { PodContainer } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'

type Capabilities = NonNullable<NonNullable<PodContainer['securityContext']>['capabilities']>

export type CapabilityPlan = {
  /** The upper bound of the container's capabilities, each with `CAP_`. */
  granted: readonly string[]
  /** For the deployed manifest, if the written field has to change. */
  deployed: Capabilities | undefined
}

const DEFAULT_CAPABILITIES = [
  'AUDIT_WRITE',
  'CHOWN',
  'DAC_OVERRIDE',
  'FOWNER',
  'FSETID',
  'KILL',
  'MKNOD',
  'NET_BIND_SERVICE',
  'NET_RAW',
  'SETFCAP',
  'SETGID',
  'SETPCAP',
  'SETUID',
  'SYS_CHROOT',
]
/** All of `linux/capability.h`. */
const LINUX_CAPABILITIES: ReadonlySet<string> = new Set([
  ...DEFAULT_CAPABILITIES,
  'AUDIT_CONTROL',
  'AUDIT_READ',
  'BLOCK_SUSPEND',
  'BPF',
  'CHECKPOINT_RESTORE',
  'IPC_LOCK',
  'DAC_READ_SEARCH',
  'IPC_OWNER',
  'LEASE',
  'LINUX_IMMUTABLE',
  'MAC_ADMIN',
  'MAC_OVERRIDE',
  'NET_ADMIN',
  'NET_BROADCAST',
  'PERFMON',
  'SYSLOG',
  'SYS_ADMIN',
  'SYS_BOOT',
  'SYS_MODULE',
  'SYS_NICE',
  'SYS_PACCT',
  'SYS_PTRACE',
  'SYS_RAWIO',
  'SYS_RESOURCE',
  'SYS_TIME',
  'SYS_TTY_CONFIG',
  'WAKE_ALARM',
])
const PREFIX = /^CAP_/i

/** Spelled as `granted` has it. kata-agent also reads a name without `CAP_`, or as a JSON string. */
export const isKnownCapability = (name: string): boolean =>
  name.startsWith('CAP_') && LINUX_CAPABILITIES.has(name.slice('CAP_'.length))

const bare = (name: string): string => name.replace(PREFIX, '').toUpperCase()

/**
 * @param guardsTpm - The container must not be able to open the guest's TPM or report device.
 * The rules deny devices, but CAP_MKNOD is a default, and kata-agent's device cgroup, which would keep
 * a new node closed, exists only under cgroup v1.
 */
export function planCapabilities(
  container: PodContainer,
  guardsTpm: boolean,
  refuse: Refuse,
): CapabilityPlan {
  const written = container.securityContext?.capabilities ?? {}
  const add = (written.add ?? []).map(bare)
  const drop = (written.drop ?? []).map(bare)
  const path = `${container.name}.securityContext.capabilities.add`
  for (const name of add)
    if (name === 'ALL') refuse('all-capabilities', path)
    else if (!LINUX_CAPABILITIES.has(name)) refuse('capability-unknown', path, quote(name))
  const strong = add.filter(
    (name) => name === 'MKNOD' || STRONG_CAPABILITIES.includes(`CAP_${name}`),
  )
  if (guardsTpm && strong.length > 0) refuse('reaches-tpm', path, strong.join(', '))

  const isKept = (name: string): boolean => !drop.includes('ALL') && !drop.includes(name)
  const dropsMknod = guardsTpm && isKept('MKNOD')
  if (dropsMknod) drop.push('MKNOD')
  const hasPrefix = [written.add, written.drop].flat().some((name = '') => PREFIX.test(name))
  const deployed = { ...(add.length > 0 && { add }), ...(drop.length > 0 && { drop }) }
  const granted = new Set([...DEFAULT_CAPABILITIES.filter(isKept), ...add])
  return {
    granted: [...granted].sort().map((name) => `CAP_${name}`),
    deployed: hasPrefix || dropsMknod ? deployed : undefined,
  }
}
