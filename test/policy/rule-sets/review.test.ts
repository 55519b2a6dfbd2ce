/** What a maintainer's review of a rule set leads to. */
import { describe, expect, it } from 'vitest'
import { hashRules } from '../../../policy/read/rego.ts'
import {
  blankReview,
  CHECKLIST_IDS,
  REVIEW_CHECKLIST,
  type RuleReview,
  readFacts,
  rowOf,
} from '../../../policy/rule-sets/review.ts'
import { refusalOf } from '../../kit/errors.ts'

const RULES = `package agent_policy

import future.keywords.in

default CreateContainerRequest := false
default SignalProcessRequest := true

CreateContainerRequest {
    some container in policy_data.containers
    regex.match(policy_data.common.cpath, input.path)
    input.storages[0].driver == "blk"
}`
const COMMON = 'c0'.repeat(32)

/** Everything speaks for the set, but for what a test changes. */
function review(changes: Partial<RuleReview> = {}, against: readonly string[] = []): RuleReview {
  const blank = blankReview(RULES, { name: 'a fork of genpolicy', version: '1.0' })
  const answers = Object.fromEntries(
    CHECKLIST_IDS.map((id) => {
      const { good } = REVIEW_CHECKLIST[id]
      const bad = good === 'yes' ? 'no' : 'yes'
      return [id, { answer: against.includes(id) ? bad : good, note: 'line 8' }]
    }),
  ) as RuleReview['answers']
  return {
    ...blank,
    source: 'example/genpolicy 1.0 rules.rego',
    reviewer: 'somebody',
    date: '2026-05-01',
    commonSha256: COMMON,
    answers,
    ...changes,
  }
}

describe('a review', () => {
  it('a passing review yields a rule set that pins the image', () => {
    expect(rowOf(review(), RULES)).toEqual({
      sha256: hashRules(RULES),
      name: 'a fork of genpolicy',
      version: '1.0',
      pinsImage: 'dm-verity',
      pinsCommand: true,
      pinsEnv: true,
      shape: 'kata',
      reviewed: true,
      commonSha256: COMMON,
    })
  })

  it.each(CHECKLIST_IDS)(
    'a review that fails the item %s yields a rule set that pins no image',
    (id) => {
      const row = rowOf(review({}, [id]), RULES)
      expect(row.pinsImage).toBe(false)
      expect(row.pinsCommand).toBe(!['container', 'command', 'patterns'].includes(id))
      expect(row.pinsEnv).toBe(!['container', 'environment'].includes(id))
    },
  )

  const { answers } = review()
  it.each<[string, Partial<RuleReview>]>([
    ['source', { source: ' ' }],
    ['reviewer', { reviewer: '' }],
    ['date', { date: 'today' }],
    ['commonSha256', { commonSha256: 'c0' }],
    ['commonSha256', { commonSha256: '' }],
    ['answers.mounts.answer', { answers: { ...answers, mounts: { answer: '', note: 'x' } } }],
    ['answers.powers.note', { answers: { ...answers, powers: { answer: 'no', note: '' } } }],
    ['sha256', { sha256: '00'.repeat(32) }],
  ])('refuses a review without a valid %s', (path, changes) => {
    expect(refusalOf(() => rowOf(review(changes), RULES))).toEqual({
      code: 'CONFIG_INVALID',
      details: { path },
    })
  })

  it('readFacts extracts the hash, imports, defaults and data references of the rules', () => {
    expect(readFacts(RULES)).toEqual({
      sha256: hashRules(RULES),
      bytes: RULES.length,
      lines: 12,
      package: 'agent_policy',
      imports: ['future.keywords.in'],
      allowed: ['SignalProcessRequest'],
      data: ['common.cpath', 'containers'],
      drivers: ['blk'],
      patterns: [10],
    })
  })
})
