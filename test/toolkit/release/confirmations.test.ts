import { expect, test } from 'vitest'
import { applyStrictness, type Change, missingFlags } from '../../../toolkit/chain/changes.ts'
import {
  CONFIRMATIONS,
  type Confirmation,
  isEnforced,
  needs,
  type OptIn,
} from '../../../toolkit/chain/confirmations.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { parseReleaseSettings } from '../../../toolkit/settings/settings.ts'
import { checkout, readerOf } from './kit.ts'

const changeOf = (row: Confirmation): Change => ({ subject: 'host', action: 'add', ...needs(row) })
const strictOf = (value: string) => parseReleaseSettings(`strict = ${value}`, 'file').strict

function settle(row: Confirmation, strict: string, optIns: OptIn[] = [], approvals = {}) {
  const settled = applyStrictness([changeOf(row)], { strict: strictOf(strict), optIns }, approvals)
  return { ...settled, isRefused: missingFlags(settled.changes, approvals).length > 0 }
}

test.each<[Confirmation, string, OptIn[], boolean]>([
  ['lost-secret', 'false', [], true],
  ['lost-option', 'false', [], true],
  ['host-permission', 'false', ['deploy', 'terminal'], false],
  ['host-permission', 'true', [], true],
  ['end-of-disclosure', 'false', ['guarded-start'], false],
  ['end-of-disclosure', 'false', ['deploy'], true],
  ['end-of-disclosure', 'false', ['terminal'], true],
  ['end-of-disclosure', '"0.3"', [], true],
  ['failing-inspection', 'false', [], false],
  ['failing-inspection', 'false', ['guarded-start'], true],
  ['plain-credential', 'true', ['terminal'], false],
  ['plain-credential', '"0.6"', [], false],
  ['plain-credential', 'false', ['deploy'], true],
])('%s with strict = %s and %j is refused: %s', (row, strict, optIns, isRefused) => {
  const settled = settle(row, strict, optIns)
  expect([settled.isRefused, settled.warnings.length]).toEqual([isRefused, isRefused ? 0 : 1])
})

test.each(['0.7', '0.8', '0.9', '0.10'])(
  'strict = "%s" enforces every row up to that version',
  (version) => {
    const rows = Object.keys(CONFIRMATIONS) as Confirmation[]
    expect(rows.filter((row) => !settle(row, `"${version}"`).isRefused)).toEqual(
      rows.filter((row) => Number(CONFIRMATIONS[row].since.slice(2)) > Number(version.slice(2))),
    )
  },
)

test.each([
  ['"0.1"', false, false],
  ['"0.9"', true, false],
  ['"0.10"', true, true],
  ['"0.10.0"', true, true],
])('strict = %s has the rules of 0.9: %s, and of 0.10: %s', (value, ...expected) => {
  const strictness = { strict: strictOf(value), optIns: [] }
  const rules = ['unfilled-placeholder', 'file-answers'] as const
  expect(rules.map((rule) => isEnforced(rule, strictness))).toEqual(expected)
})

test('a warning names the setting, unless the command has the flag', () => {
  expect(settle('plain-credential', 'true').warnings.join()).toContain('strict = "0.7"')
  const approvals = { allowPlainCredentials: true }
  expect(settle('plain-credential', 'true', [], approvals).warnings).toEqual([])
})

test.each([
  ['0.7', 'in quotes'],
  ['0.10', 'in quotes'],
  ['"yes"', 'in quotes'],
  ['"0.100"', 'update eigenx-tee'],
])('strict = %s is refused', (value, advice) => {
  expect(() => strictOf(value)).toThrow(advice)
})

test('the folder carries the version, and release.json keeps the form that 0.6.0 reads', async () => {
  const app = checkout({ 'eigenx.release.toml': 'strict = "0.7.0"' })
  await app.prepare()
  expect(JSON.parse(String(app.files['release/release.json'])).strict).toBe(true)
  expect((await readReleaseFolder(readerOf(app.files), 'release')).strict).toBe('0.7')
})
