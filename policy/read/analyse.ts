/**
 * Analyses what a policy.rego allows, without running it. The rules are identified by their hash,
 * and the data is checked by its structure.
 *
 * Never throws on content. A finding of severity `refuse` denies the keys, unless the release pins
 * the whole initdata; `judge.ts` decides.
 * @module
 */

import { createHash } from 'node:crypto'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { canonicalJson } from '../../sdk/json.ts'
import { createFindings, finding } from '../findings.ts'
import type { JsonObject } from '../json.ts'
import { findRuleSet } from '../rule-sets/known.ts'
import type { Finding, Initdata, KnownRuleSet, PolicyAnalysis, RuleSet } from '../types.ts'
import { readEigenxData } from './eigenx-data.ts'
import { readKataData } from './kata-data.ts'
import { iterateDefaults, MAX_POLICY, splitPolicyOf } from './rego.ts'
import { DATA_PATH, type DataReading, HOST_POWERS } from './shape.ts'

const POLICY_PATH = 'policy.rego'

/** @param find Looks up a rule set by hash. Only tests replace it. */
export function analysePolicy(rego: string, find = findRuleSet): PolicyAnalysis {
  return analysePolicyOf({ [POLICY_PATH]: rego }, find)
}

/** `analysePolicy` of an initdata's policy. */
export function analysePolicyOf(data: Initdata['data'], find = findRuleSet): PolicyAnalysis {
  const rego = data[POLICY_PATH] ?? ''
  if (rego.length > MAX_POLICY) return unread(undefined, [finding('POLICY_TOO_LARGE', POLICY_PATH)])
  const parts = splitPolicyOf(data)
  if (parts === undefined)
    return unread(undefined, [finding('RULES_UNKNOWN:no-data', POLICY_PATH), ...readPowers(rego)])
  const row = find(parts.rulesSha256)
  const findings: Finding[] = [
    ...(row === undefined
      ? [finding('RULES_UNKNOWN', POLICY_PATH, parts.rulesSha256.slice(0, 16))]
      : reportRules(row)),
    ...readPowers(parts.rules),
  ]
  if (!parts.data.ok) {
    const { reason, offset } = parts.data
    findings.push(finding('POLICY_DATA_MALFORMED:half', DATA_PATH, reason, offset))
    return { ...unread(parts.rulesSha256, findings), rules: publicRow(row) }
  }
  const reading = readData(row, parts.data.value)
  findings.push(...reading.findings)
  if (row !== undefined) findings.push(...reportCommon(row, parts.data.value))
  return {
    rules: publicRow(row),
    rulesSha256: parts.rulesSha256,
    logsReadable: reading.logsReadable,
    containers: reading.containers,
    findings,
  }
}

function unread(rulesSha256: string | undefined, findings: readonly Finding[]): PolicyAnalysis {
  return { rules: undefined, rulesSha256, logsReadable: true, containers: [], findings }
}

function publicRow(row: KnownRuleSet | undefined): RuleSet | undefined {
  if (row === undefined) return undefined
  const { sha256, name, version, pinsImage, pinsCommand, pinsEnv } = row
  return { sha256, name, version, pinsImage, pinsCommand, pinsEnv }
}

/** For an unknown rule set, the data's format is guessed. The result is used only in the report. */
function readData(row: KnownRuleSet | undefined, data: JsonObject): DataReading {
  const looksOurs = Object.hasOwn(data, 'format')
  const shape = row?.shape ?? (looksOurs ? 'eigenx' : 'kata')
  return shape === 'eigenx' ? readEigenxData(data) : readKataData(data)
}

/** Reports whether a known rule set pins the image. */
export function reportRules(row: KnownRuleSet): readonly Finding[] {
  const title = `${row.name} ${row.version}`
  if (row.withdrawn !== undefined)
    return [finding('RULES_WITHDRAWN', POLICY_PATH, title, row.withdrawn)]
  if (row.superseded !== undefined)
    return [
      finding('RULES_KNOWN', POLICY_PATH, title),
      finding('RULES_SUPERSEDED', POLICY_PATH, title, row.superseded),
    ]
  if (row.pinsImage !== false) return [finding('RULES_KNOWN', POLICY_PATH, title)]
  if (!row.reviewed) return [finding('RULES_UNREVIEWED', POLICY_PATH, title)]
  return [finding('IMAGE_NOT_PINNED', POLICY_PATH, title)]
}

/** Reports what each `default X := true` line allows the host, in any rule set. */
function readPowers(rules: string): readonly Finding[] {
  const findings = createFindings()
  for (const { name, value, line } of iterateDefaults(rules)) {
    const severity = value ? HOST_POWERS.get(name)?.severity : undefined
    const kind = severity === 'warn' ? 'HOST_POWER:weak-default' : 'HOST_POWER:default'
    if (severity !== undefined) findings.push(finding(kind, `${POLICY_PATH}#line ${line}`, name))
  }
  return findings.list()
}

/** The rules build their patterns from `common`, so different values would change the rules. */
function reportCommon(row: KnownRuleSet, data: JsonObject): readonly Finding[] {
  if (row.commonSha256 === undefined) return []
  const digest = createHash('sha256').update(utf8ToBytes(canonicalJson(data.common ?? null)))
  if (digest.digest('hex') === row.commonSha256) return []
  return [finding('POLICY_COMMON_CHANGED', `${DATA_PATH}.common`)]
}
