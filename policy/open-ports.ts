/** `open_ports` under `[container_guard]` in eigenx.toml: what the guest's packet filter admits. @module */
import * as z from 'zod'
import { GUARD_TABLE } from './container-guard.ts'
import { readHelperConfig } from './judge/helper-config.ts'
import type { Initdata } from './types.ts'

export const MAX_OPEN_PORTS = 64

/** As in an image's `ExposedPorts`: `3000/tcp`. */
export const isPort = (text: string): boolean =>
  /^[1-9]\d{0,4}\/(?:tcp|udp)$/.test(text) && Number.parseInt(text, 10) <= 65_535

export const OpenPorts = z
  .array(z.string().refine(isPort, 'expected a port such as "3000/tcp" or "53/udp"'))
  .max(MAX_OPEN_PORTS)

/**
 * @returns `undefined` for a pod without the filter.
 * @throws if the list is malformed, so that no container starts.
 */
export function readOpenPorts(data: Initdata['data']): string[] | undefined {
  return OpenPorts.optional().parse(Object(readHelperConfig(data)[GUARD_TABLE]).open_ports)
}

/** @param causes - By port, the containers and probes that open it. */
export function describePorts(
  ports: readonly string[] | undefined,
  causes: Readonly<Record<string, string>> = {},
): string {
  if (ports === undefined) return 'all'
  return (
    ports.map((port) => (causes[port] ? `${port} (${causes[port]})` : port)).join(', ') || 'none'
  )
}
