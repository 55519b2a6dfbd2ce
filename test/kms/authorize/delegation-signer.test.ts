/** Gateways sign with EIP-712 libraries, so the operator must recover the signer that viem recovers. */

import { secp256k1 } from '@noble/curves/secp256k1.js'
import fc from 'fast-check'
import { concat, numberToHex, recoverTypedDataAddress } from 'viem'
import { afterAll, expect } from 'vitest'
import { createSignerRecovery } from '../../../kms/authorize/delegation-signer.ts'
import { lowerHex } from '../../../sdk/bytes.ts'
import { createSecp256k1 } from '../../../sdk/crypto/mcl.ts'
import { setSecp256k1Engine } from '../../../sdk/crypto/secp256k1-sums.ts'
import { DELEGATE_TYPES, delegateDomain } from '../../../sdk/wire/delegation.ts'
import { testProperty } from '../../kit/property.ts'
import { countRuns } from '../../kit/variants.ts'

const N = secp256k1.Point.Fn.ORDER
const mcl = await createSecp256k1()
afterAll(() => setSecp256k1Engine(undefined))

const word = fc
  .oneof({ arbitrary: fc.bigInt(1n, N - 1n), weight: 8 }, fc.constantFrom(0n, N, N + 1n))
  .map((value) => numberToHex(value, { size: 32 }))
const v = fc.constantFrom('0x00', '0x01', '0x1b', '0x1c', '0x02', '0x1d', '0x36', '0x37')
const text = fc.oneof(fc.string({ unit: 'binary' }), fc.constantFrom('0x02ab', '\ud800'))

testProperty([fc.integer({ min: 1 }), text, text, fc.tuple(word, word, v)], {
  numRuns: countRuns(150),
})(
  'both engines recover the same signer as viem, or none',
  async (chainId, ephemeralPubKey, targetPubKey, parts) => {
    const [message, authorization] = [{ ephemeralPubKey, targetPubKey }, concat(parts)]
    const expected = await recoverTypedDataAddress({
      domain: delegateDomain(chainId),
      types: DELEGATE_TYPES,
      primaryType: 'DelegateAuthorization',
      message,
      signature: authorization,
    }).then(lowerHex, () => undefined)
    for (const engine of [undefined, mcl]) {
      setSecp256k1Engine(engine)
      expect(createSignerRecovery(chainId)({ ...message, authorization })).toBe(expected)
    }
  },
)
