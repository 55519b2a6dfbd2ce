import { X509Certificate } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { AMD_ANCHORS } from '../../../certs/amd/anchors.ts'
import { verifySnp } from '../../../certs/amd/verify.ts'
import { refusalOf } from '../errors.ts'
import { authorityOf, NOW } from '../snp-authority.ts'

describe('a simulated authority', () => {
  it('simulated evidence verifies under its own anchors, and not under AMD’s', async () => {
    const authority = await authorityOf('Genoa', 'VLEK')
    const evidence = await authority.issue({ vmpl: 1 })
    expect(verifySnp(evidence, authority.anchors, NOW).claims.vmpl).toBe(1)
    expect(refusalOf(() => verifySnp(evidence, AMD_ANCHORS, NOW))).toMatchObject({
      code: 'EVIDENCE_INVALID',
      details: { check: 'snp.leaf-signature' },
    })
  })

  it('simulated roots of two key sets have the same subject and different keys', async () => {
    const one = (await authorityOf('Milan', 'VCEK', 'default')).certificates.ark
    const other = (await authorityOf('Milan', 'VCEK', 'look-alike')).certificates.ark
    const [a, b] = [new X509Certificate(one), new X509Certificate(other)]
    expect(a.subject).toBe(b.subject)
    expect(a.publicKey.equals(b.publicKey)).toBe(false)
    expect(a.verify(b.publicKey)).toBe(false)
  })

  it('gives the same certificate to reports of one TCB and chip', async () => {
    const authority = await authorityOf()
    const [one, two] = await Promise.all([authority.issue(), authority.issue({ guestSvn: 1 })])
    expect(one.certificates).toEqual(two.certificates)
    const tcb = { bootloader: 1, tee: 0, snp: 1, microcode: 1 }
    const other = await authority.issue({
      reportedTcb: tcb,
    })
    expect(other.certificates).not.toEqual(one.certificates)
  })
})
