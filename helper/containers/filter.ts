/**
 * Installs the packet filter in the pod's network namespace, and keeps containers in that namespace.
 * Only a guest has `NETWORK_FILE`, so no other machine's network can get the filter.
 * @module
 */
import { spawnSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import * as z from 'zod'
import { FILTER_FOLDERS, formatRules, IP_VERSIONS, KEEP_HALF_CLOSED } from './filter-rules.ts'
import type { OciSpec } from './messages.ts'
import { NETWORK_FILE } from './paths.ts'
import { Refusal } from './refusal.ts'

const OWN_NETWORK = '/proc/self/ns/net'
const PATH = FILTER_FOLDERS.join(':')
const Linux = z
  .object({ namespaces: z.array(z.object({ type: z.string(), path: z.string().nullish() })) })
  .default({ namespaces: [] })

/** @throws Refusal */
export function installFilter(
  folder: string,
  ports: readonly string[],
  closed: readonly number[] = [],
): void {
  for (const version of IP_VERSIONS)
    runInPodNetwork(folder, [version.program], formatRules(ports, version, closed))
  // The sysctls exist only after the rules have loaded conntrack's module.
  runInPodNetwork(folder, ['sh', '-ec', KEEP_HALF_CLOSED], '')
}

function runInPodNetwork(folder: string, command: readonly string[], input: string): void {
  const args = [`--net=${join(folder, NETWORK_FILE)}`, ...command]
  const { status, stderr, error } = spawnSync('nsenter', args, { input, env: { PATH } })
  // The programs get no secret, so the host may read their message.
  if (status !== 0)
    throw new Refusal('the guest cannot install its packet filter:', [
      String(stderr ?? error).trim(),
    ])
}

/** A container that names no network namespace inherits the guard's. @throws Refusal */
export function requirePodNetwork(folder: string, { linux }: OciSpec): void {
  const named = Linux.parse(linux).namespaces.filter(({ type }) => type.startsWith('net'))
  const paths = named.length === 0 ? [OWN_NETWORK] : named.map(({ path }) => path ?? '')
  if (!paths.every((path) => isPodNetwork(folder, path)))
    throw new Refusal('its network namespace has no packet filter')
}

export function isPodNetwork(folder: string, namespace = OWN_NETWORK): boolean {
  const idOf = (path: string): string | undefined => {
    if (!existsSync(path)) return undefined
    const { dev, ino } = statSync(path, { bigint: true })
    return `${dev}:${ino}`
  }
  const pod = idOf(join(folder, NETWORK_FILE))
  return pod !== undefined && pod === idOf(namespace)
}
