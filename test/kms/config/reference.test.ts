/** What a new setting of operator.toml needs besides its entry in the schema. */
import { expect, it } from 'vitest'
import { ruleOf } from '../../../kms/config/effects.ts'
import { PATH_FIELD } from '../../../kms/config/load.ts'
import {
  describeOperatorToml,
  NO_MEANING,
  type Node,
  SCHEMA,
  snakeCase,
} from '../../tools/reference/operator-toml.ts'

const pathsOf = (node: Node): string[] =>
  Object.entries(node.properties ?? {}).flatMap(([key, child]) =>
    child.format === 'path' ? [key] : pathsOf(child),
  )

it('every path field has a name that makes it resolve from the file’s folder', () => {
  expect(pathsOf(SCHEMA).length).toBeGreaterThan(8)
  expect(pathsOf(SCHEMA).filter((key) => !PATH_FIELD.test(key))).toEqual([])
})

it('every setting has a meaning: write it in docs/reference/operator-toml.md after npm run generate', () => {
  expect(
    describeOperatorToml()
      .split('\n')
      .filter((row) => row.includes(NO_MEANING)),
  ).toEqual([])
})

/** These sections hold no rule on which pods get a key. A new section is checked until it is listed here. */
const WITHOUT_EFFECT =
  /^(operator|listen|chain|contracts|store|backup|epoch|delegation|collateral|limits|log|metrics|development)\b/

const settingsOf = (node: Node, path: string[] = []): string[] =>
  node.properties === undefined
    ? [path.join('.')]
    : Object.entries(node.properties).flatMap(([key, child]) =>
        settingsOf(child, [...path, snakeCase(key)]),
      )

it('every setting that can decide on a pod has a line in kms/config/effects.ts', () => {
  const settings = settingsOf(SCHEMA).filter((path) => !WITHOUT_EFFECT.test(path))
  expect(settings).toContain('policy.allowed_apps')
  expect(settings.filter((path) => ruleOf(path) === undefined)).toEqual([])
})
