/** The table of rule sets, and the reviews behind its rows. */
import { readdirSync, readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import * as z from 'zod'
import { reportRules } from '../../../policy/read/analyse.ts'
import { findRuleSet, KNOWN_RULE_SETS, RULE_SETS } from '../../../policy/rule-sets/known.ts'
import { runCli } from '../../kit/cli.ts'
import { deriveRow, missingIn, RuleReview, renderTable } from '../../tools/rule-sets/review.ts'

const TABLE = new URL('../../../policy/rule-sets/table.json', import.meta.url)
const REVIEWS = new URL('../../../policy/reviews/', import.meta.url)

const sha256 = z.string().regex(/^[0-9a-f]{64}$/)
const Row = z.strictObject({
  sha256,
  name: z.string().min(1),
  version: z.string().min(1),
  pinsImage: z.union([z.literal(false), z.enum(['dm-verity', 'digest'])]),
  pinsCommand: z.boolean(),
  pinsEnv: z.boolean(),
  shape: z.enum(['kata', 'eigenx']),
  reviewed: z.boolean(),
  commonSha256: sha256.exactOptional(),
})

describe('the table', () => {
  it('has the form in which the maintainers’ tool writes it', () => {
    expect(readFileSync(TABLE, 'utf8')).toBe(renderTable(z.array(Row).parse(RULE_SETS)))
  })

  it('only reviewed rule sets pin anything, and an image pin requires commonSha256', () => {
    for (const row of RULE_SETS.filter(({ pinsImage }) => pinsImage !== false)) {
      expect(row.reviewed, row.version).toBe(true)
      expect(row.commonSha256, row.version).toMatch(/^[0-9a-f]{64}$/)
    }
    for (const row of RULE_SETS.filter(({ reviewed }) => !reviewed))
      expect([row.pinsImage, row.pinsCommand, row.pinsEnv], row.version).toEqual([
        false,
        false,
        false,
      ])
  })

  it('the table has the row derived from each stored review', () => {
    const files = readdirSync(REVIEWS)
    for (const file of files) {
      const kept = RuleReview.parse(JSON.parse(readFileSync(new URL(file, REVIEWS), 'utf8')))
      expect(file).toBe(`${kept.sha256}.json`)
      expect(missingIn(kept)).toEqual([])
      expect(findRuleSet(kept.sha256)).toEqual(deriveRow(kept))
    }
    expect(files.length).toBeGreaterThan(4)
  })

  it('no third-party rule set pins images', () => {
    expect(RULE_SETS.filter(({ pinsImage }) => pinsImage !== false)).toEqual([])
  })

  it('lists releases of Microsoft’s fork as unreviewed', () => {
    const named = RULE_SETS.filter(({ name, reviewed }) => /^microsoft/.test(name) && !reviewed)
    expect(named.map(({ version }) => version)).toContain('3.15.0.aks0 to 3.15.0.aks0.genpolicy0')
    const [row] = named
    expect(findRuleSet(row?.sha256 ?? '')).toBe(row)
  })
})

describe('rules that are listed by name alone', () => {
  it('refuses an unreviewed rule set, and names its version', () => {
    const row = RULE_SETS.find(({ reviewed }) => !reviewed) ?? expect.fail()
    expect(reportRules(row)).toEqual([
      expect.objectContaining({
        code: 'RULES_UNREVIEWED',
        severity: 'refuse',
        message: expect.stringContaining(row.version),
      }),
    ])
    const codes = (changes: object) =>
      reportRules({ ...row, ...changes }).map(({ code, severity }) => `${severity} ${code}`)
    expect(codes({ reviewed: true })).toEqual(['refuse IMAGE_NOT_PINNED'])
    expect(codes({ reviewed: true, pinsImage: 'dm-verity' })).toEqual(['info RULES_KNOWN'])
  })
})

it('policy rules list has every row', async () => {
  const { code, out } = await runCli(['policy', 'rules', 'list'])
  expect(code).toBe(0)
  expect(out).toHaveLength(KNOWN_RULE_SETS.length)
  expect(out[0]).toMatch(/eigenx-tee +5 +pins image \(digest\), command, environment$/)
  for (const version of [4, 3, 2])
    expect(out[5 - version]).toMatch(
      new RegExp(`eigenx-tee +${version} +pins image .*; superseded$`),
    )
  expect(out.filter((line) => /listed by name, not reviewed$/.test(line))).toHaveLength(
    RULE_SETS.filter(({ reviewed }) => !reviewed).length,
  )
})
