import { expect, test } from 'vitest'
import { createOwnGatewayCheck } from '../../../kms/authorize/shared-gateway.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { EigenxError } from '../../../sdk/errors.ts'

const [GATEWAY, OTHER] = ['0xa1', '0xa2'] as const
const own = { chainId: 1, contract: '0x01' } as const

function checkBeside(chainId: number) {
  const other = { chainId, contract: '0x02' } as const
  const state = { read: async (): Promise<{ gateway?: Address }> => ({ gateway: GATEWAY }) }
  const check = createOwnGatewayCheck([own, other], () => state.read())
  return { state, check: () => check(own, GATEWAY) }
}
const unreadable = () => Promise.reject(new EigenxError('KEY_NOT_READY', 'unreadable', {}))

test('tenants of different chains may share a gateway', async () => {
  await expect(checkBeside(2).check()).resolves.toBeUndefined()
})

test('a shared gateway is refused until the other tenant is seen with another one', async () => {
  const { state, check } = checkBeside(1)
  for (const read of [state.read, unreadable, async () => ({})]) {
    state.read = read
    await expect(check()).rejects.toMatchObject({ code: 'DELEGATION_REFUSED' })
  }
  state.read = async () => ({ gateway: OTHER })
  await expect(check()).resolves.toBeUndefined()
})

test('a tenant whose contract was never readable blocks no other', async () => {
  const { state, check } = checkBeside(1)
  state.read = unreadable
  await expect(check()).resolves.toBeUndefined()
})
