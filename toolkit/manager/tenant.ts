/** A tenant as the command line names it. @module */
import { lowerHex } from '../../sdk/bytes.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { UsageError } from '../io.ts'

export type Tenant = NonNullable<Domain['delegation']>

/** @throws UsageError */
export function parseTenant(name: string): Tenant {
  const [, chainId, contract] = /^([1-9]\d{0,9}):0x([0-9a-fA-F]{40})$/.exec(name) ?? []
  if (contract === undefined)
    throw new UsageError(`${name.slice(0, 64)}: expected a chain id, a colon and an address`)
  return { chainId: Number(chainId), contract: lowerHex(`0x${contract}`) }
}
