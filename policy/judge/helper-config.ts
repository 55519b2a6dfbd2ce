/** A pod's eigenx.toml as a table. The helper validates it; operators read single keys. @module */
import { parse as parseToml, TomlError, type TomlTable } from 'smol-toml'
import { memoize } from '../../sdk/memoize.ts'
import type { Initdata } from '../types.ts'

/** The helper's limit. */
const MAX_CONFIG_LENGTH = 64 * 1024

/** @returns An empty table if the file is missing, or the helper could not parse it either. */
export const readHelperConfig: (data: Initdata['data']) => Readonly<TomlTable> =
  memoize(parseConfig)

function parseConfig(data: Initdata['data']): TomlTable {
  const text = data['eigenx.toml'] ?? ''
  if (text.length > MAX_CONFIG_LENGTH) return {}
  try {
    return parseToml(text)
  } catch (error) {
    if (error instanceof TomlError) return {}
    throw error
  }
}
