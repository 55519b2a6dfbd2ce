import { expect, it } from 'vitest'
import { type Dealing, dealingContext } from '../../../sdk/protocol/dealing.ts'
import {
  dealerKeyOf,
  isMarked,
  markedEphemeralSecret,
  proveEphemeral,
  verifyEphemeral,
} from '../../../sdk/protocol/ephemeral.ts'
import { proveKnowledge, ristrettoPublicKey } from '../../../sdk/protocol/ristretto.ts'
import { NO_ENCRYPTION_KEY } from '../../../sdk/protocol/terms.ts'
import { mutantsOf } from '../../kms/epoch/mutants.ts'
import { seededRng } from '../../kms/epoch/sim-ports.ts'

const secrets = { ephemeral: markedEphemeralSecret(seededRng(1, 'r')), dealerKey: 11n }
const dealerKey = ristrettoPublicKey(secrets.dealerKey)
const bytes = (length: number, fill: number) => new Uint8Array(length).fill(fill)
const content = {
  attemptId: `0x${'a1'.repeat(32)}` as const,
  dealer: `0x${'d1'.repeat(20)}` as const,
  commitment: [bytes(96, 1), bytes(96, 2)],
  ephemeral: ristrettoPublicKey(secrets.ephemeral),
  constantProof: bytes(64, 3),
  shares: [bytes(48, 4), bytes(48, 5)],
}
const signature = new Uint8Array()
const dealing: Dealing = { ...content, possession: proveEphemeral(content, secrets), signature }
const context = dealingContext(content.attemptId, content.dealer)

it('the proof of a marked ephemeral key covers every other field of its dealing', () => {
  expect(isMarked(content.ephemeral)).toBe(true)
  expect(verifyEphemeral(dealing, dealerKey)).toBe(true)
  const accepted = mutantsOf(dealing).filter(({ value }) => verifyEphemeral(value, dealerKey))
  expect(accepted.map(({ name }) => name)).toEqual([])
})

it('a marked ephemeral key needs the dealer’s key, and a proof of version 0.3 is not enough', () => {
  const possession = proveKnowledge(secrets.ephemeral, context, 13n)
  expect(verifyEphemeral({ ...dealing, possession }, dealerKey)).toBe(false)
  expect(verifyEphemeral(dealing, ristrettoPublicKey(12n))).toBe(false)
  expect(verifyEphemeral(dealing, undefined)).toBe(false)
})

it('an unmarked ephemeral key has a proof of version 0.3', () => {
  const old = { ...dealing, ephemeral: ristrettoPublicKey(7n) }
  expect(isMarked(old.ephemeral)).toBe(false)
  expect(verifyEphemeral(old, undefined)).toBe(false)
  const possession = proveKnowledge(7n, context, 13n)
  expect(verifyEphemeral({ ...old, possession }, undefined)).toBe(true)
})

it('a dealer’s key is that of the terms, or else that of their predecessor', () => {
  const naming = (encryptionKey: Uint8Array) => ({
    members: [{ address: content.dealer, encryptionKey }],
  })
  const [now, before] = [naming(dealerKey), naming(bytes(32, 9))]
  expect(dealerKeyOf(content.dealer, now, before)).toEqual(dealerKey)
  expect(dealerKeyOf(content.dealer, { members: [] }, now)).toEqual(dealerKey)
  expect(dealerKeyOf(content.dealer, naming(NO_ENCRYPTION_KEY), undefined)).toBeUndefined()
})
