import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { readDefaults } from '../../../policy/read/rego.ts'
import { EIGENX_RULES } from '../../../policy/rule-sets/eigenx/rules.ts'
import { HOST_CAN } from './host-may-choose.ts'
import { REQUEST_KINDS } from './mutation/protocol.ts'

const PAGE = new URL('../../../docs/reference/manifests-and-agent-policy.md', import.meta.url)

it('the table "The host can" has the rows of the reviewed list', () => {
  const [, table = ''] =
    /^\| The host can \|\n\|---\|\n((?:\|.*\n)+)/m.exec(readFileSync(PAGE, 'utf8')) ?? []
  const rows = table.replace(/\[(.*?)\]\(.*?\)/g, '$1').match(/(?<=^\| ).*(?= \|$)/gm)
  expect(rows).toEqual(Object.keys(HOST_CAN))
})

it('the mutator knows every request that the rules decide', () => {
  expect(REQUEST_KINDS).toEqual(readDefaults(EIGENX_RULES).map(({ name }) => name))
})
