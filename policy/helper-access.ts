/**
 * `helper_access` under `[container_guard]` in eigenx.toml: the containers that get the helper's
 * socket. The list is not in the containers' entries, where earlier operators would find it malformed.
 * @module
 */
import * as z from 'zod'
import { GUARD_TABLE } from './container-guard.ts'
import { GuardedContainers } from './guard-table.ts'
import { readHelperConfig } from './judge/helper-config.ts'
import type { Initdata } from './types.ts'

/** In a listed container. Every released SDK uses the socket if this folder exists. */
export const SOCKET_MOUNT = '/run/eigenx'
/** Of the guest's REST server, which returns the CDH's secrets and, in some guests, evidence. */
export const REST_PORT = 8006

export const HelperAccess = z.array(GuardedContainers.keyType)

/**
 * @returns `undefined` for a pod in which every container has access.
 * @throws if the list is malformed, so that no container starts.
 */
export function readHelperAccess(data: Initdata['data']): string[] | undefined {
  return HelperAccess.optional().parse(Object(readHelperConfig(data)[GUARD_TABLE]).helper_access)
}

export const describeHelperAccess = (names: readonly string[] | undefined): string =>
  names === undefined ? 'all containers' : names.join(', ') || 'no container'
