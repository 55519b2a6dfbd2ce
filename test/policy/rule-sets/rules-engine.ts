/**
 * Our minified rule set in a real Rego engine: OPA's WebAssembly build, with policy_data left to
 * the test. `test/tools/rule-sets/build.ts` makes it, and `test/fixtures/eigenx-policy.json` holds
 * the hashes of the rules and of the module that belong together.
 */

import { readFileSync } from 'node:fs'
import { loadPolicy } from '@open-policy-agent/opa-wasm'
import * as z from 'zod'
import type { JsonObject } from '../../../policy/json.ts'
import type { Fields } from './agent-requests.ts'

export const WASM = new URL('../../fixtures/eigenx-policy.wasm', import.meta.url)

/** Answers one request of an agent that has just booted. */
export type Engine = (rule: string, input: Fields, data: JsonObject) => boolean

/**
 * An agent that remembers: `ask` changes its state as the answer says, `reason` is what a refusal
 * prints.
 */
export type Agent = {
  ask: (rule: string, input: Fields) => boolean
  /** A request that fails in the agent after the policy has allowed it. */
  fail: (rule: string, input: Fields) => boolean
  /** The verdict alone: the state stays as it is. */
  admits: (rule: string, input: Fields) => boolean
  reason: (input: Fields) => string
}

export async function loadRules(): Promise<Engine> {
  const boot = await loadAgent()
  return (rule, input, data) => boot(data).ask(rule, input)
}

/**
 * What a rule may say beside true and false, and what the agent does then: `allow_request` in
 * Kata's src/agent/policy/src/policy.rs.
 */
const withChanges = z.strictObject({
  allowed: z.literal(true),
  ops: z.array(
    z.discriminatedUnion('op', [
      z.strictObject({ op: z.literal('add'), path: z.string(), value: z.json() }),
      z.strictObject({ op: z.literal('remove'), path: z.string() }),
    ]),
  ),
})

/** From Kata 4.3 only these may patch the state, and only if they succeed. */
const STATEFUL = /^(?:CreateSandbox|CreateContainer|RemoveContainer|ExecProcess)Request$/

export async function loadAgent(): Promise<(data: JsonObject, kata?: '4.1' | '4.3') => Agent> {
  const policy = await loadPolicy(readFileSync(WASM))
  let loaded: object | undefined
  return (data, kata = '4.1') => {
    const state = new Map<string, unknown>()
    let current = { policy_data: data, pstate: {} }
    const evaluate = (rule: string, input: Fields) => {
      if (loaded !== current) policy.setData(current)
      loaded = current
      const results: { result?: unknown }[] = policy.evaluate(input, `agent_policy/${rule}`)
      return results.length === 1 ? results[0]?.result : undefined
    }
    const decide = (rule: string, input: Fields, succeeds: boolean): boolean => {
      const answer = evaluate(rule, input)
      if (typeof answer !== 'object') return answer === true
      if (kata === '4.3' && !STATEFUL.test(rule)) throw new Error('the guest shuts down')
      if (kata === '4.3' && !succeeds) return true
      for (const change of withChanges.parse(answer).ops) {
        const [, top, key, ...more] = change.path.split('/')
        if (top !== 'pstate' || key === undefined || more.length > 0 || key.includes('~'))
          throw new Error(`no key of the policy state: ${change.path}`)
        if (change.op === 'add') state.set(key, change.value)
        else if (!state.delete(key)) throw new Error(`nothing to remove: ${change.path}`)
      }
      current = { policy_data: data, pstate: Object.fromEntries(state) }
      return true
    }
    return {
      ask: (rule, input) => decide(rule, input, true),
      fail: (rule, input) => decide(rule, input, false),
      admits: (rule, input) => {
        const answer = evaluate(rule, input)
        return answer === true || Object(answer).allowed === true
      },
      reason: (input) => String(evaluate('reason', input)),
    }
  }
}
