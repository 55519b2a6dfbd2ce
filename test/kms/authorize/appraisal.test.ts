/** A release's platform requirements, and the validity periods of guest images. */
import { describe, expect, it } from 'vitest'
import { createSnpRevocationMemory } from '../../../certs/amd/crl.ts'
import { authorizePod } from '../../../kms/authorize/decide.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { parseSecretsRequest } from '../../../sdk/wire/secrets.ts'
import { SIMULATED_MEASUREMENT } from '../../../toolkit/sim/amd.ts'
import { SIM_PCK } from '../../../toolkit/sim/intel.ts'
import { DAY, tdxAuthority } from '../../certs/intel/kit.ts'
import { refusalOf } from '../../kit/errors.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { makeBody, makeRelease, makeRsa, type SecretsBody, TEST_TIME } from '../kit.ts'
import { COVERING, makeTdxBody, repeated, type TdxSetup, tdxWorld } from '../tdx-kit.ts'
import {
  honestChain,
  KNOWN_IMAGE,
  makeWorld,
  operatorToml,
  PROBLEM,
  post,
  WIDE_LIMITS,
  type World,
} from '../world.ts'

const RSA = makeRsa()
const OTHER = 'ab'.repeat(48)
const MRTD = repeated('7d')

async function ask(world: World, body: SecretsBody): Promise<string> {
  const response = await post(world, '/secrets', body, PROBLEM)
  const answer: { code?: string; checks?: { name: string; result: string }[] } =
    await response.json()
  if (answer.code === undefined) return 'granted'
  const failed = answer.checks?.filter(({ result }) => result === 'failed') ?? []
  return `${response.status} ${answer.code} ${failed.map(({ name }) => name).join()}`
}

async function askSnp(publicEnv: Release['publicEnv'], toml?: string, nowSeconds = TEST_TIME) {
  const world = await makeWorld({
    ...(toml === undefined ? {} : { toml: `${WIDE_LIMITS}\n[attestation]\n${toml}` }),
    chain: honestChain(makeRelease({ publicEnv })),
    now: () => 1000 * nowSeconds,
  })
  return ask(world, await makeBody(await authorityOf(), { rsa: RSA }))
}

async function askTdx(setup: TdxSetup, issue = {}) {
  const world = await tdxWorld(setup)
  return ask(world, await makeTdxBody({ authority: await tdxAuthority(), rsa: RSA, issue }))
}

describe('a guest image without hardened_boot', () => {
  const earlier = KNOWN_IMAGE.replace('\nhardened_boot = true', '')
  const refusing = { EIGENX_TEE_REFUSE_MARKS: 'unhardened-boot' }
  const required = 'require_hardened_boot = true\n'
  const byRelease = '403 EVIDENCE_NOT_ALLOWED release.refused-marks'
  const byOperator = '401 EVIDENCE_NOT_ALLOWED operator.hardened-boot'
  const selfAsserted = { EIGENX_TEE_MIN_BINDING: 'report_data' }
  const notEnforcing = `allow_self_asserted_initdata = true\n${KNOWN_IMAGE.replace('enforces_initdata = true', '')}`

  it.each([
    ['is served', {}, earlier, 'granted'],
    [
      'is served to a release that refuses other marks',
      { EIGENX_TEE_REFUSE_MARKS: 'unvouched-image' },
      earlier,
      'granted',
    ],
    ['can be refused by a release', refusing, earlier, byRelease],
    ['can be refused by an operator', {}, required + earlier, byOperator],
    ['passes both once it has the flag', refusing, required + KNOWN_IMAGE, 'granted'],
    [
      'passes both with a second entry',
      refusing,
      `${required}${earlier}\n${KNOWN_IMAGE}`,
      'granted',
    ],
    [
      'gains nothing from an expired entry',
      refusing,
      `${earlier}\n${KNOWN_IMAGE}\nuntil = "2020-01-01"`,
      byRelease,
    ],
    [
      'gains nothing from the flag alone',
      { ...refusing, ...selfAsserted },
      notEnforcing,
      byRelease,
    ],
    [
      'includes an unlisted one',
      selfAsserted,
      `${required}allow_self_asserted_initdata = true`,
      byOperator,
    ],
  ])('%s', async (_name, publicEnv, toml, expected) => {
    expect(await askSnp(publicEnv, toml)).toBe(expected)
  })

  it('can be refused on TDX', async () => {
    const release = { publicEnv: refusing }
    expect(await askTdx({ release })).toBe('granted')
    const tdx = COVERING.replace(', hardened_boot = true', '')
    expect(await askTdx({ tdx, release })).toBe(byRelease)
  })
})

describe('a release narrows what its operators allow', () => {
  it.each([
    ['by method, which fits', { EIGENX_TEE_METHODS: 'eigenx-tdx,eigenx-snp' }, 'granted'],
    [
      'by method, which does not',
      { EIGENX_TEE_METHODS: 'eigenx-tdx' },
      '403 EVIDENCE_NOT_ALLOWED release.methods',
    ],
    ['by launch, which fits', { EIGENX_TEE_MEASUREMENTS: SIMULATED_MEASUREMENT }, 'granted'],
    [
      'by launch, which does not',
      { EIGENX_TEE_MEASUREMENTS: OTHER },
      '403 EVIDENCE_NOT_ALLOWED release.measurements',
    ],
    ['by chip, which fits', { EIGENX_TEE_MACHINES: `aws,${'C1'.repeat(64)}` }, 'granted'],
    [
      'by chip, which does not',
      { EIGENX_TEE_MACHINES: `aws,${'c2'.repeat(64)}` },
      '403 EVIDENCE_NOT_ALLOWED release.machines',
    ],
    ['by a status that SEV-SNP does not have', { EIGENX_TEE_TDX_STATUSES: 'UpToDate' }, 'granted'],
    [
      'by a lowest TCB, which is reached',
      { EIGENX_TEE_MINIMUM_SNP_TCB: 'Milan=bl4.tee0.snp24.uc219,Turin=fmc9' },
      'granted',
    ],
    [
      'by a lowest TCB, one part of which is not reached',
      { EIGENX_TEE_MINIMUM_SNP_TCB: 'Milan=bl0.snp25.uc0' },
      '403 TCB_TOO_OLD release.minimum-snp-tcb',
    ],
    [
      'by a lowest TCB of other product lines alone',
      { EIGENX_TEE_MINIMUM_SNP_TCB: 'Genoa=snp1' },
      '403 EVIDENCE_NOT_ALLOWED release.minimum-snp-tcb',
    ],
    ['by a mark that the grant lacks', { EIGENX_TEE_REFUSE_MARKS: 'tcb-grace' }, 'granted'],
  ])('a release restricts its pods %s', async (_name, publicEnv, expected) => {
    expect(await askSnp(publicEnv)).toBe(expected)
  })

  it('a release can refuse a grant that would carry a given mark', async () => {
    const refused = '403 EVIDENCE_NOT_ALLOWED release.refused-marks'
    const publicEnv = {
      EIGENX_TEE_MIN_BINDING: 'report_data',
      EIGENX_TEE_REFUSE_MARKS: 'unvouched-image',
    }
    const loose = 'allow_self_asserted_initdata = true'
    expect(await askSnp(publicEnv, loose)).toBe(refused)
    const { EIGENX_TEE_REFUSE_MARKS: _, ...rest } = publicEnv
    expect(await askSnp(rest, loose)).toBe('granted')
  })

  it('a release can restrict TDX pods by MRTD, TCB status and machine', async () => {
    const tdx = `${COVERING}\nstatuses = ["UpToDate", "OutOfDate"]`
    const components = SIM_PCK.components.map((svn, index) => (index === 0 ? svn - 1 : svn))
    const old = { sgx: { pceSvn: 11, components } }
    const demand = (status: string) => ({
      publicEnv: { EIGENX_TEE_TDX_STATUSES: status, EIGENX_TEE_MEASUREMENTS: MRTD },
    })
    expect(await askTdx({ tdx, release: demand('UpToDate') }, old)).toBe(
      '403 EVIDENCE_NOT_ALLOWED release.tdx-statuses',
    )
    expect(await askTdx({ tdx, release: demand('UpToDate,OutOfDate') }, old)).toBe('granted')
    const snp = { publicEnv: { EIGENX_TEE_MINIMUM_SNP_TCB: 'Milan=snp255' } }
    expect(await askTdx({ release: snp })).toBe('granted')
    const machine = (ppid: string) => ({ publicEnv: { EIGENX_TEE_MACHINES: ppid.repeat(16) } })
    expect(await askTdx({ release: machine('99') })).toBe('granted')
    expect(await askTdx({ release: machine('98') })).toBe(
      '403 EVIDENCE_NOT_ALLOWED release.machines',
    )
    const foreign = { publicEnv: { EIGENX_TEE_MEASUREMENTS: OTHER } }
    expect(await askTdx({ release: foreign })).toBe('403 EVIDENCE_NOT_ALLOWED release.measurements')
  })

  it('a malformed release requirement is refused with RELEASE_INVALID', async () => {
    expect(await askSnp({ EIGENX_TEE_REFUSE_MARKS: 'tcb-graze' })).toContain('RELEASE_INVALID')
  })
})

it.each([
  'single_socket',
  'mem_aes_256_xts',
  'rapl_disabled',
  'ciphertext_hiding',
  'page_swap_disabled',
])('an operator can require %s of every launch', async (name) => {
  expect(await askSnp({}, `required_policy = ["${name}"]`)).toBe(
    '401 EVIDENCE_NOT_ALLOWED snp.policy.hardening',
  )
})

const day = (offset: number) =>
  new Date(1000 * (TEST_TIME + offset * DAY)).toISOString().slice(0, 10)

describe('an image with a validity period', () => {
  it.each([
    ['from today', `from = "${day(0)}"`, 'granted'],
    ['until today', `until = "${day(0)}"`, 'granted'],
    ['from tomorrow', `from = "${day(1)}"`, '401 EVIDENCE_NOT_ALLOWED snp.policy.measurement'],
    ['until yesterday', `until = "${day(-1)}"`, '401 EVIDENCE_NOT_ALLOWED snp.policy.measurement'],
  ])('%s', async (_name, window, expected) => {
    expect(await askSnp({}, `${KNOWN_IMAGE}\n${window}`)).toBe(expected)
  })

  it('is valid until the last second of its last day', async () => {
    const image = `${KNOWN_IMAGE}\nuntil = "${day(-1)}"`
    const midnight = TEST_TIME - (TEST_TIME % DAY)
    expect(await askSnp({}, image, midnight - 1)).toBe('granted')
    expect(await askSnp({}, image, midnight)).toBe(
      '401 EVIDENCE_NOT_ALLOWED snp.policy.measurement',
    )
  })

  it('opens no delegation session after its last day', async () => {
    const { config, authority } = await makeWorld({
      toml: `[attestation]\n${KNOWN_IMAGE}\nuntil = "${day(-1)}"`,
    })
    const deps = {
      settings: decisionSettings(config),
      anchors: authority.anchors,
      revocation: { lists: () => [], memory: createSnpRevocationMemory() },
      chain: honestChain(),
      // A session needs no key.
      keys: undefined as never,
    }
    const body = JSON.stringify(await makeBody(authority, { rsa: RSA }))
    const open = (at: number) => authorizePod(deps, parseSecretsRequest(Buffer.from(body)), at)
    const midnight = TEST_TIME - (TEST_TIME % DAY)
    expect((await open(midnight - 1)).recipient).toBeDefined()
    await expect(open(midnight)).rejects.toMatchObject({ code: 'EVIDENCE_NOT_ALLOWED' })
  })

  it('a list whose only image has expired does not become an empty list, which admits any image', async () => {
    expect(await askSnp({}, `${KNOWN_IMAGE}\nuntil = "${day(-1)}"`)).toBe(
      '401 EVIDENCE_NOT_ALLOWED snp.policy.measurement',
    )
  })

  it('an expired image is refused while another image is listed', async () => {
    const both = `${KNOWN_IMAGE}\nuntil = "${day(-1)}"\n[[attestation.measurements]]\nvalue = "${OTHER}"`
    expect(await askSnp({}, both)).toBe('401 EVIDENCE_NOT_ALLOWED snp.policy.measurement')
  })

  it('is enforced for TDX too', async () => {
    const until = (offset: number) => COVERING.replace(' }', `, until = "${day(offset)}" }`)
    expect(await askTdx({ tdx: until(0) })).toBe('granted')
    expect(await askTdx({ tdx: until(-1) })).toBe('401 EVIDENCE_NOT_ALLOWED tdx.policy.measurement')
  })

  it.each([
    ['an end before the beginning', 'from = "2026-02-02"\nuntil = "2026-02-01"'],
    ['no date', 'from = "soon"'],
    ['a date that no calendar has', 'until = "2026-02-30"'],
  ])('is refused with %s', (_name, window) => {
    const toml = operatorToml(undefined, `[attestation]\n${KNOWN_IMAGE}\n${window}`)
    expect(refusalOf(() => parseKmsConfig(toml))).toMatchObject({ code: 'CONFIG_INVALID' })
  })
})
