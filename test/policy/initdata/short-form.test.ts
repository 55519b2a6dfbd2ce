import { expect, test } from 'vitest'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { expandInitdata, shortenInitdata } from '../../../policy/initdata/short-form.ts'
import { splitPolicy } from '../../../policy/read/rego.ts'

/** As 0.9.0 writes it. Every later guest must expand this text to the same bytes. */
const SHORT = String.raw`version = "0.1.0"
algorithm = "sha384"

[data]
"cdh.toml" = "socket = \"a\"\n"
"policy.rego" = "package agent_policy\nimport future.keywords\nCreateSandboxRequest := false if print(\"this podVM lacks rule set 5, which eigenx-tee 0.9.0 and later put into it\")\npolicy_data := {}\n"
`
const RULE_SET_5 = 'e440cf53c84cd2fa41af4992357c2859c6762f67a644cb2e3c9899b73e89f2e7'
const parse = (text: string) => parseInitdata(Buffer.from(text))
const textOf = ({ toml }: { toml: Uint8Array }) => Buffer.from(toml).toString()

test('the stored short form expands to rule set 5, and no other byte changes', () => {
  const full = expandInitdata(parse(SHORT))
  const { rules = '', rulesSha256 } = splitPolicy(full.data['policy.rego'] ?? '') ?? {}
  expect(rulesSha256).toBe(RULE_SET_5)
  const escaped = JSON.stringify(rules).slice(1, -1)
  expect(textOf(full)).toBe(SHORT.replace(/package.*it\\"\)/, () => escaped))
  expect(textOf(shortenInitdata(full))).toBe(SHORT)
  expect(expandInitdata(full)).toBe(full)
})

test.each([
  ['a comment', `# a\n${SHORT}`],
  ['another order of files', `${SHORT}"aa.toml" = ""\n`],
  ['a string that parsers read differently', SHORT.replace(/"socket.*/, "'''a\r\nb'''")],
  ['another escape', SHORT.replace('"package', '"\\u0070ackage')],
  ['text before the stub', SHORT.replace('"package', '"\\npackage')],
  ['text on the stub’s last line', SHORT.replace(')\\n', ') == 1\\n')],
  ['an unknown rule set', SHORT.replace('set 5', 'set 6')],
  ['the stub in another file', SHORT.replace('policy.rego', 'policy.txt')],
])('initdata with %s is not expanded', (_, text) => {
  const initdata = parse(text)
  expect(expandInitdata(initdata)).toBe(initdata)
})
