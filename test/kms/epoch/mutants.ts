/**
 * Every single change of every field of a parsed message. It knows types and no field's name, so a
 * new field is covered as soon as it is added.
 */
export type Mutant<T> = { name: string; value: T }

const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, part) => (typeof part === 'bigint' ? `${part}` : part))

/** @param donors - Values that this field had in other messages, or that its neighbours have. */
export function mutantsOf<T>(value: T, donors: readonly unknown[] = [], path = ''): Mutant<T>[] {
  const changes = [
    ...Object.entries(changesOf(value)),
    ...donors.map((donor, i) => [`from donor ${i}`, donor] as const),
  ]
  const seen = new Set([textOf(value)])
  const own = changes
    .filter(([, changed]) => seen.size < seen.add(textOf(changed)).size)
    .map(([how, changed]) => ({ name: `${path} ${how}`, value: changed as T }))
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return own
  const parts = Object.entries(value).flatMap(([key, part]) => {
    const given = donors.flatMap((donor) => {
      const field = (donor as Record<string, unknown>)[key]
      return field === undefined ? [] : [field]
    })
    if (Array.isArray(value)) given.push(value.at(Number(key) - 1))
    return mutantsOf(part, given, `${path}.${key}`).map(({ name, value: changed }) => ({
      name,
      value: (Array.isArray(value)
        ? value.with(Number(key), changed)
        : { ...value, [key]: changed }) as T,
    }))
  })
  return [...own, ...parts]
}

function changesOf(value: unknown): Record<string, unknown> {
  if (typeof value === 'number')
    return { '= 0': 0, '= 1': 1, '- 1': value - 1, '+ 1': value + 1, '= 255': 255 }
  if (typeof value === 'bigint') return { '= 1': 1n, '- 1': value - 1n, '+ 1': value + 1n }
  if (typeof value === 'string') return { zero: `0x${'0'.repeat(value.length - 2)}` }
  if (value instanceof Uint8Array)
    return {
      zero: value.map(() => 0),
      flipped: value.map((byte, i) => (i === value.length - 1 ? byte ^ 2 : byte)),
    }
  if (!Array.isArray(value)) return {}
  return {
    empty: [],
    'first only': value.slice(0, 1),
    'without last': value.slice(0, -1),
    'last twice': [...value, ...value.slice(-1)],
    'all as the last': value.map(() => value.at(-1)),
    reversed: value.toReversed(),
  }
}
