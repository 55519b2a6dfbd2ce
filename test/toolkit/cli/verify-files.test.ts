/** `verify` with files as tools print and editors save them, and with NitroTPM documents. */
import { describe, expect, it } from 'vitest'
import { encodeSnpRoots } from '../../../certs/amd/anchors.ts'
import { openVcek } from '../../../certs/amd/vcek.ts'
import { encodeWireSnpEvidence } from '../../../certs/amd/wire.ts'
import { encodeWireAwsEvidence } from '../../../certs/aws/wire.ts'
import { encodeCertificatePem } from '../../../certs/x509/pem.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { bytesToHex, toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import { SIMULATED_INSTANCE, SIMULATED_PCR4 } from '../../../toolkit/sim/aws.ts'
import { amd, issueAws, nitro } from '../../certs/aws/kit.ts'
import { issueTdx } from '../../certs/intel/kit.ts'
import { runCli } from '../../kit/cli.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'
import { annotated, makeInitdata } from '../../kms/kit.ts'

const toml = makeInitdata()
const evidence = await issueAws(new Uint8Array(64), parseInitdata(toml).digest)
const [leaf = new Uint8Array()] = evidence.certificates
const pem = encodeCertificatePem(leaf)
const FILES = {
  'amd.json': encodeSnpRoots(amd.anchors),
  'aws.pem': nitro.anchors.roots.map(encodeCertificatePem).join(''),
  report: evidence.report,
  leaf,
  document: evidence.nitroTpm,
  wire: encodeWireAwsEvidence(evidence),
  initdata: annotated(toml),
  other: makeInitdata(undefined, { more: 'x' }),
}
const verify = async (line: string, files: Record<string, string | Uint8Array> = {}) => {
  const argv = ['verify', ...line.split(' '), '--json']
  const { code, out, err } = await runCli(
    argv,
    { ...FILES, ...files },
    { now: new Date(1000 * NOW) },
  )
  return { code, err: err.join('\n'), ...JSON.parse(out[0] ?? '{}') }
}
const [AMD, AWS] = ['--snp-roots amd.json', '--aws-roots aws.pem']
const utf16 = (text: string) => new Uint8Array(Buffer.from(`\ufeff${text}`, 'utf16le'))

describe.each<[string, Uint8Array, string]>([
  ['an SNP report', evidence.report, `--certificate leaf ${AMD}`],
  ['a TDX quote', (await issueTdx()).quote, '--at 2026-01-01'],
  ['a NitroTPM document', evidence.nitroTpm, AWS],
  ['JSON evidence', encodeWireSnpEvidence(evidence), AMD],
])('%s', (_, bytes, options) => {
  it('has the same verdict in hex and base64, however they were saved', async () => {
    const [hex, base64] = [bytesToHex(bytes), toBase64(bytes)]
    const expected = await verify(`file ${options}`, { file: bytes })
    expect(expected.checks).not.toEqual([])
    const wrapped = base64.replace(/.{76}/g, '$& \r\n')
    for (const file of [
      `${hex}\n`,
      `0x${hex.toUpperCase()}`,
      `"${hex}"\n`,
      wrapped,
      `\ufeff${base64}`,
      utf16(hex),
    ])
      expect(await verify(`file ${options}`, { file })).toEqual(expected)
  })
})

it('JSON evidence may have a byte order mark or be UTF-16', async () => {
  const json = new TextDecoder().decode(encodeWireSnpEvidence(evidence))
  for (const file of [utf8ToBytes(`\ufeff${json}\r\n`), utf16(json)])
    expect(await verify(`file ${AMD}`, { file })).toMatchObject({ code: 0 })
})

it.each<[string, string | Uint8Array]>([
  ['trailing blanks', pem.replaceAll('\n', '  \n')],
  ['indentation and CRLF', pem.replaceAll('\n', '\r\n\t')],
  ['one line', pem.replaceAll('\n', ' ')],
  ['text around it', `subject=CN = SEV-VLEK\n${pem}done\n`],
  ['UTF-16', utf16(pem)],
  ['bare base64', toBase64(leaf)],
])('a certificate with %s is read', async (_, leaf) => {
  expect(await verify(`report --certificate leaf ${AMD}`, { leaf })).toMatchObject({ code: 0 })
})

it('--certificate replaces a host’s outdated VCEK', async () => {
  const { anchors, issue } = await authorityOf()
  const {
    report,
    certificates: [leaf = new Uint8Array()],
  } = await issue()
  const { tcb } = openVcek(leaf, anchors).id
  const earlier = await issue({}, { leaf: { tcb: { ...tcb, snp: tcb.snp - 1 } } })
  const file = encodeWireSnpEvidence({ report, certificates: earlier.certificates })
  const files = { file, leaf, 'amd.json': encodeSnpRoots(anchors) }
  expect(await verify(`file ${AMD}`, files)).toMatchObject({ code: 1 })
  expect(await verify(`file --certificate leaf ${AMD}`, files)).toMatchObject({ code: 0 })
})

it('a truncated certificate is refused with file, line and cause', async () => {
  const { code, err } = await verify(`report --certificate leaf ${AMD}`, {
    leaf: `\n${pem.slice(0, 200)}`,
  })
  expect([code, err]).toEqual([2, expect.stringMatching(/leaf, line 2: .*truncated/)])
})

it.each([
  ['', /file is empty/],
  [' \r\n', /file is empty/],
  ['```json\n{}\n```\n', /Markdown fence/],
  ['// from node 3\n{ "attestation_report": {} }', /text before its JSON/],
  ['12:00:01 evidence: {"quote": "AA"}', /text before its JSON/],
  ['[{ "quote": "AA" }]', /JSON list/],
  ['{"kind":"evm","key":"00","signature":"00"}', /key proof.*--app.*--network/],
  ['{"data":1,"evidence":1,"initdata":1,"signature":1}', /attestation.*--app/],
])('the file %j is refused with its cause', async (file, cause) => {
  expect(await verify('file --certificate leaf', { file })).toMatchObject({
    code: 2,
    err: expect.stringMatching(cause),
  })
})

describe('a NitroTPM document', () => {
  const nitroTpm = { instanceId: SIMULATED_INSTANCE, pcrs: { 4: SIMULATED_PCR4 } }

  it.each(['wire initdata', 'document report initdata --certificate leaf'])(
    'is verified with its report: %s',
    async (line) => {
      expect(await verify(`${line} ${AMD} ${AWS}`)).toMatchObject({
        code: 0,
        binding: 'pcr8',
        evidence: { nitroTpm },
      })
      expect(await verify(`${line} ${AMD}`)).toMatchObject({
        code: 1,
        refusal: { details: { check: 'aws.root' } },
      })
    },
  )

  it('a NitroTPM document without a report gets an advisory, and a non-AWS root is flagged', async () => {
    expect(await verify(`document initdata ${AWS}`)).toMatchObject({
      code: 0,
      trust: expect.stringMatching(/^NOT AWS/),
      binding: 'pcr8',
      evidence: { ...nitroTpm, advisories: [{ id: 'document-only' }] },
    })
    expect(await verify(`document other ${AWS}`)).toMatchObject({
      code: 1,
      refusal: { code: 'INITDATA_MISMATCH' },
    })
  })

  it.each([
    `document --report-data ${'00'.repeat(64)}`,
    `report ${AWS}`,
    'document document',
    'aws.pem',
  ])('verify %s is a usage error', async (line) => {
    expect(await verify(line)).toMatchObject({ code: 2 })
  })
})
