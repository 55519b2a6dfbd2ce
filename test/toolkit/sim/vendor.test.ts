import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseAaSnpEvidence } from '../../../certs/amd/agent-json.ts'
import { AMD_ANCHORS } from '../../../certs/amd/anchors.ts'
import { verifySnp } from '../../../certs/amd/verify.ts'
import { parseAaTdxEvidence } from '../../../certs/intel/agent-json.ts'
import { INTEL_ANCHORS } from '../../../certs/intel/anchors.ts'
import { verifyTdx } from '../../../certs/intel/verify.ts'
import { createAmd } from '../../../toolkit/sim/amd.ts'
import { createIntel } from '../../../toolkit/sim/intel.ts'
import { createVendor } from '../../../toolkit/sim/vendor.ts'
import { refusalOf } from '../../kit/errors.ts'

/** 2026-06-01T00:00:00Z */
const NOW = 1_780_272_000
const reportData = new Uint8Array(64).fill(1)

describe('a simulated CPU vendor', () => {
  it('simulated SEV-SNP evidence verifies under its own roots, and not under AMD’s', async () => {
    const amd = await createAmd(NOW)
    const hostData = new Uint8Array(32).fill(2)
    const launch = { digest: hostData, debug: false }
    const evidence = parseAaSnpEvidence(amd.attest(launch, reportData))
    const { claims } = verifySnp(evidence, amd.anchors, NOW)
    expect(claims).toMatchObject({ product: 'Milan', signer: 'VCEK', reportData, hostData })
    expect(refusalOf(() => verifySnp(evidence, AMD_ANCHORS, NOW))).toMatchObject({
      details: { check: 'snp.leaf-signature' },
    })
  })

  it('simulated TDX evidence verifies under its own roots, and not under Intel’s', async () => {
    const intel = await createIntel(NOW)
    const mrConfigId = new Uint8Array(48).fill(2)
    const answer = intel.attest({ digest: mrConfigId, debug: false }, reportData)
    const { collateral } = intel
    const evidence = { quote: parseAaTdxEvidence(answer).quote, collateral }
    const { claims } = verifyTdx(evidence, intel.anchors, NOW)
    expect(claims).toMatchObject({ tcb: { status: 'UpToDate' }, reportData, mrConfigId })
    expect(refusalOf(() => verifyTdx(evidence, INTEL_ANCHORS, NOW))).toMatchObject({
      code: 'EVIDENCE_INVALID',
    })
  })
})

it.each(['snp', 'tdx'] as const)('a devnet on %s starts again in its folder', async (tee) => {
  const folder = await mkdtemp(join(tmpdir(), 'vendor-'))
  const vendor = await createVendor(tee)
  const first = await vendor.equip(folder)
  expect(await vendor.equip(folder)).toEqual(first)
  await rm(folder, { recursive: true })
})
