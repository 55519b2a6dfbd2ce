import { LruMap } from '../../sdk/lru.ts'

const toHex = (_: string, value: unknown) =>
  typeof value === 'bigint' ? value.toString(16) : value

/** For a pure and costly function that tests repeat with the same few keys. */
export function memoize<Args extends unknown[], Result>(compute: (...args: Args) => Result) {
  const results = new LruMap<string, Result>(512)
  return (...args: Args): Result => {
    const key = JSON.stringify(args, toHex)
    const result = results.get(key) ?? compute(...args)
    results.set(key, result)
    return result
  }
}
