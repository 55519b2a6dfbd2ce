/** Releases that a publisher has written by hand. @module */
import { readFileSync } from 'node:fs'
import { brotliDecompressSync } from 'node:zlib'
import { parse, stringify } from 'smol-toml'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { joinPolicy, splitPolicy } from '../../../policy/read/rego.ts'
import { formatPreviousPin, PREVIOUS_RELEASE } from '../../../sdk/chain/previous-release.ts'
import type { Container, PolicyData } from '../../../toolkit/assessment/policy-data.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import { type Env, envOf } from './kit.ts'

export type Policy = { rules: string; data: PolicyData; first: Container }

export function editFiles(env: Env, change: (files: Env) => unknown): Env {
  const { toml } = parseInitdata(Buffer.from(env[DISCLOSURE] ?? ''))
  const document = parse(Buffer.from(toml).toString())
  change(Object(document.data))
  return { ...env, ...envOf(parseInitdata(Buffer.from(stringify(document)))) }
}

export const editPolicy = (env: Env, change: (policy: Policy) => unknown): Env =>
  editFiles(env, (files) => {
    const { rules = '', data: read } = splitPolicy(files['policy.rego'] ?? '') ?? {}
    const data = JSON.parse(JSON.stringify(read?.ok && read.value))
    const policy = { rules, data, first: data.containers[0] }
    change(policy)
    files['policy.rego'] = joinPolicy(policy.rules, Object(policy.data))
  })

/** The pin of a rollout window for that release of `appOf`. */
export const keeping = (id: number, until = 1_800_003_600): Env => ({
  [PREVIOUS_RELEASE]: formatPreviousPin({ block: BigInt(id + 1), until }),
})

const RELEASE_OF_RULE_SET = { 2: '30861f9', 3: 'e124e422', 4: '445e1523' }

export function withRuleSet(env: Env, version: 2 | 3 | 4): Env {
  const path = `../../fixtures/releases/${RELEASE_OF_RULE_SET[version]}/files.json.br`
  const files = JSON.parse(
    String(brotliDecompressSync(readFileSync(new URL(path, import.meta.url)))),
  )
  const { data } = parseInitdata(Buffer.from(files['release/initdata.toml']))
  const rules = splitPolicy(data['policy.rego'] ?? '')?.rules
  return editPolicy(env, (policy) => Object.assign(policy, { rules }))
}
