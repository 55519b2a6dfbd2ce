/** The upgrade timelock of an app in `kms/contracts/TimelockAppRegistry.sol`. @module */
import { lowerHex } from '../bytes.ts'
import { refusalAsNothing } from '../errors.ts'
import { appRegistryAbi } from './abi/registries.ts'
import { contractAt } from './contract.ts'
import type { ChainReader } from './reader.ts'
import type { Address, BlockRef } from './types.ts'

const CONFIRMATION_SECONDS = 14 * 86_400

export type Timelock = {
  delaySeconds: number
  /** To whom the app has been offered. */
  pendingOwner: Address | undefined
  /** Of the pending release, at the block that was read. Times are Unix seconds. */
  pending:
    | { state: 'waiting' | 'ready' | 'expired'; readyAt: number; expiresAt: number }
    | undefined
}

/**
 * @returns `undefined` for EigenCompute's AppController, which has no timelock.
 * @throws EigenxError CHAIN_*
 */
export async function readTimelock(
  reader: Pick<ChainReader, 'call'>,
  { appController: address, app }: { appController: Address; app: Address },
  block: BlockRef,
): Promise<Timelock | undefined> {
  const ask = contractAt(reader, { contract: 'app registry', address, abi: appRegistryAbi, block })
  const delay = await ask('getAppDelay', [app]).catch(refusalAsNothing('CONTRACT_UNEXPECTED'))
  if (delay === undefined) return undefined
  const offeredTo = lowerHex(await ask('getAppPendingOwner', [app]))
  const readyAt = Number(delay[1])
  const expiresAt = readyAt + CONFIRMATION_SECONDS
  const now = block.timestamp
  const state = now < readyAt ? 'waiting' : now <= expiresAt ? 'ready' : 'expired'
  return {
    delaySeconds: delay[0],
    pendingOwner: BigInt(offeredTo) === 0n ? undefined : offeredTo,
    pending: readyAt === 0 ? undefined : { state, readyAt, expiresAt },
  }
}
