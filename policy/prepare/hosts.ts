/** Lets the release decide what `localhost` and the pod's `hostAliases` mean. @module */
import { finding, quote } from '../findings.ts'
import type { GuardTable } from '../guard-table.ts'
import { HOSTS_FILE, isHostsLine, MAX_HOST_ALIASES } from '../hosts.ts'
import type { Finding } from '../types.ts'
import type { PreparedContainer } from './container.ts'
import type { Pod } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'
import { asRecord } from './resources.ts'

const PATH = 'spec.hostAliases'
const MAX_DNS_NAME = 253

/** One line for each name, such as `127.0.0.1 db`. */
export const listHostAliases = ({ hostAliases }: Pod): string[] =>
  [hostAliases ?? []]
    .flat()
    .map(asRecord)
    .flatMap(({ ip, hostnames = [] }) => [hostnames].flat().map((name) => `${ip} ${name}`))

/**
 * Kubernetes takes only DNS names here, while Compose also admits a service such as `db_postgres`.
 * @param isPinned - The guard writes /etc/hosts, so Kubernetes need not learn of such a name.
 */
export function checkHostAliases(pod: Pod, refuse: Refuse, isPinned: boolean): void {
  for (const line of listHostAliases(pod)) {
    const name = line.slice(line.indexOf(' ') + 1)
    if (!isDnsName(isPinned ? name.replaceAll('_', 'x') : name))
      refuse('host-alias-name', PATH, quote(name))
  }
}

/** The pod for Kubernetes, without the names that only the guard writes. */
export function withoutGuardAliases(pod: Pod): Pod {
  if (!listHostAliases(pod).some((line) => line.includes('_'))) return pod
  const hostAliases = [pod.hostAliases].flat().flatMap((alias) => {
    const hostnames = [asRecord(alias).hostnames ?? []]
      .flat()
      .filter((name) => !`${name}`.includes('_'))
    return hostnames.length > 0 ? { ...asRecord(alias), hostnames } : []
  })
  return { ...pod, hostAliases: hostAliases.length > 0 ? hostAliases : undefined }
}

const isDnsName = (name: string): boolean =>
  name.length <= MAX_DNS_NAME && name.split('.').every(isDnsLabel)

const isDnsLabel = (text: string): boolean => /^[-a-z0-9]+$/.test(text) && !/^-|-$/.test(text)

/** @returns The line for the `[container_guard]` table. */
export function describeHosts(pod: Pod, refuse: Refuse): string {
  const aliases = listHostAliases(pod)
  for (const line of aliases) if (!isHostsLine(line)) refuse('host-alias', PATH, quote(line))
  if (aliases.length > MAX_HOST_ALIASES) refuse('host-aliases-many', PATH, MAX_HOST_ALIASES)
  return `hosts = ${JSON.stringify(aliases)}\n`
}

/** A secret may name `localhost` too, so a second container is reason enough to warn. */
export function reportUnpinnedHosts(
  pod: Pod,
  containers: readonly PreparedContainer[],
  table: GuardTable | undefined,
  isRequested: boolean,
): Finding[] {
  const warning = [finding('HOSTS_NOT_PINNED', 'pod.yaml#spec')]
  const hasAliases = listHostAliases(pod).length > 0
  if (table === undefined) return isRequested || hasAliases ? warning : []
  if (isRequested) return []
  const hasPeers = containers.filter(({ data }) => data.stage !== 'init').length > 1
  const isAtRisk = ({ name, env, commands }: PreparedContainer): boolean =>
    !table.get(name)?.mounts.some(({ destination }) => destination === HOSTS_FILE) &&
    (hasAliases || hasPeers || JSON.stringify([env, commands]).includes('localhost'))
  return containers.some(isAtRisk) ? warning : []
}
