import { expect, it } from 'vitest'
import { isZero } from '../../../sdk/bytes.ts'
import { SEC1_BYTES } from '../../../sdk/crypto/secp256k1.ts'
import { GROUP } from './group.ts'

it('simulations use the group that EIGENX_TEE_TEST_KEY selects', () => {
  // Only points of secp256k1 end with zeros.
  const isSecond = isZero(GROUP.publicShareOf(1n).subarray(SEC1_BYTES))
  // biome-ignore lint/style/noProcessEnv: `npm run test:all` sets it for one of its runs
  expect(isSecond).toBe(process.env.EIGENX_TEE_TEST_KEY === 'delegation')
})
