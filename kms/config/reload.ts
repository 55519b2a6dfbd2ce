/**
 * Merges a changed `operator.toml` into the running configuration. The schema marks the options
 * that need no restart.
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import * as z from 'zod'
import { checkConsistency, type KmsConfig, snakeCase, withWarnings } from './operator-toml.ts'
import { ConfigSchema } from './schema.ts'

type Section = { reload?: boolean | undefined; properties?: Readonly<Record<string, Section>> }
type Table = Readonly<Record<string, unknown>>

/**
 * @returns `next`, but with the current value of every option that needs a restart, and the names
 *   of those that changed.
 * @throws EigenxError CONFIG_INVALID if the merged configuration is inconsistent.
 */
export function reloadConfig(
  { warnings: _before, ...current }: KmsConfig,
  { warnings: _after, ...next }: KmsConfig,
): { config: KmsConfig; needRestart: readonly string[] } {
  const needRestart: string[] = []
  const merge = (section: Section, before: unknown, after: unknown, path: string[]): unknown => {
    if (isDeepStrictEqual(before, after)) return before
    if (section.properties !== undefined && isTable(before) && isTable(after))
      return Object.fromEntries(
        [...new Set([...Object.keys(before), ...Object.keys(after)])].map((key) => {
          const option = { reload: section.reload, ...section.properties?.[key] }
          return [key, merge(option, before[key], after[key], [...path, snakeCase(key)])]
        }),
      )
    if (section.reload === true) return after
    needRestart.push(path.join('.'))
    return before
  }
  const schema = z.toJSONSchema(ConfigSchema, { io: 'input' }) as Section
  const config = merge(schema, current, next, []) as KmsConfig
  checkConsistency(config)
  return { config: withWarnings(config), needRestart }
}

const isTable = (value: unknown): value is Table =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
