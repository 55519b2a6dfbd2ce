import { describe, expect, it } from 'vitest'
import { listGuests } from '../../../kms/config/guests.ts'
import { checkNetwork, parseTable } from '../../../kms/network/file.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { operatorsRow } from '../../../toolkit/inspect/chain-rows.ts'
import type { Io } from '../../../toolkit/io.ts'
import { applySettings, type SettingOptions } from '../../../toolkit/network/settings.ts'
import { findMismatches } from '../../../toolkit/sim/rehearsal/network.ts'
import {
  A,
  B,
  ENTRIES,
  floor,
  METHODS,
  NOW,
  PLATFORMS,
  policyOf,
  SHARED,
} from '../../kms/config/policy-kit.ts'
import { decideByPolicies } from './service-kit.ts'

const tableOf = (text: string) => parseTable(`[network]\nversion = 1\n${SHARED}${text}`, '')
const ENDED = 'until = "2020-01-31"\n'

describe.each(PLATFORMS)('on %s', (name) => {
  const [a, b] = [ENTRIES[name]('a'), ENTRIES[name]('b')]
  const update = async (listed: string, options: SettingOptions, file = '') => {
    const io = { readFile: async () => utf8ToBytes(file), err: () => {} } as unknown as Io
    const document = await applySettings(io, tableOf(METHODS[name] + listed), options)
    return listGuests(checkNetwork(document, '').config.attestation).map(({ until }) => until)
  }

  it('an entry replaces all that have its measurement', async () => {
    const ends = await update(a + b + a, { measurements: ['file'] }, a + ENDED)
    expect(ends).toEqual(['2020-01-31', undefined])
  })

  it('a wrong type is reported with the measurements file and its own entry number', async () => {
    const add = (file: string) => update(a, { measurements: ['file'] }, file)
    await expect(add(`${b}until = 5\n`)).rejects.toThrow(/file: attestation\.[\w.]+\.0\.until/)
    await expect(add(`${b}[network]\nvcpus = 5\n`)).rejects.toThrow('file: network.vcpus')
  })

  it('--retire takes a file or a unique prefix, and a date', async () => {
    const until = '2027-05-01'
    expect(await update(a + b, { retire: ['file'], until }, a + b)).toEqual([until, until])
    expect(await update(a + b, { retire: ['0xBBBB'], until })).toEqual([undefined, until])
    expect(
      await update(`${a}from = "2027-06-01"\n`, { retire: ['aaaa'], until: '2020-01-31' }),
    ).toEqual(['2020-01-31'])
    const twins = a + a.replace('aa"', 'ab"')
    await expect(update(twins, { retire: ['aaaa'], until })).rejects.toThrow(/several guests/)
    await expect(update(a, { retire: ['file'], until }, b)).rejects.toThrow(/lists no/)
    await expect(update(a, { retire: ['aaaa'] })).rejects.toThrow(/go together/)
    await expect(update(a, { retire: ['aaaa'], until: '2027-02-30' })).rejects.toThrow(/a date/)
  })

  it('a rehearsal names a guest that has ended or not begun', () => {
    const mismatches = (listed: string) => {
      const network = checkNetwork(tableOf(METHODS[name] + listed), '')
      const platform = { method: network.config.attestation.methods[0], tee: 'snp' }
      const release = { config: { operators: {} }, env: {}, platform, now: new Date(1000 * NOW) }
      return findMismatches(network, release as never).join()
    }
    expect(mismatches(a + ENDED)).toMatch(new RegExp(`guest ${name}-\\w+ only until 2020-01-31`))
    expect(mismatches(`${a}from = "2027-01-02"`)).toMatch(/only from 2027-01-02/)
    expect(mismatches(a + ENDED + b)).toBe('')
  })
})

describe('a release that pins guests', () => {
  const assess = (texts: (string | undefined)[], env: Record<string, string> = {}) =>
    decideByPolicies(
      { EIGENX_TEE_MEASUREMENTS: 'b'.repeat(96), ...env },
      new Map(texts.map((text, index) => [`op${index}`, text ? policyOf(text) : undefined])),
      3,
      NOW,
    )
  const HARDENED = `${B}hardened_boot = true`

  it.each([
    ['does not list it', A],
    ['lists it only until 2020-01-31', B + ENDED],
    ['lists it without enforces_initdata', B.replace('true', 'false')],
    ['lists it without hardened_boot', B],
    ['enables no method that the release allows', METHODS.aws + ENTRIES.aws('b')],
  ])('a pinned guest is refused if one operator too many %s', (reason, other) => {
    const env = { EIGENX_TEE_REFUSE_MARKS: 'unhardened-boot' }
    expect(assess([HARDENED, HARDENED, HARDENED, other], env)).toMatchObject({
      summary: '3 of 4 operators are ready and list this guest; pods need 3.',
      verdict: 'ready',
    })
    const { refusal, warnings } = assess([HARDENED, undefined, other, other], env)
    expect(refusal?.details).toMatchObject({ needed: 3, got: 2 })
    expect(warnings.join()).toContain(`op3 ${reason}`)
  })

  it.each([
    ['eigenx-tdx', 'd', METHODS.tdx + ENTRIES.tdx('b')],
    ['aws-snp-nitrotpm', 'b', METHODS.aws + ENTRIES.aws('b')],
  ])('pinned guests are checked against the operators’ policies for %s', (method, digit, text) => {
    const env = { EIGENX_TEE_METHODS: method, EIGENX_TEE_MEASUREMENTS: digit.repeat(96) }
    expect(assess([text, text, text], env).refusal).toBeUndefined()
    expect(assess([text, text, text + ENDED], env).refusal).toBeDefined()
  })

  it.each([
    ['older operators', [A, undefined, undefined, undefined], {}, /op3 did not send its policy/],
    ['split floors', [B, B, ...Array(2).fill(B + floor('2026-01-01'))], {}, /op3 \(minimum_tcb/],
    [
      'a second guest',
      [B, B, B, A + B],
      { EIGENX_TEE_MEASUREMENTS: `${'a'.repeat(96)},${'b'.repeat(96)}` },
      /1 of 4 .* aaaa/,
    ],
  ])('a release that pins guests gets only a warning for %s', (_, texts, env, warning) => {
    expect(assess(texts, env)).toMatchObject({
      warnings: [expect.stringMatching(warning)],
      verdict: texts.every(Boolean) ? 'ready' : 'unconfirmed',
    })
  })
})

it('inspect shows how an operator’s policy differs', () => {
  const epoch = { number: 1, threshold: 1, masterPublicKey: 'aa' }
  const differences = [{ address: 'op', lines: ['allow_smt: true (file: false)'] }]
  const set = { members: [], epoch, failure: undefined, pinnedKey: 'aa', registrar: undefined }
  const { warnings, details } = operatorsRow({ ...set, differences })
  expect(warnings).toEqual([expect.stringContaining('policy of 1 operator')])
  expect(details).toContainEqual(['policy', 'op: allow_smt: true (file: false)'])
})
