/**
 * Keeps tenants of one chain apart. A gateway's signature covers the chain id but no contract, so
 * what it signed for one tenant would be valid for every other tenant that names the same gateway.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { TenantSettings } from '../../sdk/chain/nox-compute.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, refusalAsNothing } from '../../sdk/errors.ts'

/** Slow or failing RPC providers of one tenant must not stop the others. */
const READ_WAIT_MS = 1_000

type Tenant = { chainId: number; contract: Address }

/**
 * While another tenant's contract cannot be read, its last known gateway counts.
 * @returns A check that throws EigenxError DELEGATION_REFUSED.
 */
export function createOwnGatewayCheck<T extends Tenant>(
  tenants: readonly T[],
  read: (tenant: T) => Promise<Partial<TenantSettings>>,
): (tenant: T, gateway: Address | undefined) => Promise<void> {
  const gateways = new Map<T, Address>()
  const refresh = async (tenant: T): Promise<void> => {
    const settings = await read(tenant).catch(refusalAsNothing())
    if (settings?.gateway !== undefined) gateways.set(tenant, settings.gateway)
  }
  return async (tenant, gateway) => {
    const others = tenants.filter((other) => other !== tenant && other.chainId === tenant.chainId)
    if (gateway === undefined || others.length === 0) return
    const waited = sleep(READ_WAIT_MS, undefined, { ref: false })
    await Promise.race([Promise.all(others.map(refresh)), waited])
    const sharing = others.find((other) => gateways.get(other) === gateway)
    if (sharing === undefined) return
    throw new EigenxError(
      'DELEGATION_REFUSED',
      `the tenant ${sharing.contract} names the same gateway, so a signature does not say whose data it opens`,
      { reason: 'gateway' },
      { hint: 'Give each tenant of a chain a gateway key of its own.' },
    )
  }
}
