import { expect, it } from 'vitest'
import { verifyAzureTdx } from '../../../certs/azure/verify.ts'
import { NOW } from '../../kit/snp-authority.ts'
import { survivingFlips } from '../../tools/evidence/flips.ts'
import { tdxVm } from './kit.ts'

/**
 * Of the TDREPORT, which starts at 0x20: no remote verifier can check the MAC and CPUSVN, and
 * nobody reads them.
 */
const UNCHECKED = [
  { name: 'CPUSVN', from: 0x20 + 16, to: 0x20 + 32 },
  { name: 'MAC', from: 0x20 + 224, to: 0x20 + 256 },
]

/** Each byte has a bit among them, and all eight places in a byte have their turn. */
const STRIDE = 7

it('sampled bit flips in an Azure TDX report are refused, except where only the CPU can check', async () => {
  const { machine, authority } = await tdxVm()
  const evidence = await machine.issue()
  const survivors = survivingFlips(
    evidence.hclReport,
    (hclReport) => verifyAzureTdx({ ...evidence, hclReport }, authority.anchors, NOW),
    STRIDE,
  )
  const unchecked = UNCHECKED.flatMap(({ from, to }) =>
    Array.from({ length: 8 * (to - from) }, (_, bit) => 8 * from + bit),
  )
  expect(survivors).toEqual(unchecked.filter((bit) => bit % STRIDE === 0))
}, 300_000)
