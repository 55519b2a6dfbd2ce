/** From the measurements of `image podvm` to the hosts that a new network's operators serve. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parseAaSnpEvidence } from '../../../certs/amd/agent-json.ts'
import { AMD_ANCHORS } from '../../../certs/amd/anchors.ts'
import { appraiseSnp } from '../../../certs/amd/policy.ts'
import { readUnverifiedClaims } from '../../../certs/amd/verify.ts'
import { parseAzureSnpEvidence } from '../../../certs/azure/agent-json.ts'
import { verifyAzureSnp } from '../../../certs/azure/verify.ts'
import { verifierOf } from '../../../certs/cloud-tpm/verifiers.ts'
import type { SnpClaims, SnpProduct } from '../../../certs/evidence/types.ts'
import { appraiseEvidence } from '../../../certs/verify.ts'
import { wantedCrls } from '../../../kms/collateral/update.ts'
import { admitsNoMore } from '../../../kms/config/compare-setting.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import { checkNetwork, parseTable } from '../../../kms/network/file.ts'
import { usesCloudTpm } from '../../../sdk/wire/platforms.ts'
import { CLOUDS, type Cloud } from '../../../toolkit/image/podvm/clouds.ts'
import { formatMeasurements, hostsOf } from '../../../toolkit/image/podvm/settings.ts'
import { applySettings } from '../../../toolkit/network/settings.ts'
import healthy from '../../../toolkit/sim/snp-report.json' with { type: 'json' }
import { genuineFolder } from '../../certs/amd/genuine.ts'
import { AZURE_SNP_SAMPLES, AZURE_TIME, readAzureText } from '../../certs/azure/genuine.ts'
import { sharedVectors } from '../../kit/shared-vectors.ts'
import { NOW, SHARED } from '../../kms/config/policy-kit.ts'
import { readerOf } from '../release/kit.ts'

const EMPTY = parseTable(`[network]\nversion = 1\n${SHARED}`, '')
const pcrOf = (cloud: Cloud): Buffer => Buffer.alloc(cloud === 'aws' ? 48 : 32, 4)

function fileOf(cloud: Cloud, processor?: string): string {
  const pcr = pcrOf(cloud).toString('hex')
  const pcrs = { pcr2: pcr, pcr4: pcr, pcr11: pcr, pcr12: pcr }
  const key = cloud === 'azure' ? `[attestation.azure]\nid_key_digests = ["${'e'.repeat(96)}"]` : ''
  return formatMeasurements(cloud, hostsOf(cloud, processor), { pcrs, isHardened: true }) + key
}

async function networkOf(files: string[], set: string[] = [], existing?: typeof EMPTY) {
  const said: string[] = []
  const texts = Object.fromEntries(files.entries())
  const io = { ...readerOf(texts), err: (line: string) => void said.push(line) }
  const options = { measurements: Object.keys(texts), set }
  const network = checkNetwork(await applySettings(io, existing ?? EMPTY, options, !existing), '')
  const settings = decisionSettings(network.config)
  const verdict = (cloud: Cloud, claims: SnpClaims): string => {
    const platform = CLOUDS[cloud].method
    try {
      if (usesCloudTpm(platform)) {
        const implied: Record<number, Uint8Array> = { ...verifierOf(platform).implied }
        const pcrs = Array.from(
          { length: 24 },
          (_, at) => ([0, 13].includes(at) && implied[at]) || pcrOf(cloud),
        )
        appraiseEvidence(
          { ...claims, cloudTpm: { platform, instanceId: '1', pcrs } },
          settings,
          NOW,
        )
      } else appraiseSnp(claims, settings.azure.snp)
      return 'served'
    } catch (error) {
      return Object(error).details?.check ?? Object(error).code
    }
  }
  return {
    ...network,
    verdict,
    warnings: said.filter((line) => line.startsWith('warning')).join('\n'),
  }
}

function hostOf(product: SnpProduct, snp: number, microcode: number, more = {}): SnpClaims {
  const tcb = { ...healthy.reported_tcb, snp, microcode }
  const half = [1, ...Array(71).fill(0)]
  const fields = {
    ...healthy,
    current_tcb: tcb,
    reported_tcb: tcb,
    committed_tcb: tcb,
    launch_tcb: tcb,
  }
  const json = JSON.stringify({
    attestation_report: { ...fields, ...more, signature: { r: half, s: half } },
  })
  return readUnverifiedClaims(parseAaSnpEvidence(json).report, product)
}

test.each([
  ['aws', 'Milan', 29, 222],
  ['gcp', 'Milan', 29, 222],
  ['azure', 'Genoa', 23, 84],
  ['azure', 'Milan', 24, 219],
] as const)(
  'a new network on %s serves only %s from %i/%i',
  async (cloud, product, snp, microcode) => {
    const { verdict, warnings } = await networkOf([fileOf(cloud, product)])
    expect(verdict(cloud, hostOf(product, snp, microcode))).toBe('served')
    expect(verdict(cloud, hostOf(product, snp - 1, microcode))).toBe('TCB_TOO_OLD')
    expect(verdict(cloud, hostOf(product, snp, microcode - 1))).toBe('TCB_TOO_OLD')
    expect(verdict(cloud, hostOf(product, snp, microcode, { plat_info: 5 }))).toMatch(/platform/)
    expect(verdict(cloud, hostOf(product === 'Milan' ? 'Genoa' : 'Milan', 255, 255))).toBe(
      'snp.policy.product',
    )
    expect(warnings).toMatch(
      cloud === 'azure' && product === 'Milan' ? /extracted in software/ : /^$/,
    )
  },
)

test.each(['aws', 'gcp'] as const)(
  'Milan on %s gets its CRL, and is not admitted on Azure',
  async (cloud) => {
    const { verdict, warnings, config } = await networkOf([fileOf(cloud), fileOf('azure', 'Genoa')])
    const milan = hostOf('Milan', 29, 222)
    expect([verdict(cloud, milan), verdict('azure', milan), warnings]).toEqual([
      'served',
      'snp.policy.product',
      '',
    ])
    expect(new Set(wantedCrls(config).map(({ product }) => product))).toEqual(
      new Set(['Milan', 'Genoa']),
    )
  },
)

test('several files give the lowest floor, and --set wins', async () => {
  const files = [fileOf('azure'), fileOf('aws'), fileOf('azure', 'Genoa')]
  const { config } = await networkOf(files, ['attestation.minimum_tcb.Milan.snp=7'])
  expect(config.attestation).toMatchObject({
    products: ['Milan', 'Genoa'],
    minimumTcb: { Milan: { snp: 7, microcode: 219 } },
  })
})

test('a new network names the guests that get another file’s hardware policy', async () => {
  const guest = `[[attestation.measurements]]\nvalue = "${'a'.repeat(96)}"\n`
  const host = '[attestation]\nproducts = ["Turin"]\nminimum_tcb.Turin.snp = 1\n'
  const warningsOf = async (...files: string[]) => (await networkOf(files)).warnings
  const azure = fileOf('azure', 'Genoa')
  expect(await warningsOf(guest, azure)).toMatch(/guests of 0 .* products=\["Genoa"\]/)
  expect(await warningsOf(guest + host, azure)).toMatch(/guests of 0 .*: platform_info.required=/)
  expect(await warningsOf(guest + host)).toBe('')
})

test('an existing network keeps its hardware policy, and is told only what differs', async () => {
  const files = [fileOf('aws')]
  const old = await networkOf(files, [], EMPTY)
  expect(old.verdict('aws', hostOf('Milan', 1, 1))).toBe('served')
  expect(old.warnings).toMatch(/not applied.*minimum_tcb.Milan.snp.*aws.products/)
  expect((await networkOf(files, [], (await networkOf(files)).document)).warnings).toBe('')
})

test('without its own list AWS follows attestation.products, so adding or removing that list can admit more', async () => {
  const { verdict } = await networkOf([fileOf('aws')], ['attestation.products=["Genoa"]'], EMPTY)
  expect(verdict('aws', hostOf('Milan', 29, 222))).toBe('snp.policy.product')
  const path = 'attestation.aws.products'
  expect(admitsNoMore(path, undefined, ['Milan'])).toBe(false)
  expect(admitsNoMore(path, ['Milan'], undefined)).toBe(false)
  expect(admitsNoMore(path, ['Milan', 'Genoa'], ['Milan'])).toBe(true)
})

test('a floor for one processor names the processors that stay open', async () => {
  const { warnings } = await networkOf([], ['attestation.minimum_tcb.Genoa.snp=30'])
  expect(warnings).toContain('eigenx-snp admits Milan and Turin at any TCB')
})

const gcpFolder = sharedVectors('gcp-vtpm')
describe.skipIf(!genuineFolder || !gcpFolder)('the default policy and genuine reports', () => {
  test.each(AZURE_SNP_SAMPLES.filter(([, , version]) => version > 2))(
    '%s is served only where its processor was chosen',
    async (name, product) => {
      const { claims } = verifyAzureSnp(
        parseAzureSnpEvidence(readAzureText(name)),
        AMD_ANCHORS,
        AZURE_TIME,
      )
      for (const chosen of ['Milan', 'Genoa'])
        expect((await networkOf([fileOf('azure', chosen)])).verdict('azure', claims.hardware)).toBe(
          chosen === product ? 'served' : 'snp.policy.product',
        )
    },
  )

  // Both reports are older than their cloud's floor. AWS's was requested at VMPL 1.
  test.each([
    ['gcp', join(gcpFolder ?? '', 'snp/report.bin'), '{snp=28}'],
    [
      'aws',
      join(genuineFolder ?? '', 'snp/reports/v3-milan-vlek-aws-trustee.bin'),
      '{snp=24,microcode=217}',
    ],
  ] as const)('an old report of %s is refused only for its TCB', async (cloud, path, levels) => {
    const claims = { ...readUnverifiedClaims(readFileSync(path), 'Milan'), vmpl: 0 }
    expect((await networkOf([fileOf(cloud)])).verdict(cloud, claims)).toBe('TCB_TOO_OLD')
    const lowered = await networkOf([fileOf(cloud)], [`attestation.minimum_tcb.Milan=${levels}`])
    expect(lowered.verdict(cloud, claims)).toBe('served')
  })
})
