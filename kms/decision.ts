/** The terms in which a decision is made, counted, audited and answered. @module */
import type { InitdataBinding } from '../sdk/wire/secrets.ts'

/** A step of the pipeline of `/secrets`. */
export type Step =
  | 'limits'
  | 'parse'
  | 'app'
  | 'allowlist'
  | 'method'
  | 'rsa'
  | 'evidence'
  | 'appraise'
  | 'initdata'
  | 'report-data'
  | 'freshness'
  | 'binding'
  | 'owner'
  | 'chain'
  | 'policy'
  | 'registry'
  | 'version'
  | 'sign'

/** Who got a key, and for what: the facts by which an app's owner judges a grant. */
export type GrantFacts = {
  binding?: InitdataBinding | undefined
  release?: { image: string /** The block that emitted it. */; block: string } | undefined
  /** As `PlatformFacts` has it. */
  machine?: string | undefined
  /** Key generations, if the release pins them. */
  generations?: readonly number[] | undefined
}
