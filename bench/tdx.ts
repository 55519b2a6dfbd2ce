/**
 * How long the verification of TDX evidence takes: with nothing remembered, and again with the same
 * chain and collateral.
 * @module
 */

import { verifyTdx } from '../certs/intel/verify.ts'
import { parseWireTdxEvidence } from '../certs/intel/wire.ts'
import { createTdxAuthority } from '../test/kit/evidence/tdx.ts'
import type { Row } from './row.ts'
import { measureUnits } from './units.ts'

export async function tdxRows(): Promise<Row[]> {
  const now = Math.floor(Date.now() / 1000)
  const authority = await createTdxAuthority({ now })
  const rows: Row[] = []
  for (const version of [4, 5] as const) {
    const issued = await authority.issue({ version })
    // What is remembered belongs to one set of anchors: a copy of the set has forgotten everything.
    const cold = () => verifyTdx(issued, { ...authority.anchors }, now)
    rows.push(
      {
        name: `TDX v${version} quote with collateral, cold`,
        value: measureUnits(cold),
        unit: 'units',
        note: 'chain, collateral and revocation lists never seen before',
      },
      {
        name: `TDX v${version} quote with collateral, warm`,
        value: measureUnits(() => verifyTdx(issued, authority.anchors, now)),
        unit: 'units',
        note: 'two ECDSA P-256 verifications and the TCB evaluation',
      },
    )
  }
  const wire = (await authority.issue()).wire()
  rows.push({
    name: 'TDX wire form, parse',
    value: measureUnits(() => parseWireTdxEvidence(wire)),
    unit: 'units',
  })
  return rows
}
