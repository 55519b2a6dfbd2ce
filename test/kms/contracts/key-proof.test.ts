/** The contract and the SDK agree on which statements an app made. */
import { decodeFunctionResult, encodeFunctionData, type Hex } from 'viem'
import { afterAll, beforeAll, expect, test } from 'vitest'
import compiled from '../../../kms/contracts/artifacts.json' with { type: 'json' }
import {
  toGenerationProofArgs,
  toKeyProofArgs,
  verifyKeyProof as verifyInBrowser,
} from '../../../sdk/browser.ts'
import { concatBytes, toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { partialSign, publicShareOf } from '../../../sdk/crypto/bls.ts'
import { signKeyProof, toEvmPoints, verifyKeyProof } from '../../../sdk/crypto/key-proof.ts'
import { type Anvil, callNode, startAnvil } from '../../kit/anvil.ts'

const CONTRACT = '0x00000000000000000000000000000000000e1907'
const SECRET = 424242424242n
const appId = '0x144c00000000000000000000000000000000099c'
const said = { appId, kind: 'evm', key: new Uint8Array(20).fill(7) }
const signature = signKeyProof({ ...said, appKey: partialSign(SECRET, appId) })
const good = { ...said, signature, masterPublicKey: publicShareOf(SECRET) }
const another = signKeyProof({ ...said, appKey: partialSign(SECRET, appId) })
const halves = [signature.subarray(0, 48), another.subarray(48)] as const

let anvil: Anvil
beforeAll(async () => {
  anvil = await startAnvil()
})
afterAll(() => anvil.stop())

const contractSays = (claim: typeof good): Promise<boolean> =>
  call('isKeyOf', [
    toHex(toEvmPoints(claim.masterPublicKey, 'G2')),
    claim.appId,
    claim.kind,
    toHex(claim.key),
    toHex(toEvmPoints(claim.signature)),
  ])

async function call(functionName: string, args: readonly unknown[]): Promise<boolean> {
  const { abi, bytecode } = compiled.KeyProof
  const data = encodeFunctionData({ abi, functionName, args })
  const code = await callNode(anvil.url, 'eth_call', [{ data: bytecode }, 'latest'])
  const output = await callNode(anvil.url, 'eth_call', [
    { to: CONTRACT, data },
    'latest',
    { [CONTRACT]: { code } },
  ])
  return decodeFunctionResult({ abi, functionName, data: output as Hex }) === true
}

test.each<[string, Partial<typeof good>, boolean]>([
  ['what the app said', {}, true],
  ['the same said again', { signature: another }, true],
  ['another address', { key: new Uint8Array(20).fill(8) }, false],
  ['another kind of key', { kind: 'evn' }, false],
  [
    'a byte moved from kind to key',
    { kind: 'ev', key: concatBytes(utf8ToBytes('m'), said.key) },
    false,
  ],
  ['another app', { appId: appId.replace('c', 'd') }, false],
  ['the same app in other letters', { appId: appId.replace('c', 'C') }, false],
  ['other operators', { masterPublicKey: publicShareOf(SECRET + 1n) }, false],
  ['halves of two signatures', { signature: concatBytes(...halves) }, false],
])('%s', async (_, change, expected) => {
  const claim = { ...good, ...change }
  expect([verifyKeyProof(claim), await contractSays(claim)]).toEqual([expected, expected])
})

test.each([
  [0, 0, 0, true],
  [1, 1, 1, true],
  [2 ** 32 - 1, 2 ** 32 - 1, 2 ** 32 - 1, true],
  [0, 0, 1, false],
  [0, 1, 1, false],
  [1, 1, 0, false],
  [1, 1, 2, false],
])(
  'a proof by the key of generation %i that claims %i verifies for generation %i: %s',
  async (held, claimed, generation, expected) => {
    const appKey = partialSign(SECRET, appId, held)
    // The sender's own claim of a generation must not count.
    const proof = {
      ...said,
      generation: claimed,
      signature: signKeyProof({ ...said, appKey, generation: claimed }),
    }
    const input = { appId, generation, masterPublicKey: good.masterPublicKey, proof }
    expect(verifyInBrowser(input)).toBe(expected)
    expect(await call('isKeyOfGeneration', toGenerationProofArgs(input))).toBe(expected)
  },
)

test('toKeyProofArgs throws for a later key generation', () => {
  expect(() => toKeyProofArgs({ ...good, generation: 1, proof: good })).toThrow(
    'toGenerationProofArgs',
  )
})

test('isKeyOf rejects the point at infinity as master public key or signature', async () => {
  const zeros = toHex(new Uint8Array(256))
  const [key, , kind, address, points] = toKeyProofArgs({ ...good, proof: good })
  for (const [masterKey, proof] of [
    [zeros, zeros],
    [zeros, points.slice(0, 258).padEnd(514, '0')],
    [key, zeros],
  ])
    await expect(call('isKeyOf', [masterKey, appId, kind, address, proof])).rejects.toThrow(
      'infinity',
    )
})

test('verifyKeyProof rejects a signature with a wrong length or a flipped bit', () => {
  for (const length of [0, 1, 48, 95, 97, 256])
    expect(verifyKeyProof({ ...good, signature: new Uint8Array(length).fill(0x80) })).toBe(false)
  for (let bit = 0; bit < 96 * 8; bit += 61) {
    const bent = signature.slice()
    bent[bit >> 3] = (bent[bit >> 3] ?? 0) ^ (1 << (bit & 7))
    expect(verifyKeyProof({ ...good, signature: bent })).toBe(false)
  }
})
