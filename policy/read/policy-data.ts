/** Typed access to policy_data of our own rule sets. `eigenx-data.ts` evaluates it. @module */
import * as z from 'zod'
import type { Initdata } from '../types.ts'
import { splitPolicyOf } from './rego.ts'
import { MAX_LIST } from './shape.ts'

const texts = z.array(z.string())

/** The fields that most readers need, of every rule set. Other fields are ignored. */
const PodPolicy = z.object({
  env_patterns: texts.default([]),
  image_swap: z.boolean().optional(),
  containers: z.array(
    z.object({
      name: z.string(),
      args: texts,
      exec: z.array(texts).default([]),
      env: texts,
      open_env: texts.default([]),
      boot_values: z.record(z.string(), z.unknown()).default({}),
      capabilities: texts.default([]),
      mounts: z.array(z.object({ destination: z.string(), kind: z.string() })).max(MAX_LIST),
    }),
  ),
})
export type PodPolicy = z.infer<typeof PodPolicy>
export type PodPolicyContainer = PodPolicy['containers'][number]

/** @returns `undefined` for a policy of another form, such as genpolicy's. */
export function readPolicyData<T>(data: Initdata['data'], schema: z.ZodType<T>): T | undefined {
  const json = splitPolicyOf(data)?.data
  // `validate` stops at the first error. `safeParse` would describe each of 400,000.
  return json?.ok && z.validate(schema, json.value) ? schema.parse(json.value) : undefined
}

export const readPodPolicy = (data: Initdata['data']): PodPolicy | undefined =>
  readPolicyData(data, PodPolicy)
