/**
 * One name across key generations. Each generation encrypts the name differently, so a value may
 * have a copy in each.
 *
 * During a rolling rotation, pods with [0, 1] and [1, 0] run together. If each deleted the other's
 * copy after a write, two concurrent writes could delete both. So a write deletes only lower
 * generations, and updates a copy in a higher one: values move upwards only.
 * @module
 */
import type { StorageKeys } from './cipher.ts'

/** The active generation first. */
export type Generations = readonly [StorageKeys, ...StorageKeys[]]

/** The copies of one name. */
export type Copies<Read, Written> = {
  read(keys: StorageKeys): Promise<Read | undefined>
  write(keys: StorageKeys, value: Read | Written): Promise<void>
  has(keys: StorageKeys): Promise<boolean>
  remove(keys: StorageKeys): Promise<void>
}

export async function readValue<Read>(
  generations: Generations,
  copies: Pick<Copies<Read, never>, 'read'>,
): Promise<Read | undefined> {
  // The second pass finds a value that moved upwards during the first.
  for (const keys of [...generations, ...ascending(generations).slice(1)]) {
    const value = await copies.read(keys)
    if (value !== undefined) return value
  }
  return undefined
}

export async function writeValue<Read, Written>(
  [active, ...others]: Generations,
  copies: Copies<Read, Written>,
  value: Written,
): Promise<void> {
  await copies.write(active, value)
  for (const keys of ascending(others)) {
    if (keys.generation < active.generation) await copies.remove(keys)
    else if (await copies.has(keys)) {
      // A stream can be read only once.
      const written = await copies.read(active)
      if (written !== undefined) await copies.write(keys, written)
    }
  }
}

/** The copy that `readValue` prefers goes last, so an interruption exposes no stale one. */
export async function removeValue(
  generations: Generations,
  copies: Pick<Copies<unknown, never>, 'remove'>,
): Promise<void> {
  for (const keys of generations.toReversed()) await copies.remove(keys)
}

function ascending(generations: readonly StorageKeys[]): StorageKeys[] {
  return generations.toSorted((a, b) => a.generation - b.generation)
}
