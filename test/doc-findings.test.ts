/** docs/reference/findings.md has exactly the codes that the programs can print. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { FINDING_TEXTS } from '../policy/finding-texts.ts'
import { ERRORS } from '../sdk/errors.ts'
import { CLOUD_TPMS } from '../sdk/wire/platforms.ts'
import { FINDING_SECTIONS } from './tools/reference/findings.ts'

const ROOT = new URL('../', import.meta.url)
const MAKES_FINDINGS = /\b(?:makeFinding|refusal)\b[^}]*\} from '[./\w]*\/findings\.ts'|severity: '/
/** The other words in capitals that those files have. */
const NOT_CODES = /^(?:EIGENX_\w*|\w+_|HOSTNAME|MNEMONIC|NAME|NODE_VERSION|RUNTIME_CLASS)$/

function listCodes(source: string): string[] {
  if (!MAKES_FINDINGS.test(source)) return []
  const words = source.match(/(?<=')[A-Z][A-Z\d_]{3,}(?=')/g) ?? []
  const ofClouds = source.match(/(?<=`\$\{\w+\})_[A-Z_]+(?=`)/g) ?? []
  return [
    ...words.filter((word) => !NOT_CODES.test(word) && !(word in ERRORS)),
    ...ofClouds.flatMap((end) => CLOUD_TPMS.map(({ id }) => id.toUpperCase() + end)),
  ]
}

test('every finding code has one entry in test/tools/reference/codes, and every entry a code', () => {
  const sources = ['helper', 'kms', 'policy', 'toolkit'].flatMap((folder) =>
    readdirSync(new URL(folder, ROOT), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => readFileSync(new URL(`${folder}/${name}`, ROOT), 'utf8')),
  )
  const codes = new Set([
    ...Object.keys(FINDING_TEXTS).map((kind) => kind.split(':')[0]),
    ...sources.flatMap(listCodes),
  ])
  expect(Object.values(FINDING_SECTIONS).flatMap(Object.keys).sort()).toEqual([...codes].sort())
})
