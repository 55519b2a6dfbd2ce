/** What becomes of the output of a pod's containers. Pure. @module */
import { GUARD_TABLE } from '../../policy/container-guard.ts'
import { readHelperConfig } from '../../policy/judge/helper-config.ts'
import { splitPolicy } from '../../policy/read/rego.ts'
import type { Initdata } from '../../policy/types.ts'
import { ContainerGuardSchema } from '../config/container-guard.ts'

export type OutputMode =
  { kind: 'plain' | 'discard' } | { kind: 'encrypt'; recipients: readonly string[] }

/** As in our rule sets and in genpolicy's. */
const DENIED_BY_DEFAULT = /^default ReadStreamRequest ?:?= ?false\b/m
const ALLOWED_BY_DATA =
  /^ReadStreamRequest(?: if)?[\s{]*policy_data\.request_defaults\.ReadStreamRequest ?== ?true\b/gm

/** @throws if the guard's table is malformed, so that no container starts. */
export function readOutputMode(data: Initdata['data']): OutputMode & { isRequired: boolean } {
  const table = readHelperConfig(data)[GUARD_TABLE]
  const isRequired = table !== undefined
  const recipients = isRequired ? ContainerGuardSchema.parse(table).logs_to : []
  if (recipients.length > 0) return { kind: 'encrypt', recipients, isRequired }
  return { kind: deniesOutput(data['policy.rego'] ?? '') ? 'discard' : 'plain', isRequired }
}

/** In doubt the output is left to kata-agent, which applies the policy itself. */
function deniesOutput(rego: string): boolean {
  const parts = splitPolicy(rego)
  const rules = parts?.rules ?? rego
  if (!DENIED_BY_DEFAULT.test(rules)) return false
  if (/^[^\S\n\r\u2028\u2029]*ReadStreamRequest\b/m.test(rules.replace(ALLOWED_BY_DATA, '')))
    return false
  if (parts === undefined) return true
  return parts.data.ok && Object(parts.data.value.request_defaults).ReadStreamRequest !== true
}
