/**
 * Bits all over what is signed or sealed, flipped: none may be accepted, none may crash.
 * `npm run check:evidence` flips every bit, which takes some minutes.
 */
import { expect, it } from 'vitest'
import { encodePckExtension, parsePckExtension } from '../../../certs/intel/pck.ts'
import { partialSign, publicShareOf } from '../../../sdk/crypto/bls.ts'
import { decryptWithAppKey, encryptForApp } from '../../../sdk/crypto/ibe.ts'
import { SIM_PCK } from '../../../toolkit/sim/intel.ts'
import { flipBit } from '../../certs/amd/kit.ts'
import { refusalOf } from '../../kit/errors.ts'
import { survivingFlips } from './flips.ts'
import { GENUINE_SECTIONS } from './genuine-sections.ts'
import { MADE_SECTIONS } from './made-sections.ts'

const timeout = 300_000
/** No field of eight bytes is left out, and all eight places in a byte have their turn. */
const STRIDE = 61

it.each([...GENUINE_SECTIONS, ...MADE_SECTIONS])(
  '$name: verification gives the expected verdicts, also for sampled bit flips',
  { timeout },
  async ({ run }) => {
    expect(await run(STRIDE)).toMatchObject({ wrong: 0 })
  },
)

it('a sealed envelope fails to decrypt with a bit flipped in any byte', { timeout }, () => {
  const [appId, secret] = ['0x144c00000000000000000000000000000000099c', 424242n]
  const masterPublicKey = publicShareOf(secret)
  const appKey = partialSign(secret, appId)
  const envelope = encryptForApp({ masterPublicKey, appId, plaintext: Uint8Array.of(42) })
  const open = (ciphertext: Uint8Array) => decryptWithAppKey({ appKey, appId, ciphertext })
  expect(survivingFlips(envelope, open, 7)).toEqual([])
})

it('an SGX extension with a flipped bit is refused, or re-encodes to the same bytes', {
  timeout,
}, () => {
  const der = encodePckExtension(SIM_PCK)
  for (let bit = 0; bit < 8 * der.length; bit += 7) {
    const flipped = flipBit(der, bit)
    if (refusalOf(() => parsePckExtension(flipped)) === 'accepted')
      expect(encodePckExtension(parsePckExtension(flipped))).toEqual(flipped)
  }
})
