/** The known answers were made with noble; their app keys were confirmed with py_ecc. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { encryptForApp } from '../../../sdk/browser.ts'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { hashToG1, partialSign, serializeG1, setEngine } from '../../../sdk/crypto/bls.ts'
import { decryptWithAppKey, encryptWith, generationOfEnvelope } from '../../../sdk/crypto/ibe.ts'
import { createMcl } from '../../../sdk/crypto/mcl.ts'
import { deriveMnemonic } from '../../../sdk/crypto/mnemonic.ts'
import { refusalOf } from '../../kit/errors.ts'
import known from '../../vectors/generations/known-answers.json' with { type: 'json' }

const { appId } = known
const bytes = (hex: string) => new Uint8Array(Buffer.from(hex, 'hex'))
const keyOf = (generation: number) => partialSign(BigInt(known.masterSecret), appId, generation)
const masterPublicKey = bytes(known.masterPublicKey)
const plaintext = utf8ToBytes(known.plaintext)

describe.each(['noble', 'mcl'])('with %s', (engine) => {
  beforeAll(async () => {
    setEngine(engine === 'mcl' ? await createMcl() : undefined)
    // Evicts the cached points that noble computed.
    if (engine === 'mcl') for (let index = 0; index < 256; index++) hashToG1(`filler ${index}`)
  })
  afterAll(() => setEngine(undefined))

  it.each(known.rows)('generation $generation has its known answers', (row) => {
    const { generation, envelope } = row
    const appKey = keyOf(generation)
    expect(bytesToHex(serializeG1(hashToG1(appId, generation)))).toBe(row.point)
    expect(bytesToHex(appKey)).toBe(row.appKey)
    expect(deriveMnemonic(appKey, { words: 24, scope: 'app' })).toBe(row.mnemonic)
    if (envelope === undefined) return
    const randomness = { scalar: BigInt(known.scalar), nonce: bytes(known.nonce) }
    const ciphertext = encryptWith({ masterPublicKey, appId, generation, plaintext }, randomness)
    expect(bytesToHex(ciphertext)).toBe(envelope)
    expect(generationOfEnvelope(ciphertext)).toBe(generation)
    expect(decryptWithAppKey({ appKey, appId, generation, ciphertext })).toEqual(plaintext)
  })
})

describe('an envelope of generation 1', () => {
  const ciphertext = encryptForApp({ appId, masterPublicKey, generation: 1, data: 'secret' })
  const withHeader = (...header: number[]) =>
    Uint8Array.from([0x49, 0x42, 0x45, ...header, ...ciphertext.subarray(8)])

  it.each<[string, number, number, Uint8Array]>([
    ['with the key of generation 0', 0, 1, ciphertext],
    ['as generation 0', 0, 0, ciphertext],
    ['relabelled as version 1', 0, 0, withHeader(1)],
    ['relabelled as generation 2', 2, 2, withHeader(2, 0, 0, 0, 2)],
    ['relabelled as version 2 of generation 0', 0, 0, withHeader(2, 0, 0, 0, 0)],
    ['cut inside its header', 1, 1, ciphertext.subarray(0, 6)],
  ])('does not open %s', (_, held, generation, given) => {
    const open = () =>
      decryptWithAppKey({ appKey: keyOf(held), appId, generation, ciphertext: given })
    expect(refusalOf(open)).toMatchObject({ code: 'CIPHERTEXT_INVALID' })
  })
})

it.each([-1, 0.5, 2 ** 32, Number.NaN, '1'])('refuses the key generation %s', (generation) => {
  const input = { appId, masterPublicKey, generation: generation as number, data: '' }
  expect(refusalOf(() => encryptForApp(input))).toMatchObject({ code: 'REQUEST_INVALID' })
})
