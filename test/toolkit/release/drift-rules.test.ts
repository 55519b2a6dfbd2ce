/** The manifest check repeats some constants of the agent policy's rules. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { SERVICE_LINKS, SET_BY_NODES } from '../../../toolkit/release/drift/container.ts'
import { DEFAULT_SYSCTLS } from '../../../toolkit/release/drift/pod.ts'

const RULES = readFileSync(
  new URL('../../../policy/rule-sets/eigenx/rules.rego', import.meta.url),
  'utf8',
)

function tableOf(name: string): Record<string, string> {
  const [, rest = ''] = RULES.split(`\n${name} := `)
  return JSON.parse(`${rest.slice(0, rest.indexOf(',\n}'))}}`)
}

test('the check and the rules admit the same sysctls in every pod', () => {
  expect(DEFAULT_SYSCTLS).toEqual(tableOf('allowed_sysctls'))
})

test('the check and the rules admit the same variables of Services', () => {
  // `isServiceLink` checks the start and the length of the name.
  const ends = Object.values(tableOf('service_links')).map((one) =>
    one.replace('^[A-Z0-9][A-Z0-9_]*', '').replace('+', '{1,160}').replace('\\[', '['),
  )
  expect(SERVICE_LINKS).toEqual(ends.map((one) => new RegExp(one)))
})

test('the check and the rules admit the same variables of nodes', () => {
  const expressions = RULES.split(/\n(?=\S)/)
    .filter(
      (rule) => rule.startsWith('set_by_crio(') || rule.startsWith('chosen_by_host("hostname"'),
    )
    .map((rule) => {
      const after = (text: string): string | undefined => rule.split(`${text}"`)[1]?.split('"')[0]
      const expression = after('regex.match(') ?? `^${after('variable == ')}$`
      const excluded = after('not startswith(variable, ')?.replace('.', '\\.')
      return new RegExp(excluded ? `^(?!${excluded})${expression.slice(1)}` : expression)
    })
  expect(SET_BY_NODES).toEqual(expressions)
})
