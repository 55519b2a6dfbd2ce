/** Has a worker of its own, because a process starts the engine only once. */
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { expect, test } from 'vitest'
import { startSecp256k1 } from '../../../sdk/crypto/secp256k1-mcl.ts'
import { multiplySecretly } from '../../../sdk/crypto/secp256k1-sums.ts'

const { BASE } = secp256k1.Point

test('after startSecp256k1, multiplication agrees with @noble/curves', async () => {
  await startSecp256k1()
  expect(multiplySecretly(BASE, 5n).toHex()).toBe(BASE.multiply(5n).toHex())
})
