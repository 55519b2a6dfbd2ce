import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { expandInitdataFiles } from '../../../helper/config/expand.ts'
import { parseInitdata, stringifyInitdata } from '../../../policy/initdata/parse.ts'
import { shortenInitdata } from '../../../policy/initdata/short-form.ts'
import { EIGENX_RULES } from '../../../policy/rule-sets/eigenx/rules.ts'
import type { InitdataAlgorithm } from '../../../policy/types.ts'
import { provisionedFiles } from '../../kit/provisioned.ts'

const root = mkdtempSync(join(tmpdir(), 'expand-'))
afterAll(() => rmSync(root, { recursive: true }))

function initdataOf(algorithm: InitdataAlgorithm = 'sha384') {
  const policy = `${EIGENX_RULES}\npolicy_data := {"a": "$& é"}\n`
  const data = { 'aa.toml': 'a', 'cdh.toml': 'c', 'policy.rego': policy }
  return parseInitdata(Buffer.from(stringifyInitdata({ algorithm, data })))
}
const SHORT = provisionedFiles(shortenInitdata(initdataOf()))

function provision(files: Record<string, string>): string {
  const folder = mkdtempSync(join(root, 'peerpod-'))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  return folder
}

async function expand(files: Record<string, string>) {
  const folder = provision(files)
  await expandInitdataFiles(folder)
  return Object.fromEntries(
    readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]),
  )
}

test.each(['sha256', 'sha384'] as const)(
  'the short form with %s leaves the files of the full form',
  async (algorithm) => {
    const full = initdataOf(algorithm)
    const short = provisionedFiles(shortenInitdata(full))
    expect(short.initdata?.length).toBeLessThan(500)
    expect(await expand(short)).toEqual(provisionedFiles(full))
  },
)

test.each([
  ['the full form', provisionedFiles(initdataOf())],
  ['initdata that only the guest’s parser accepts', { ...SHORT, initdata: 'H4sI' }],
  ['no initdata', { 'policy.rego': 'package agent_policy' }],
])('a guest with %s keeps its files', async (_, files) => {
  expect(await expand(files)).toEqual(files)
})

test('a guest stops if process-user-data has hashed other bytes', async () => {
  const files = { ...SHORT, 'initdata.digest': '0'.repeat(96) }
  await expect(expand(files)).rejects.toThrow('process-user-data has decoded other initdata')
})

test('a guest stops if it cannot replace the policy', async () => {
  const { 'policy.rego': _, ...others } = SHORT
  const folder = provision(others)
  mkdirSync(join(folder, 'policy.rego'))
  await expect(expandInitdataFiles(folder)).rejects.toThrow('EISDIR')
})
