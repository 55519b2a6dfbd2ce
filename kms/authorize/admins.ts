/**
 * Who may act for an app: read its grants, or request its key with the `ecdsa` method.
 *
 * EigenCompute's AppController records the creator for ever, but leaves rights to EigenLayer's
 * PermissionController. There a new app has its creator as a pending admin, and `getAdmins` returns
 * the app's own address until an admin has accepted. The last admin cannot be removed, so an app
 * never returns to that state.
 * @module
 */
import { lowerHex } from '../../sdk/bytes.ts'
import { permissionsAbi } from '../../sdk/chain/abi/app-controller.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import { readHeads } from '../../sdk/chain/heads.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import { type ReleaseContracts, readAppCreator } from '../../sdk/chain/release.ts'
import type { Address, BlockRef } from '../../sdk/chain/types.ts'

export const ADMIN_HINT =
  'Sign with a current admin of the app. A new admin counts once its acceptance is final.'

/**
 * The admins at both the final and the newest block: a removal takes effect at once, an addition
 * once it is final. Appointees are not admins.
 * @returns Lower-case addresses; none while a handover is not final.
 * @throws EigenxError APP_UNKNOWN, CHAIN_*, CONTRACT_UNEXPECTED
 */
export async function readAppAdmins(
  reader: ChainReader,
  contracts: ReleaseContracts,
  app: Address,
): Promise<readonly Address[]> {
  const { final, latest } = await readHeads(reader)
  const [settled, newest] = await Promise.all([
    adminsAt(reader, contracts, app, final),
    final === latest ? undefined : adminsAt(reader, contracts, app, latest),
  ])
  return settled.filter((admin) => newest?.includes(admin) ?? true)
}

export async function adminsAt(
  reader: ChainReader,
  contracts: ReleaseContracts,
  app: Address,
  block: BlockRef,
): Promise<readonly Address[]> {
  const contractOf = (contract: string, address: Address) =>
    contractAt(reader, { contract, address, abi: permissionsAbi, block })
  const [creator, permissions] = await Promise.all([
    readAppCreator({ ...reader, pinnedBlock: async () => block }, contracts, app),
    contractOf('AppController', contracts.appController)('permissionController', []).then(lowerHex),
  ])
  // Our own registry has one owner per app, and `getAppCreator` follows its transfers.
  if (permissions === lowerHex(contracts.appController)) return [creator]
  const admins = (await contractOf('PermissionController', permissions)('getAdmins', [app])).map(
    lowerHex,
  )
  return admins.length === 1 && admins[0] === lowerHex(app) ? [creator] : admins
}
