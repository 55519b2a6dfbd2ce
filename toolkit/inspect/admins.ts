/** Who can upgrade an app of EigenCompute's AppController, whose owner is only its creator. @module */
import { getAbiItem, toFunctionSelector } from 'viem'
import { adminsAt } from '../../kms/authorize/admins.ts'
import { lowerHex } from '../../sdk/bytes.ts'
import { appControllerAbi, appControllerV14Abi } from '../../sdk/chain/abi/app-controller.ts'
import { findPermissions } from '../../sdk/chain/app-releases.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import type { BlockRef } from '../../sdk/chain/types.ts'
import type { AppRef } from '../chain/status.ts'

/** @returns Its admins, and the accounts that they appointed to upgrade it. @throws EigenxError */
export async function readUpgraders(
  { reader, appController, app }: AppRef,
  block: BlockRef,
): Promise<string[]> {
  const call = contractAt(reader, await findPermissions(reader, { appController }, block))
  const selectors = [
    toFunctionSelector(getAbiItem({ abi: appControllerAbi, name: 'upgradeApp' })),
    toFunctionSelector(getAbiItem({ abi: appControllerV14Abi, name: 'upgradeApp' })),
  ]
  const lists = await Promise.all([
    adminsAt(reader, { appController }, app, block),
    ...selectors.map((selector) => call('getAppointees', [app, appController, selector])),
  ])
  return [...new Set(lists.flat().map(lowerHex))].sort()
}
