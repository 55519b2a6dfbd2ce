/** Documents that AWS signed, where they are at hand. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { AWS_ANCHORS } from '../../../certs/aws/anchors.ts'
import { IMPLIED_PCRS } from '../../../certs/aws/policy.ts'
import { verifyNitroTpm } from '../../../certs/aws/verify.ts'
import { findImage } from '../../../certs/cloud-tpm/images.ts'
import { runCli } from '../../kit/cli.ts'
import { refusalOf } from '../../kit/errors.ts'
import { sharedVectors } from '../../kit/shared-vectors.ts'

const folder = sharedVectors('nitrotpm')
const read = (name: string) => new Uint8Array(readFileSync(join(folder ?? '', `${name}.cbor`)))
const AT = '2026-02-03T10:12:02Z'
const now = Date.parse(AT) / 1000

describe.skipIf(folder === undefined)('genuine NitroTPM documents', () => {
  const genuine = {
    accepted: true,
    trust: 'aws',
    evidence: { tee: 'nitrotpm', pcrs: { 4: expect.stringMatching(/^1a1f166e/) } },
  }
  const refused = (check: string) => ({
    accepted: false,
    refusal: { code: 'EVIDENCE_INVALID', details: { check } },
  })

  it.each([
    ['document-2026-02-03', AT, 0, genuine],
    ['document-2026-02-02', '2026-02-02T07:28:28Z', 0, genuine],
    ['document-2026-02-03', '2026-02-03T14:12:02Z', 1, refused('aws.chain-validity')],
    ['enclave-not-tpm', '2025-12-25T13:15:37Z', 1, refused('aws.document-kind')],
  ])(
    'the verify command gives the expected verdict for %s at %s',
    async (name, at, exit, expected) => {
      const { code, out } = await runCli(['verify', 'file', '--at', at, '--json'], {
        file: read(name),
      })
      expect(JSON.parse(out.join('\n'))).toMatchObject(expected)
      expect(code).toBe(exit)
    },
  )

  it('match an entry that names only their PCR 4', () => {
    const { pcrs } = verifyNitroTpm(read('document-2026-02-03'), AWS_ANCHORS, now)
    const entry = { pcr4: pcrs[4] ?? new Uint8Array(), enforcesInitdata: true }
    expect(findImage(pcrs, [entry], IMPLIED_PCRS)).toBe(entry)
  })

  it('are refused with a bit changed in any byte, or any bit of the unsigned envelope', () => {
    const document = read('document-2026-02-03')
    const signatureHead = document.length - 98
    const accepted = [...document.entries()].flatMap(([at, byte]) => {
      const isEnvelope = at < 10 || at === signatureHead || at === signatureHead + 1
      const bits = isEnvelope ? [0, 1, 2, 3, 4, 5, 6, 7] : [at % 8]
      return bits
        .map((bit) => document.with(at, byte ^ (1 << bit)))
        .filter(
          (changed) => refusalOf(() => verifyNitroTpm(changed, AWS_ANCHORS, now)) === 'accepted',
        )
        .map(() => at)
    })
    expect(accepted).toEqual([])
  }, 120_000)
})
