/**
 * The short form of initdata, for AWS's small user data: a stub takes the place of our rules in
 * policy.rego. A podVM puts the rules back before it measures the initdata, so operators and
 * verifiers see only the full form.
 *
 * The stub is itself a policy that denies every request. A guest that does not know the stub
 * enforces and measures the short form, so it starts no container and gets no key.
 * @module
 */
import { equalBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import { EIGENX_RULES } from '../rule-sets/eigenx/rules.ts'
import type { Initdata } from '../types.ts'
import { encodeInitdata, parseInitdata, stringifyInitdata } from './parse.ts'

/** kata-agent passes this on to the pod's events. */
export const LACKS_RULES =
  'this podVM lacks rule set 5, which eigenx-tee 0.9.0 and later put into it'

/** A stored format. A new rule set needs a new stub, and guests must still expand this one. */
const STUB = `package agent_policy
import future.keywords
CreateSandboxRequest := false if print("${LACKS_RULES}")
`
const RULES = `${EIGENX_RULES}\n`

/** @returns The argument, unless it is initdata that `release prepare` writes. */
export const shortenInitdata = (full: Initdata): Initdata => replaceRules(full, RULES, STUB)

/** @returns The argument, unless it is in the short form. @throws EigenxError INPUT_TOO_LARGE */
export const expandInitdata = (short: Initdata): Initdata => replaceRules(short, STUB, RULES)

/**
 * The initdata that a pod with this annotation measures. Never for a key request or inside a guest,
 * where the bytes must be hashed as they are.
 * @throws as `parseInitdata`
 */
export const parseAnnotation = (received: Uint8Array): Initdata =>
  expandInitdata(parseInitdata(received))

function replaceRules(initdata: Initdata, from: string, to: string): Initdata {
  const { algorithm, data, toml } = initdata
  const policy = data['policy.rego']
  if (!policy?.startsWith(from)) return initdata
  const format = (text: string): Uint8Array =>
    utf8ToBytes(stringifyInitdata({ algorithm, data: { ...data, 'policy.rego': text } }))
  // The guest's own parser takes the other files from the short form, which no operator checks. In
  // this one spelling, each of those files has the same bytes in both forms.
  if (!equalBytes(format(policy), toml)) return initdata
  return parseInitdata(utf8ToBytes(encodeInitdata(format(to + policy.slice(from.length)))))
}
