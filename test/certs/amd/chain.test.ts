import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import {
  AttributeValue,
  BasicConstraints,
  type Certificate,
  Extensions,
  type Name,
} from '@peculiar/asn1-x509'
import { describe, expect, it } from 'vitest'
import type { SnpTrustAnchors } from '../../../certs/amd/anchors.ts'
import { findLeaf } from '../../../certs/amd/chain.ts'
import { verifySnp } from '../../../certs/amd/verify.ts'
import { refusalOf } from '../../kit/errors.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'
import { rewrite } from '../x509/rewrite.ts'
import { flipBit, issue, malformed } from './kit.ts'

const leafOf = async (hwid: number) => {
  const chipId = new Uint8Array(64).fill(hwid)
  const { evidence } = await issue({ chipId })
  return evidence.certificates[0] ?? new Uint8Array()
}

describe('a trust anchor', () => {
  type Edit = (certificate: Certificate) => unknown
  const named = (name: Name, commonName: string) => {
    const attribute = name.flat().find(({ type }) => type === '2.5.4.3')
    if (attribute !== undefined) attribute.value = new AttributeValue({ utf8String: commonName })
  }
  const without = (oid: string) => (certificate: Certificate) => {
    const { tbsCertificate: tbs } = certificate
    tbs.extensions = new Extensions(tbs.extensions?.filter(({ extnID }) => extnID !== oid))
  }
  const config = { code: 'CONFIG_INVALID', details: { path: 'anchors.Milan.ask' } }

  it.each<[string, 'ark' | 'ask', Edit, unknown, ('ark' | 'asvk')?]>([
    ['as AMD has it', 'ark', () => undefined, 'accepted'],
    ['a root that does not sign itself', 'ark', () => undefined, config, 'asvk'],
    ['a root called otherwise', 'ark', ({ tbsCertificate: t }) => named(t.subject, 'ARK'), config],
    ['a root of another issuer', 'ark', ({ tbsCertificate: t }) => named(t.issuer, 'ARK'), config],
    ['an ASK of another issuer', 'ask', ({ tbsCertificate: t }) => named(t.issuer, 'ARK'), config],
    [
      'a root that says nothing of its use',
      'ark',
      without('2.5.29.15'),
      malformed('ark.authority extensions'),
    ],
    [
      'an ASK that may have authorities below it',
      'ask',
      ({ tbsCertificate: { extensions } }) => {
        const constraints = extensions?.find(({ extnID }) => extnID === '2.5.29.19')
        const value = AsnConvert.serialize(new BasicConstraints({ cA: true, pathLenConstraint: 1 }))
        Object.assign(constraints ?? {}, { extnValue: new OctetString(value) })
      },
      config,
    ],
  ])('validates a trust anchor that is %s', async (_, role, edit, expected, signer = 'ark') => {
    const leaf = await leafOf(0xc1)
    const { certificates, keys } = await authorityOf()
    const changed = rewrite(certificates[role], edit, keys[signer].privateKey)
    const anchors: SnpTrustAnchors = new Map([['Milan', [{ ...certificates, [role]: changed }]]])
    expect(refusalOf(() => findLeaf(leaf, anchors)?.verify())).toEqual(expected)
  })

  it('refuses an ASK named for another product, even if it is the leaf’s issuer', async () => {
    const { evidence } = await issue({}, { leaf: { issuer: 'SEV-Rome' } })
    const { certificates, keys } = await authorityOf()
    const rename: Edit = ({ tbsCertificate: t }) => named(t.subject, 'SEV-Rome')
    const ask = rewrite(certificates.ask, rename, keys.ark.privateKey)
    const anchors: SnpTrustAnchors = new Map([['Milan', [{ ...certificates, ask }]]])
    expect(refusalOf(() => verifySnp(evidence, anchors, NOW))).toEqual(config)
  })
})

describe('the cache of verified certificates', () => {
  it('caches a certificate only after its signature was verified', async () => {
    const leaf = await leafOf(0xc1)
    const { anchors } = await authorityOf()
    const fresh: SnpTrustAnchors = new Map(anchors)
    const first = findLeaf(leaf, fresh)
    expect(findLeaf(leaf, fresh)).not.toBe(first)
    const verified = first?.verify()
    expect(verified?.leaf.kind).toBe('VCEK')
    expect(findLeaf(leaf, fresh)?.verify()).toBe(verified)
  })

  it('does not cache a certificate that AMD did not sign', async () => {
    const leaf = await leafOf(0xc1)
    const forged = flipBit(leaf, leaf.length * 8 - 1)
    const { anchors } = await authorityOf()
    const found = findLeaf(forged, anchors)
    expect(found?.verify()).toBeUndefined()
    expect(findLeaf(forged, anchors)).not.toBe(found)
    expect(findLeaf(forged, anchors)?.verify()).toBeUndefined()
  })

  it('each set of trust anchors has its own cache', async () => {
    const leaf = await leafOf(0xc1)
    const { anchors } = await authorityOf()
    const [one, two]: SnpTrustAnchors[] = [new Map(anchors), new Map(anchors)]
    if (one === undefined || two === undefined) throw new Error('two sets')
    const verified = findLeaf(leaf, one)?.verify()
    expect(findLeaf(leaf, two)?.verify()).not.toBe(verified)
    expect(findLeaf(leaf, one)?.verify()).toBe(verified)
  })
})
