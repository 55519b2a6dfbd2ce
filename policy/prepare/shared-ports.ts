/** Ports on which two programs of a pod would listen. The pod has one address, so one of them fails. @module */
import type { ImageConfig } from './container.ts'

const GUEST = 'the guest'
/** On the pod's loopback: the guest's REST API, and the helper's KBS and HTTP API. */
const GUEST_PORTS: readonly string[] = ['8006/tcp', '8009/tcp', '8010/tcp']
/** Two images can expose the same range of thousands. */
const MAX_SHARED = 16

/**
 * An image's EXPOSE says nothing about a container that runs another program, such as a shell server.
 * @param program - The first word of the entrypoint, if the container replaces the image's.
 */
export function listImagePorts(
  { entrypoint = [], cmd = [], exposedPorts = [] }: ImageConfig = {},
  program?: string,
): readonly string[] {
  const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1)
  const own = [entrypoint[0] ?? [], cmd[0] ?? []].flat().map(nameOf)
  const isReplaced = program && own.length > 0 && !own.includes(nameOf(program))
  return isReplaced ? [] : exposedPorts
}

/** @param listeners - The containers that run side by side, with ports such as `80/tcp`. */
export function findSharedPorts(
  listeners: readonly { name: string; ports: readonly string[] }[],
): { port: string; names: string[] }[] {
  const users = new Map<string, Set<string>>()
  for (const { name, ports } of [...listeners, { name: GUEST, ports: GUEST_PORTS }])
    for (const port of ports) users.set(port, (users.get(port) ?? new Set()).add(name))
  return [...users]
    .flatMap(([port, names]) => (names.size > 1 ? { port, names: [...names] } : []))
    .slice(0, MAX_SHARED)
}
