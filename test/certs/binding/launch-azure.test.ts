import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { type AllowedAzureImage, DEFAULT_AZURE_POLICY } from '../../../certs/azure/policy.ts'
import type { AzureGuest } from '../../../certs/azure/types.ts'
import { bindAzureInitdata, type NamedInitdata } from '../../../certs/binding/launch.ts'
import { type AzureFields, healthyVm, readRegisters } from '../../../toolkit/sim/azure-vm.ts'
import { refusalOf } from '../../kit/errors.ts'

const filled = (length: number, value: number) => new Uint8Array(length).fill(value)
const sha256 = (...parts: (string | Uint8Array)[]) => {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return new Uint8Array(hash.digest())
}
const PARAVISOR = filled(48, 0x1d)
const PCR4 = filled(32, 0x44)
const digest = sha256('initdata')
const initdata = { algorithm: 'sha256', digest }

/** A guest whose registers are those of a simulated vTPM. */
function guest(fields: Partial<AzureFields>): AzureGuest {
  const pcrs = readRegisters({ ...healthyVm({}), ...fields })
  return {
    hardware: { tee: 'snp', idKeyDigest: PARAVISOR, hostData: new Uint8Array(32) },
    vm: { id: '', secureBoot: true, tpmEnabled: true, consoleEnabled: false },
    userData: new Uint8Array(64),
    vtpm: { nonce: new Uint8Array(), pcrs, keySha256: '', resetCount: 0, clock: 0n },
  }
}
const BOTH = { enforcesInitdata: true, bindsInitdata: true }
const mismatch = { code: 'INITDATA_MISMATCH', details: { anchor: 'pcr8' } }

describe('PCR 8', () => {
  type Known = { paravisor?: Uint8Array; image?: Partial<AllowedAzureImage>; registers?: string }
  type Worth = { set: string; zero: string; checks?: [enforced: string, binds: string] }
  const nothing: Worth = { set: 'self', zero: 'self' }
  // The guest itself extends the register, and the paravisor keeps the registers that name the
  // guest. So the register is worth something only where the operator knows both.
  it.each<[string, Known, Worth]>([
    [
      'an image that enforces it',
      { image: { enforcesInitdata: true } },
      { set: 'launch', zero: 'self', checks: ['passed', 'not-applicable'] },
    ],
    [
      'an image that guards REPORT_DATA as well',
      { image: BOTH },
      { set: 'launch', zero: 'image', checks: ['passed', 'passed'] },
    ],
    ['an image that guards REPORT_DATA alone', { image: { bindsInitdata: true } }, nothing],
    ['an image that is known for neither', { image: {} }, nothing],
    ['another image', { image: { ...BOTH, pcr4: digest }, registers: '' }, nothing],
    ['an image without registers', { image: { ...BOTH, pcr4: undefined }, registers: '' }, nothing],
    ['a paravisor that nobody knows', { image: BOTH, paravisor: filled(48, 0x1e) }, nothing],
  ])(
    'reports what vouches for the initdata under %s',
    (_, { image = {}, paravisor = PARAVISOR, ...known }, worth) => {
      const registers = known.registers ?? (image.enforcesInitdata ? '4, 13' : '4')
      const entry = { pcr4: PCR4, enforcesInitdata: false, bindsInitdata: false, ...image }
      const policy = { ...DEFAULT_AZURE_POLICY, idKeyDigests: [paravisor], images: [entry] }
      const [enforced, binds] = worth.checks ?? ['not-applicable', 'not-applicable']
      const inputs = {
        registers,
        listed: String(image.pcr4 !== digest),
        paravisor: paravisor === PARAVISOR ? 'known' : 'unknown',
      }
      for (const isSet of [true, false])
        expect(
          bindAzureInitdata(guest(isSet ? { initdataDigest: digest } : {}), initdata, policy),
        ).toMatchObject({
          binding: isSet ? 'pcr8' : 'report_data',
          vouchedBy: isSet ? worth.set : worth.zero,
          imageEnforcesInitdata: enforced === 'passed',
          checks: [
            { name: 'initdata.pcr8', result: isSet ? 'passed' : 'not-applicable' },
            { name: 'initdata.enforced-by-image', result: enforced, inputs },
            { name: 'initdata.image-binds-initdata', result: binds, inputs },
          ],
        })
    },
  )

  const once = sha256(new Uint8Array(32), digest)
  const long = new Uint8Array(createHash('sha384').update('initdata').digest())
  it.each<[string, Partial<AzureFields>, NamedInitdata, unknown]>([
    ['the digest', { pcrs: new Map([[8, once]]) }, initdata, 'accepted'],
    ['another digest', { initdataDigest: filled(32, 9) }, initdata, mismatch],
    [
      'the digest twice',
      { pcrs: new Map([[8, once]]), initdataDigest: digest },
      initdata,
      mismatch,
    ],
    ['the digest as it is', { pcrs: new Map([[8, digest]]) }, initdata, mismatch],
    [
      'the first 32 bytes of a longer digest',
      { initdataDigest: long.slice(0, 32) },
      { algorithm: 'sha384', digest: long },
      'accepted',
    ],
    [
      'all of a longer digest',
      { initdataDigest: long },
      { algorithm: 'sha384', digest: long },
      mismatch,
    ],
  ])('compares the initdata with a PCR 8 extended with %s', (_, fields, about, expected) => {
    const bind = () => bindAzureInitdata(guest(fields), about, DEFAULT_AZURE_POLICY)
    expect(refusalOf(bind)).toEqual(expected)
  })

  it('the error says when a peer pod was booted without initdata', () => {
    // The text that cloud-api-adaptor v0.16 to v0.22 writes in that case (`generateDummyInitdata`).
    const toml = 'algorithm = "sha256"\nversion = "0.1.0"\n\n[data]\n"aa.toml" = \'\'\'\n\'\'\''
    const bind = (text: string) => () =>
      bindAzureInitdata(guest({ initdataDigest: sha256(text) }), initdata, DEFAULT_AZURE_POLICY)
    expect(bind(toml)).toThrow('the VM was booted without initdata')
    expect(bind('other')).toThrow('the vTPM was extended with other initdata')
  })
})
