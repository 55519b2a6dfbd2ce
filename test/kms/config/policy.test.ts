import { describe, expect, it } from 'vitest'
import { admitsNoMore } from '../../../kms/config/compare-setting.ts'
import { describeDifferences, diffPolicies } from '../../../kms/config/policy-diff.ts'
import { policyExpiries } from '../../../kms/config/policy-expiries.ts'
import { hashPolicy, PublishedPolicy } from '../../../kms/config/published-policy.ts'
import { assessGuestDates } from '../../../kms/telemetry/dependencies.ts'
import { A, B, configOf, ENTRIES, floor, METHODS, NOW, PLATFORMS, policyOf } from './policy-kit.ts'

const set = (line: string) => `[attestation]\n${line}\n${A}`
const admitsMore = (before: string, after: string) =>
  diffPolicies(policyOf(before), policyOf(after)).some((change) => change.admitsMore)
const GENOA = 'minimum_tcb.Genoa.snp = 30'

it.each([
  ['a guest', A, A + B],
  ['a later end', `${A}until = "2027-01-01"`, `${A}until = "2027-01-02"`],
  ['no start', `${A}from = "2027-01-01"`, A],
  ['a second entry without the end', `${A}until = "2027-01-01"`, `${A}until = "2027-01-01"\n${A}`],
  ['hardened_boot', A, `${A}hardened_boot = true`],
  ['binds_initdata', A, `${A}binds_initdata = true`],
  ['a lower floor', set(GENOA), set('minimum_tcb.Genoa.snp = 29')],
  ['a launch floor below it', set(GENOA), set(`${GENOA}\nminimum_launch_tcb.Genoa.snp = 1`)],
  ['no dated floor', A + floor('2027-01-01'), A],
  [
    'older firmware',
    set('minimum_firmware.Genoa = "1.55.21"'),
    set('minimum_firmware.Genoa = "1.9.30"'),
  ],
  [
    'a mitigation less',
    set('required_mitigations.Genoa = "0x42"'),
    set('required_mitigations.Genoa = "0x2"'),
  ],
  ['no list of chips', set(`chip_ids = ["${'c'.repeat(128)}"]`), A],
  ['a method', A, set('methods = ["eigenx-snp", "eigenx-tdx"]')],
  ['a TDX status', A, set('tdx.statuses = ["UpToDate", "OutOfDate"]')],
  ['self-asserted initdata', A, set('allow_self_asserted_initdata = true')],
])('%s counts as widening the policy, and the reverse change does not', (_, narrow, wide) => {
  expect([admitsMore(narrow, wide), admitsMore(wide, narrow)]).toEqual([true, false])
  expect(hashPolicy(policyOf(narrow))).not.toBe(hashPolicy(policyOf(wide)))
})

it.each([
  ['an emptied list', A, ''],
  ['a setting without a known order', set('gcp.project_id = "a"'), set('gcp.project_id = "b"')],
])('%s counts as widening the policy, and so does the reverse change', (_, one, other) => {
  expect([admitsMore(one, other), admitsMore(other, one)]).toEqual([true, true])
})

it.each<[string, unknown, unknown]>([
  ['require_hardened_boot', true, false],
  ['freshness_seconds', 60, 61],
  ['tdx.minimum_tee_tcb_svn', [1, 2], [1, 1]],
  ['tdx.denied_advisories', ['a', 'b'], ['a']],
  ['tdx.xfam', '0x3', '0x7'],
  ['chip_ids', ['a'], ['a', 'b']],
  ['gcp_vtpm.products', ['Milan'], ['Milan', 'Genoa']],
  ['gcp_vtpm.products', ['Milan'], undefined],
])('%s = %j admits less than %j', (name, narrow, wide) => {
  const path = `attestation.${name}`
  expect([admitsNoMore(path, wide, narrow), admitsNoMore(path, narrow, wide)]).toEqual([
    true,
    false,
  ])
})

it.each([
  ['freshness_seconds', 60],
  ['tdx.xfam', '0x3'],
])('removing the limit %s may admit more', (name, old) => {
  expect(admitsNoMore(`attestation.${name}`, old, undefined)).toBe(false)
})

it('publishes no path or source of collateral, and reads what it publishes', () => {
  const own = 'vcek_dir = "p"\ncrl_dir = "p"\ntdx.collateral_dir = "p"\ngcp.jwks_file = "p"'
  const rest = PLATFORMS.map((name) => ENTRIES[name]('b')).join('') + floor('2027-01-01')
  const policy = policyOf(set(`gcp.project_id = "a"\n${own}`) + rest)
  expect(policy).toEqual(policyOf(set('gcp.project_id = "a"') + rest))
  expect(PublishedPolicy.parse(JSON.parse(JSON.stringify(policy)))).toEqual(policy)
})

it('bounds and escapes what another operator publishes', () => {
  const file = policyOf(A)
  const junk = Array.from({ length: 99 }, (_, i) => [`a${i}`, '\u009b2J\u202e'.repeat(99)])
  const settings = { ...Object.fromEntries(junk), 'tdx.xfam': 'no bits', tcb_floors: 1 }
  const lines = describeDifferences(file, { ...file, settings }, 3)
  expect(lines).toHaveLength(4)
  for (const line of lines) expect(line).toMatch(/^[^\p{Cc}\p{Cf}]{1,300}$/u)
})

describe('expiry dates', () => {
  const assess = (text: string) => assessGuestDates(policyExpiries(configOf(text), NOW), 7, NOW)

  it.each(PLATFORMS)('warns shortly before a guest on %s expires, but not afterwards', (name) => {
    const until = (day: string) => `${METHODS[name]}${ENTRIES[name]('a')}until = "${day}"\n`
    expect(assess(until('2027-01-02'))).toMatchObject({
      state: 'warning',
      summary: expect.stringMatching(`^guest ${name}-\\w{12} ends in 2 days`),
    })
    const quiet = [
      until('2027-02-01'),
      until('2026-12-31'),
      until('2027-01-02') + ENTRIES[name]('a'),
    ]
    expect(quiet.map((text) => assess(text).state)).toEqual(['ok', 'ok', 'ok'])
  })

  it('warns shortly before a grace period ends, but not afterwards', () => {
    expect(assess(A + floor('2026-12-30', 5)).summary).toMatch(/^tcb-floor .*Genoa.* in 3 days/)
    expect(assess(A + floor('2026-12-01', 5)).state).toBe('ok')
  })
})
