/**
 * Generates from `rules.rego` the module that ships it, and the WebAssembly build that the tests
 * run. A step of `npm run generate`. Changed rules need `opa` on the PATH (conda-forge has it).
 * @module
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hashRules, readDefaults } from '../../../policy/read/rego.ts'
import { minifyRego } from './minify.ts'

const at = (path: string): URL => new URL(`../../../${path}`, import.meta.url)
const WASM = at('test/fixtures/eigenx-policy.wasm')
const RECORD = at('test/fixtures/eigenx-policy.json')
const rules = minifyRego(readFileSync(at('policy/rule-sets/eigenx/rules.rego'), 'utf8'))
const rulesSha256 = hashRules(rules)

const hashWasm = (wasm: Buffer): string => createHash('sha256').update(wasm).digest('hex')

function isWasmCurrent(): boolean {
  if (!existsSync(WASM) || !existsSync(RECORD)) return false
  const record = readFileSync(RECORD, 'utf8')
  return [rulesSha256, hashWasm(readFileSync(WASM))].every((hash) => record.includes(hash))
}

function buildWasm(): void {
  const folder = mkdtempSync(join(tmpdir(), 'rules-'))
  const run = (command: string, ...args: string[]): Buffer =>
    execFileSync(command, args, { cwd: folder, stdio: ['ignore', 'pipe', 'inherit'] })
  try {
    writeFileSync(join(folder, 'policy.rego'), `${rules}\npolicy_data := data.policy_data\n`)
    const entries = ['reason', ...readDefaults(rules).map(({ name }) => name)]
    const flags = entries.flatMap((name) => ['-e', `agent_policy/${name}`])
    run('opa', 'build', '-t', 'wasm', ...flags, 'policy.rego')
    run('tar', 'xzf', 'bundle.tar.gz')
    const wasm = readFileSync(join(folder, 'policy.wasm'))
    const record = {
      about: 'the WebAssembly build of our rule set, made by test/tools/rule-sets/build.ts',
      opa: /Version: (\S+)/.exec(run('opa', 'version').toString())?.[1],
      rulesSha256,
      wasmSha256: hashWasm(wasm),
    }
    writeFileSync(WASM, wasm)
    writeFileSync(RECORD, `${JSON.stringify(record, null, 2)}\n`)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

if (!isWasmCurrent()) buildWasm()
writeFileSync(
  at('policy/rule-sets/eigenx/rules.ts'),
  `/**
 * Generated from \`rules.rego\` by test/tools/rule-sets/build.ts: do not edit. As a module, the
 * minified rules need no file access in bundles and browsers.
 * @module
 */

export const EIGENX_RULES_SHA256 =
  '${rulesSha256}'

export const EIGENX_RULES: string = String.raw\`${rules}\`
`,
)
