/**
 * `verify --config`: kept evidence of simulated hardware under the settings of several operators.
 */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { encodeSnpRoots } from '../../../certs/amd/anchors.ts'
import { encodeTdxRoots } from '../../../certs/intel/anchors.ts'
import { encodeTdxCollateral } from '../../../certs/intel/collateral-bundle.ts'
import type { OperatorVerdict } from '../../../toolkit/cli/verify-config.ts'
import { snpVm, tdxVm } from '../../certs/azure/kit.ts'
import { makeList } from '../../certs/x509/crl-kit.ts'
import { encodeAzureSnpJson, encodeAzureTdxJson } from '../../kit/azure-evidence.ts'
import { runCli } from '../../kit/cli.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { makeBody, makeRsa } from '../../kms/kit.ts'
import { KNOWN_IMAGE, operatorToml } from '../../kms/world.ts'

const AT = '2026-06-01T01:00:00Z'
const AZURE = `[attestation.azure]
id_key_digests = ["${'1d'.repeat(48)}"]
mrtds = ["${'7d'.repeat(48)}"]`
const METHODS = 'methods = ["eigenx-snp", "eigenx-tdx", "az-snp-vtpm", "az-tdx-vtpm"]'

let folder: string
let kept: Record<string, string | Uint8Array>
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'verify-config-'))
  for (const name of ['lists', 'collateral']) await mkdir(join(folder, name))
  const [snp, { machine, authority }] = await Promise.all([authorityOf(), tdxVm()])
  await writeFile(join(folder, 'snp.json'), encodeSnpRoots(snp.anchors))
  await writeFile(join(folder, 'tdx.pem'), encodeTdxRoots(authority.anchors))
  await writeFile(join(folder, 'lists', 'vcek-milan.crl'), await makeList({ revoked: ['010001'] }))
  const tdx = await authority.issue()
  const bundle = JSON.stringify(encodeTdxCollateral(tdx.collateral))
  await writeFile(join(folder, 'collateral', 'a.json'), bundle)
  const lookAlike = await authorityOf('Milan', 'VCEK', 'look-alike')
  const request = await makeBody(snp, { rsa: makeRsa() })
  kept = {
    'az-snp.json': encodeAzureSnpJson(await (await snpVm()).issue()),
    'az-tdx.json': encodeAzureTdxJson(await machine.issue()),
    'broken.json': '{',
    'forged.json': (await lookAlike.issue()).aaJson(),
    'owner.json': JSON.stringify({ ...request, attestation_method: 'ecdsa' }),
    'request.json': JSON.stringify(request),
    'snp-agent.json': (await snp.issue()).aaJson(),
    'snp-wire.json': (await snp.issue()).wire(),
    'tdx-agent.json': tdx.aaJson(),
    'tdx-wire.json': tdx.wire(),
  }
})
afterAll(() => rm(folder, { recursive: true }))

async function config(name: string, attestation: string, tables = ''): Promise<string> {
  const file = join(folder, name)
  const roots = '[development]\nsnp_roots_file = "snp.json"\ntdx_roots_file = "tdx.pem"'
  await writeFile(
    file,
    operatorToml(undefined, `[attestation]\n${attestation}\n${tables}\n${AZURE}\n${roots}`),
  )
  return file
}

const verify = (file: string, ...argv: string[]) =>
  runCli(['verify', '--config', file, '--at', AT, ...argv], kept)
const judge = async (file: string, ...argv: string[]): Promise<OperatorVerdict[]> => {
  const { out } = await verify(file, ...Object.keys(kept), '--json', ...argv)
  return JSON.parse(out[0] ?? '')
}
const verdicts = async (file: string, ...argv: string[]) =>
  Object.fromEntries(
    (await judge(file, ...argv)).map(({ file: name, verdict, refusal, checks }) => {
      const failed = checks.find(({ result }) => result === 'failed')?.name
      return [name, [verdict, refusal?.code, failed].filter((part) => part !== undefined).join(' ')]
    }),
  )

const OPEN = 'allow_self_asserted_initdata = true'
const FORGED = 'refused EVIDENCE_INVALID snp.leaf-signature'
const SAME = {
  'broken.json': 'refused EVIDENCE_MALFORMED',
  'forged.json': FORGED,
  'owner.json': 'skipped',
}

describe('verify --config', () => {
  it('verifies evidence of every method in every form, as the operator would', async () => {
    const tables = '[attestation.tdx]\ncollateral_dir = "collateral"'
    const file = await config('open.toml', `${METHODS}\n${OPEN}`, tables)
    expect(await verdicts(file)).toEqual({
      ...SAME,
      'az-snp.json': 'accepted',
      'az-tdx.json': 'accepted',
      'request.json': 'accepted',
      'snp-agent.json': 'accepted',
      'snp-wire.json': 'accepted',
      'tdx-agent.json': 'accepted',
      'tdx-wire.json': 'accepted',
    })
  })

  it('shows what other settings would change', async () => {
    const lists = 'crl_dir = "lists"\nrequire_crl = true'
    const revoked = 'refused EVIDENCE_INVALID snp.crl.intermediate'
    expect(await verdicts(await config('lists.toml', `${METHODS}\n${lists}`))).toMatchObject({
      'az-snp.json': revoked,
      'request.json': revoked,
      'snp-wire.json': revoked,
      'tdx-agent.json': 'refused COLLATERAL_UNAVAILABLE tdx.collateral',
      'tdx-wire.json': 'accepted',
    })
    expect(await verdicts(await config('few.toml', ''))).toMatchObject({
      'az-snp.json': 'refused METHOD_DISABLED',
      'tdx-wire.json': 'refused METHOD_DISABLED',
      'snp-wire.json': 'accepted',
      'request.json': 'refused BINDING_TOO_WEAK operator.self-asserted-initdata',
    })
  })

  it('verifies a key request offline, and reports its initdata binding and marks', async () => {
    const file = await config('known.toml', '', KNOWN_IMAGE)
    const request = (await judge(file)).find((verdict) => verdict.file === 'request.json')
    expect(request).toMatchObject({
      verdict: 'accepted',
      method: 'eigenx-snp',
      binding: 'host_data',
      marks: [],
    })
    expect(request?.checks.at(-1)?.name).toBe('initdata.image-binds-initdata')
  })

  it('--at verifies as of the given time', async () => {
    const file = await config('time.toml', `${METHODS}\n${OPEN}`)
    expect(await verdicts(file, '--at', '2026-08-01')).toMatchObject({
      'tdx-wire.json': 'refused EVIDENCE_INVALID tdx.tcb-info.validity',
      'snp-wire.json': 'accepted',
    })
  })

  it('prints a table, and ends with 1 when something is refused', async () => {
    const file = await config('table.toml', `${METHODS}\n${OPEN}`)
    const { code, out } = await verify(file, 'request.json', 'forged.json')
    expect(code).toBe(1)
    expect(out).toEqual([
      expect.stringMatching(/^FILE +METHOD +VERDICT +WHY$/),
      expect.stringMatching(/^request\.json +eigenx-snp +accepted +bound by host_data/),
      expect.stringMatching(/^forged\.json .* EVIDENCE_INVALID \(snp\.leaf-signature\): /),
    ])
    expect((await verify(file, 'request.json', 'owner.json')).code).toBe(0)
  })

  it('an unrecognized file, a missing configuration or a conflicting option is a usage error', async () => {
    const file = await config('usage.toml', '')
    kept['notes.txt'] = 'notes'
    expect((await verify(file, 'notes.txt')).code).toBe(2)
    delete kept['notes.txt']
    for (const option of ['--snp-roots', '--crl', '--event-log'])
      expect((await verify(file, 'request.json', option, 'x')).code).toBe(2)
    expect((await verify(join(folder, 'none.toml'), 'request.json')).code).toBe(2)
  })
})
