/**
 * `verify` on evidence of Azure's confidential VMs: simulated, and the genuine samples where they
 * lie.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { encodeSnpRoots } from '../../../certs/amd/anchors.ts'
import { azureNonce } from '../../../certs/azure/binding.ts'
import { encodeTdxRoots } from '../../../certs/intel/anchors.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import type { Verification } from '../../../toolkit/cli/verify-summary.ts'
import { snpVm, tdxVm } from '../../certs/azure/kit.ts'
import { encodeAzureSnpJson, encodeAzureTdxJson } from '../../kit/azure-evidence.ts'
import { runCli } from '../../kit/cli.ts'
import { sharedVectors } from '../../kit/shared-vectors.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'
import { selectVariants } from '../../kit/variants.ts'
import { annotated, makeInitdata } from '../../kms/kit.ts'

const now = new Date(NOW * 1000)
const REPORT_DATA = new Uint8Array(64).fill(7)
const document = annotated(makeInitdata())
const other = annotated(makeInitdata(undefined, { 'extra.toml': 'a = 1' }))

let files: Record<string, string | Uint8Array>
beforeAll(async () => {
  const { machine, authority } = await tdxVm()
  const nonce = azureNonce(REPORT_DATA)
  const initdataDigest = parseInitdata(document).digest
  const vm = await snpVm()
  files = {
    'roots.json': encodeSnpRoots((await authorityOf()).anchors),
    'roots.pem': encodeTdxRoots(authority.anchors),
    'snp-0.json': encodeAzureSnpJson(await vm.issue({ version: 0, nonce, initdataDigest })),
    'snp-2.json': encodeAzureSnpJson(await vm.issue({ version: 2, nonce, initdataDigest })),
    'plain.json': encodeAzureSnpJson(await vm.issue({ nonce })),
    'unsafe.json': encodeAzureSnpJson(await vm.issue({ secureBoot: false })),
    'tdx-0.json': encodeAzureTdxJson(await machine.issue({ version: 0, nonce, initdataDigest })),
    'tdx-2.json': encodeAzureTdxJson(await machine.issue({ version: 2, nonce, initdataDigest })),
    document,
    other,
  }
})

const verify = async (...argv: string[]) => {
  const result = await runCli(['verify', ...argv, '--json'], files, { now })
  const text = result.out[0]
  return { ...result, json: (text === undefined ? undefined : JSON.parse(text)) as Verification }
}
const rootsOf = (name: string) =>
  name.startsWith('tdx') ? ['--tdx-roots', 'roots.pem'] : ['--snp-roots', 'roots.json']
const reportData = ['--report-data', bytesToHex(REPORT_DATA)]

const FILES = ['snp-0.json', 'snp-2.json', 'tdx-0.json', 'tdx-2.json']

describe.each(selectVariants(FILES, (name) => name.endsWith('2.json')))('%s', (name) => {
  it('evidence is accepted with the initdata in PCR 8 and the required report data', async () => {
    const { code, json } = await verify(name, 'document', ...rootsOf(name), ...reportData)
    expect(json.refusal).toBeUndefined()
    expect(code).toBe(0)
    expect(json).toMatchObject({ accepted: true, binding: 'pcr8' })
    expect(json.evidence).toMatchObject({
      tee: name.startsWith('tdx') ? 'az-tdx-vtpm' : 'az-snp-vtpm',
      secureBoot: true,
      nonce: bytesToHex(azureNonce(REPORT_DATA)),
      pcrs: { 4: '44'.repeat(32), 8: expect.stringMatching(/^[0-9a-f]{64}$/), 11: 'bb'.repeat(32) },
    })
    const names = json.checks.filter(({ result }) => result === 'passed').map((check) => check.name)
    for (const wanted of ['azure.quote-signature', 'initdata.pcr8', 'report-data.equals-demanded'])
      expect(names).toContain(wanted)
  })

  it('evidence is refused with other initdata or report data, or under the vendor’s roots', async () => {
    const wrong = ['--report-data', '00'.repeat(64)]
    expect((await verify(name, 'other', ...rootsOf(name))).json.refusal?.code).toBe(
      'INITDATA_MISMATCH',
    )
    expect((await verify(name, ...rootsOf(name), ...wrong)).json.refusal?.code).toBe(
      'REPORT_DATA_MISMATCH',
    )
    expect((await verify(name)).json.refusal?.code).toBe('EVIDENCE_INVALID')
  })
})

describe('an Azure VM', () => {
  it('initdata is refused if PCR 8 does not anchor it', async () => {
    const { code, json } = await verify('plain.json', 'document', ...rootsOf('snp'))
    expect(code).toBe(1)
    expect(json.refusal).toMatchObject({ code: 'INITDATA_MISMATCH' })
  })

  it('an Azure VM without Secure Boot is accepted with an advisory', async () => {
    const { json } = await verify('unsafe.json', ...rootsOf('snp'))
    expect(json.accepted).toBe(true)
    expect(json.evidence?.advisories.at(-1)).toMatchObject({ id: 'no-secure-boot' })
  })

  it('the text output shows the Secure Boot state and the hardware product', async () => {
    const argv = ['verify', 'snp-2.json', ...rootsOf('snp')]
    const { out } = await runCli(argv, files, { now })
    expect(out.join('\n')).toMatch(/secure boot +true/)
    expect(out.join('\n')).toMatch(/hardware product +Milan/)
  })
})

const vectors = sharedVectors('evidence')
describe.skipIf(vectors === undefined)('genuine samples', () => {
  it.each(['az-snp-evidence-v0-trustee.json', 'az-snp-evidence-genoa-trustee.json'])(
    '%s is accepted under AMD’s roots',
    async (name) => {
      const sample = new Uint8Array(readFileSync(join(vectors ?? '', 'azure', name)))
      const { code, out } = await runCli(
        ['verify', 'sample', '--json', '--at', '2026-07-01'],
        { sample },
        { now },
      )
      expect(code, out.join('\n')).toBe(0)
      expect(JSON.parse(out.join('\n'))).toMatchObject({ trust: 'amd' })
    },
  )
})
