/** An item `NAME=value` of a process's environment. @module */

/** @returns The whole item if it has no `=`. */
export function variableName(item: string): string {
  const at = item.indexOf('=')
  return at < 0 ? item : item.slice(0, at)
}

/** @returns An empty value if the item has no `=`. */
export function splitVariable(item: string): [name: string, value: string] {
  const name = variableName(item)
  return [name, item.slice(name.length + 1)]
}
