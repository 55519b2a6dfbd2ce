/**
 * How long the verification of SEV-SNP evidence takes: with nothing remembered, and again with the
 * same certificate.
 * @module
 */

import { parseAaSnpEvidence } from '../certs/amd/agent-json.ts'
import type { SnpTrustAnchors } from '../certs/amd/anchors.ts'
import { verifySnp } from '../certs/amd/verify.ts'
import { parseWireSnpEvidence } from '../certs/amd/wire.ts'
import { createSnpAuthority, makeSnpKeys } from '../test/kit/evidence/snp.ts'
import type { Row } from './row.ts'
import { measureUnits } from './units.ts'

export async function evidenceRows(): Promise<Row[]> {
  const now = Math.floor(Date.now() / 1000)
  const keys = await makeSnpKeys()
  const rows: Row[] = []
  for (const kind of ['VCEK', 'VLEK'] as const) {
    const authority = await createSnpAuthority({ product: 'Genoa', kind, now, keys })
    const issued = await authority.issue()
    // What is remembered belongs to one set of anchors: a copy of the set has forgotten everything.
    const cold = () => {
      const anchors: SnpTrustAnchors = new Map(authority.anchors)
      verifySnp(issued, anchors, now)
    }
    rows.push(
      {
        name: `SNP ${kind} evidence, cold`,
        value: measureUnits(cold),
        unit: 'units',
        note: 'certificate and authorities never seen before',
      },
      {
        name: `SNP ${kind} evidence, warm`,
        value: measureUnits(() => verifySnp(issued, authority.anchors, now)),
        unit: 'units',
        note: 'one ECDSA P-384 verification',
      },
    )
    if (kind === 'VCEK') {
      const wire = issued.wire()
      const json = issued.aaJson()
      rows.push(
        {
          name: 'SNP wire form, parse',
          value: measureUnits(() => parseWireSnpEvidence(wire)),
          unit: 'units',
        },
        {
          name: 'SNP agent JSON, parse',
          value: measureUnits(() => parseAaSnpEvidence(json)),
          unit: 'units',
        },
      )
    }
  }
  return rows
}
