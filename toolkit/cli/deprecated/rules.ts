/** `policy rules review` and `policy rules add`. @module */

import { parseAnnotation } from '../../../policy/initdata/short-form.ts'
import { MAX_POLICY, splitPolicy } from '../../../policy/read/rego.ts'
import { findRuleSet, RULE_SETS } from '../../../policy/rule-sets/known.ts'
import {
  blankReview,
  failed,
  REVIEW_CHECKLIST,
  RuleReview,
  readFacts,
  renderTable,
  rowOf,
} from '../../../policy/rule-sets/review.ts'
import { parseUtf8 } from '../../../sdk/bytes.ts'
import { readJsonDocument } from '../../../sdk/node/documents.ts'
import { printable } from '../../../sdk/node/printable.ts'
import { type Io, readInput, readTextInput, UsageError, writeOutput } from '../../io.ts'

const POLICY = { field: 'rules, a policy or initdata', maxBytes: MAX_POLICY }
const REVIEW = { field: 'a review', maxBytes: 256 * 1024 }
const TABLE = { field: 'the table of rule sets', maxBytes: MAX_POLICY }

export async function reviewRules(
  io: Io,
  file: string,
  { name, release, json }: { name: string; release: string; json: boolean },
): Promise<void> {
  const rules = await readRules(io, file)
  if (json) return io.out(JSON.stringify(blankReview(rules, { name, version: release }), null, 2))
  const facts = readFacts(rules)
  const known = findRuleSet(facts.sha256)
  const rows = { ...facts, 'known as': known ? `${known.name} ${known.version}` : 'not known' }
  for (const [fact, value] of Object.entries(rows))
    io.out(`${fact.padEnd(10)} ${printable([value].flat().join(', '))}`)
  io.out('\nRead all of the rules, then answer each question with a note:')
  for (const [id, { prompt, good }] of Object.entries(REVIEW_CHECKLIST))
    io.out(`  ${id.padEnd(12)} ${prompt} (${good} pins)`)
}

/** Changes a checkout. A running program trusts only the table that it was built with. */
export async function addRules(
  io: Io,
  file: string,
  paths: { review: string; table: string },
): Promise<void> {
  const review = readJsonDocument(RuleReview, await readTextInput(io, paths.review, REVIEW))
  if (review.data === undefined) throw new UsageError(`${paths.review}: ${review.problem}`)
  const row = rowOf(review.data, await readRules(io, file))
  if (findRuleSet(row.sha256)?.reviewed) throw new UsageError('the table has these rules already')
  if ((await readTextInput(io, paths.table, TABLE)) !== renderTable(RULE_SETS))
    throw new UsageError(`${paths.table} is not the table that this program was built with`)
  const others = RULE_SETS.filter(({ sha256 }) => sha256 !== row.sha256)
  await writeOutput(io, paths.table, renderTable([...others, row]))
  io.out(printable(`Added: ${row.sha256}, ${row.name}, ${row.version}`))
  for (const id of failed(review.data)) io.out(`  against it: ${REVIEW_CHECKLIST[id].prompt}`)
  io.out(`Keep the review as policy/reviews/${row.sha256}.json: a test compares it with the row.`)
}

/** Byte for byte, because rule sets are known by their hash. */
async function readRules(io: Io, path: string): Promise<string> {
  const bytes = await readInput(io, path, POLICY)
  const text = parseUtf8(bytes) ?? ''
  const isRego = /^[ \t]*package\s/m.test(text) && !/^[ \t]*\[data\]/m.test(text)
  const rego = isRego ? text : parseAnnotation(bytes).data['policy.rego']
  if (rego === undefined) throw new UsageError(`${path} has no policy.rego`)
  return splitPolicy(rego)?.rules ?? rego
}
