/** Locates a key in a TOML document, for error messages. The TOML parser keeps no positions. @module */
import { parse as parseToml } from 'smol-toml'
import { isRecord } from '../../sdk/bytes.ts'

/** Each candidate line costs one parse of the document. */
const MAX_CANDIDATES = 16

/**
 * A line defines a key if renaming the key on that line removes it from the parsed document.
 * @param path - Table names and the key.
 * @returns The line (from 1) of the key or, if the key is absent, of its table.
 */
export function findTomlLine(text: string, path: readonly string[]): number | undefined {
  const key = path.at(-1)
  if (key === undefined) return undefined
  if (!defines(text, path)) return findTomlLine(text, path.slice(0, -1))
  const lines = text.split('\n')
  const found = [...lines.entries()]
    .filter(([, line]) => line.includes(key))
    .slice(0, MAX_CANDIDATES)
    .find(([index, line]) => {
      const renamed = lines.with(index, line.split(key).join(`${key}_`))
      return defines(renamed.join('\n'), path) === false
    })
  return found && found[0] + 1
}

/** @returns `undefined` if the text is not TOML. */
function defines(text: string, path: readonly string[]): boolean | undefined {
  try {
    const descend = (table: unknown, key: string): unknown =>
      isRecord(table) && Object.hasOwn(table, key) ? table[key] : undefined
    return path.reduce(descend, parseToml(text)) !== undefined
  } catch {
    return undefined
  }
}
