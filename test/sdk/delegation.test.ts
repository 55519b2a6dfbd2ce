import { createPublicKey, publicEncrypt } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { concatBytes, equalBytes, type Hex, parseHex, toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import { combineDelegated, delegate } from '../../sdk/crypto/delegation.ts'
import {
  createDelegationKey,
  type Delegable,
  decryptDelegated,
  decryptDelegatedStream,
  encryptForKey,
  encryptStreamForKey,
} from '../../sdk/delegation.ts'
import { encodeCertifiedBody } from '../../sdk/protocol/output.ts'
import { SEALED_PREFIX, sealedPartial } from '../../sdk/wire/delegation.ts'
import { shareAmong } from './delegation-kit.ts'
import { GENESIS } from './protocol/kit.ts'

const { operators, shares, publicShares, publicKey } = shareAmong(4, 31415926535n)
const certified = encodeCertifiedBody({
  output: {
    ...GENESIS,
    members: operators.map((address) => ({ address, encryptionKey: new Uint8Array(32) })),
    publicShares: publicShares.map((share) => concatBytes(share, new Uint8Array(63))),
  },
  certificate: { signatures: [] },
})
const key = toHex(publicKey)
const reader = await createDelegationKey()
/** A block under the reader's key. */
const RSA_BYTES = 384
const bytes = (hex: string) => parseHex(hex) ?? new Uint8Array()

const readerKey = createPublicKey({
  key: Buffer.from(bytes(reader.encryptionPubKey)),
  format: 'der',
  type: 'spki',
})

/** What operators send to the reader: each block by node:crypto. */
function wrap(plaintext: Uint8Array): Uint8Array {
  return publicEncrypt({ key: readerKey, oaepHash: 'sha256' }, plaintext)
}

const combined = ({ ephemeralPubKey }: Delegable): Hex => {
  const partials = shares.map((share, i) => ({
    operator: operators[i] ?? '0x',
    partial: delegate(share, [bytes(ephemeralPubKey)]).partials[0] ?? new Uint8Array(),
  }))
  return toHex(wrap(combineDelegated(partials).subarray(1)))
}

type Liar = Partial<{ share: bigint; ephemeral: Uint8Array }>
const sealedBy = (
  { ephemeralPubKey }: Delegable,
  liars: Readonly<Record<number, Liar>> = {},
): Hex =>
  toHex(
    concatBytes(
      ...shares.map((share, i) => {
        const { ephemeral = bytes(ephemeralPubKey), ...lie } = liars[i] ?? {}
        const { partials, proof } = delegate(lie.share ?? share, [ephemeral])
        const [partial = new Uint8Array()] = partials
        const operator = operators[i] ?? '0x'
        return wrap(sealedPartial.encode({ operator, ephemeral, partial, proof }))
      }),
    ),
  )

const text = ({ data }: { data: Uint8Array }) => new TextDecoder().decode(data)
const { privateKey } = reader
const stored = encryptForKey({ publicKey: key, data: 'amount: 42' })

describe('decryptDelegated', () => {
  test('decrypts despite a Byzantine operator and identifies it, given the certified output', async () => {
    const other = bytes(encryptForKey({ publicKey: key, data: 'x' }).ephemeralPubKey)
    for (const lie of [{ share: 5n }, { ephemeral: other }]) {
      const input = { ...stored, privateKey, encryptedSharedSecret: sealedBy(stored, { 1: lie }) }
      await expect(decryptDelegated(input)).rejects.toMatchObject({ code: 'CIPHERTEXT_INVALID' })
      const opened = await decryptDelegated({ ...input, loadOutput: async () => certified })
      expect(text(opened)).toBe('amount: 42')
      expect(opened.liars).toEqual([operators[1]])
    }
  })

  test('decrypts despite a duplicate partial, or one forged in another operator’s name', async () => {
    const honest = sealedBy(stored)
    const twice: Hex = `${honest}${honest.slice(-2 * RSA_BYTES)}`
    const [operator = '0x'] = operators
    const { partials, proof } = delegate(5n, [bytes(stored.ephemeralPubKey)])
    const [partial = new Uint8Array()] = partials
    const forged = { operator, ephemeral: bytes(stored.ephemeralPubKey), partial, proof }
    const inItsName = toHex(concatBytes(bytes(honest), wrap(sealedPartial.encode(forged))))
    for (const encryptedSharedSecret of [twice, inItsName]) {
      const loadOutput = async () => certified
      const input = { ...stored, privateKey, encryptedSharedSecret, loadOutput }
      const opened = await decryptDelegated(input)
      expect([text(opened), opened.liars]).toEqual(['amount: 42', []])
    }
  })

  test('decrypts with a secret that a manager has combined', async () => {
    const opened = await decryptDelegated({
      ...stored,
      privateKey,
      encryptedSharedSecret: combined(stored),
    })
    expect(text(opened)).toBe('amount: 42')
  })

  test('decrypts with the operators’ sealed partials', async () => {
    const encryptedSharedSecret = sealedBy(stored)
    const opened = await decryptDelegated({ ...stored, privateKey, encryptedSharedSecret })
    expect(text(opened)).toBe('amount: 42')
    expect(opened.liars).toEqual([])
  })

  test('refuses the secret of another ciphertext, and a wrong private key', async () => {
    const other = encryptForKey({ publicKey: key, data: 'another' })
    const another = await createDelegationKey({ sealed: true })
    expect(another.encryptionPubKey.startsWith(`${SEALED_PREFIX}0x3082`)).toBe(true)
    const failures = [
      { ...stored, privateKey, encryptedSharedSecret: combined(other) },
      { ...stored, ...another, encryptedSharedSecret: combined(stored) },
    ]
    for (const input of failures)
      await expect(decryptDelegated(input)).rejects.toMatchObject({ code: 'CIPHERTEXT_INVALID' })
  })

  test.each([
    ['no hex', { iv: '0xzz' as Hex }],
    ['an answer of odd length', { encryptedSharedSecret: '0x1234' as Hex }],
    ['no answer', { encryptedSharedSecret: '0x' as Hex }],
  ])('input with %s gives REQUEST_INVALID', async (_, change) => {
    const input = { ...stored, privateKey, encryptedSharedSecret: combined(stored), ...change }
    await expect(decryptDelegated(input)).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
  })
})

const readAll = async (stream: ReadableStream<Uint8Array>) =>
  new Uint8Array(await new Response(stream).arrayBuffer())

test('a stream of any size comes back whole, and a cut-off one ends in an error', async () => {
  const data = new Uint8Array(300_000).map((_, i) => i % 251)
  const stream = await encryptStreamForKey({ publicKey: key, data: new Blob([data]).stream() })
  const file = await readAll(stream)
  const open = async (fileKey: Delegable) => {
    const encryptedSharedSecret = combined(fileKey)
    return (await decryptDelegated({ ...fileKey, privateKey, encryptedSharedSecret })).data
  }
  const read = async (content: Uint8Array<ArrayBuffer>) =>
    readAll(await decryptDelegatedStream(new Blob([content]).stream(), open))
  expect(equalBytes(await read(file), data)).toBe(true)
  await expect(read(file.slice(0, -70_000))).rejects.toThrow()
})

test('encryptForKey refuses malformed public keys', () => {
  for (const [publicKey, code] of [
    ['0x', 'POINT_INVALID'],
    [`0x05${'11'.repeat(32)}`, 'POINT_INVALID'],
    ['02zz', 'REQUEST_INVALID'],
  ] as const)
    expect(() => encryptForKey({ publicKey: publicKey as Hex, data: utf8ToBytes('x') })).toThrow(
      expect.objectContaining({ code }),
    )
})
