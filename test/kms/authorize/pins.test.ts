import { describe, expect, it } from 'vitest'
import { verifySnp } from '../../../certs/amd/verify.ts'
import { azureOptions, findAzureImage } from '../../../certs/azure/policy.ts'
import type { AzureGuest } from '../../../certs/azure/types.ts'
import type { SnpClaims } from '../../../certs/evidence/types.ts'
import { appraiseEvidence } from '../../../certs/verify.ts'
import { enforceAppraisal } from '../../../kms/authorize/appraisal.ts'
import { factsOf } from '../../../kms/authorize/pod.ts'
import { startTrail } from '../../../kms/authorize/trail.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import { releaseDemand } from '../../../policy/judge/release.ts'
import { refusalOf } from '../../kit/errors.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'
import { makeRelease } from '../kit.ts'
import { operatorToml } from '../world.ts'

const authority = await authorityOf()
const { claims } = verifySnp(await authority.issue(), authority.anchors, NOW)

function byRelease(guest: SnpClaims, publicEnv: Record<string, string>): unknown {
  const facts = { method: 'eigenx-snp', ...factsOf(guest) }
  return refusalOf(() =>
    enforceAppraisal(startTrail(), releaseDemand(makeRelease({ publicEnv })), facts),
  )
}

describe('a guest launched before a firmware update', () => {
  const guest = { ...claims, tcb: { ...claims.tcb, launch: { ...claims.tcb.launch, snp: 1 } } }
  const tooOld = { code: 'TCB_TOO_OLD', details: { component: 'snp', required: 2, reported: 1 } }

  it.each([
    ['minimum_tcb.Milan.snp = 2', tooOld],
    ['tcb_floors = [{ product = "Milan", snp = 2, since = "2020-01-01", reason = "x" }]', tooOld],
    ['minimum_tcb.Milan.snp = 2\nminimum_launch_tcb.Milan.snp = 1', 'accepted'],
  ])('evaluates an outdated launch TCB under %s', (toml, expected) => {
    const settings = decisionSettings(
      parseKmsConfig(operatorToml(undefined, `[attestation]\n${toml}`)),
    )
    expect(refusalOf(() => appraiseEvidence(guest, settings, NOW))).toEqual(expected)
  })

  it('a launch TCB below the release’s floor is refused', () => {
    expect(byRelease(guest, { EIGENX_TEE_MINIMUM_SNP_TCB: 'Milan=snp2' })).toEqual(tooOld)
  })
})

it('EIGENX_TEE_MACHINES matches the CSP_ID of one AWS region', () => {
  const cspId = 'CN=cc-us-east-2.amazonaws.com'
  const pin = (value: string) =>
    byRelease({ ...claims, signer: 'VLEK', cspId }, { EIGENX_TEE_MACHINES: value })
  expect(pin(cspId)).toBe('accepted')
  expect(pin('CN=cc-eu-west-1.amazonaws.com')).toMatchObject({ code: 'EVIDENCE_NOT_ALLOWED' })
})

it.each([
  [{}, 0, true],
  [{}, 1, false],
  [{ pcr13: '01'.repeat(32) }, 1, true],
  [{ enforcesInitdata: false }, 1, true],
])('an enforcing Azure image with %o matches PCR 13 of bytes %i: %s', (more, byte, matches) => {
  const zero = '00'.repeat(32)
  const images = azureOptions.images.parse([
    { pcr4: zero, pcr11: zero, pcr12: zero, enforcesInitdata: true, ...more },
  ])
  const pcrs: readonly Uint8Array[] = Array.from({ length: 24 }, (_, index) =>
    new Uint8Array(32).fill(index === 13 ? byte : 0),
  )
  expect(findAzureImage({ vtpm: { pcrs } } as AzureGuest, images) !== undefined).toBe(matches)
})
