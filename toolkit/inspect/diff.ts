/** The difference between two lists, by their longest common subsequence. Pure. @module */

/** Bounds the work for hostile input. Beyond this size, unchanged items can count as removed and added. */
const MAX_CELLS = 1_000_000

/** An unchanged item has the sign `=`, and is that of the later list. */
export type Edit<T> = readonly [sign: '-' | '+' | '=', item: T]

/** Items with equal keys are equal. An item that has moved is removed and added. */
export function diff<T>(
  before: readonly T[],
  after: readonly T[],
  keyOf: (item: T) => string,
): Edit<T>[] {
  const [oldKeys, nextKeys] = [before.map(keyOf), after.map(keyOf)]
  const [old, next] = [listShared(oldKeys, nextKeys), listShared(nextKeys, oldKeys)]
  const pairs = findCommon(
    old.map(([, key]) => key),
    next.map(([, key]) => key),
  )
  const edits: Edit<T>[] = []
  let [oldAt, nextAt] = [0, 0]
  for (const [row, column] of [...pairs, [old.length, next.length] as const]) {
    const [oldEnd, nextEnd] = [old[row]?.[0] ?? before.length, next[column]?.[0] ?? after.length]
    for (const item of before.slice(oldAt, oldEnd)) edits.push(['-', item])
    for (const item of after.slice(nextAt, nextEnd)) edits.push(['+', item])
    const kept = after[nextEnd]
    if (kept !== undefined) edits.push(['=', kept])
    oldAt = oldEnd + 1
    nextAt = nextEnd + 1
  }
  return edits
}

/** The keys that the other list has too, with their positions. */
function listShared(keys: readonly string[], others: readonly string[]): [number, string][] {
  const known = new Set(others)
  return [...keys.entries()].filter(([, key]) => known.has(key))
}

/** The positions of one common item in both lists. */
type Pair = [row: number, column: number]

function findCommon(old: readonly string[], next: readonly string[]): Pair[] {
  const shorter = Math.min(old.length, next.length)
  let [head, tail] = [0, 0]
  while (head < shorter && old[head] === next[head]) head++
  while (head + tail < shorter && old.at(-1 - tail) === next.at(-1 - tail)) tail++
  const [oldEnd, nextEnd] = [old.length - tail, next.length - tail]
  const middle = searchCommon(old.slice(head, oldEnd), next.slice(head, nextEnd))
  return [
    ...Array.from({ length: head }, (_, at): Pair => [at, at]),
    ...middle.map(([row, column]): Pair => [head + row, head + column]),
    ...Array.from({ length: tail }, (_, at): Pair => [oldEnd + at, nextEnd + at]),
  ]
}

function searchCommon(old: readonly string[], next: readonly string[]): Pair[] {
  if (old.length * next.length > MAX_CELLS) return []
  const width = next.length + 1
  const lengths = new Uint16Array((old.length + 1) * width)
  const lengthFrom = (row: number, column: number): number => lengths[row * width + column] ?? 0
  for (let row = old.length - 1; row >= 0; row--)
    for (let column = next.length - 1; column >= 0; column--)
      lengths[row * width + column] =
        old[row] === next[column]
          ? lengthFrom(row + 1, column + 1) + 1
          : Math.max(lengthFrom(row + 1, column), lengthFrom(row, column + 1))
  const pairs: Pair[] = []
  for (let row = 0, column = 0; row < old.length && column < next.length; )
    if (old[row] === next[column]) pairs.push([row++, column++])
    else if (lengthFrom(row + 1, column) >= lengthFrom(row, column + 1)) row++
    else column++
  return pairs
}
