/** Compares two values of one setting of operator.toml, by the setting's rule. Pure. @module */
import { isDeepStrictEqual } from 'node:util'
import { ruleOf } from './effects.ts'

/** Whether `next` is known to admit nothing that `old` refuses. */
export function admitsNoMore(path: string, old: unknown, next: unknown): boolean {
  if (isDeepStrictEqual(old, next)) return true
  switch (ruleOf(path)) {
    case 'on-is-more':
      return next === false
    case 'on-is-less':
      return next === true
    case 'floor':
      return numberOf(next) >= numberOf(old)
    case 'ceiling':
      return next !== undefined && numberOf(next) <= numberOf(old)
    case 'floors':
      return listOf(old).every((floor, index) => numberOf(listOf(next)[index]) >= numberOf(floor))
    case 'choices':
      return isSubset(next, old)
    case 'any-when-empty':
      return listOf(old).length === 0 || (listOf(next).length > 0 && isSubset(next, old))
    case 'any-when-absent':
      return old === undefined || (next !== undefined && isSubset(next, old))
    case 'override':
      return next !== undefined && isSubset(next, old)
    case 'restrictions':
      return isSubset(old, next)
    case 'bits':
      return (bitsOf(old) & ~bitsOf(next)) === 0n
    case 'allowed-bits':
      return next !== undefined && (bitsOf(next) & ~bitsOf(old)) === 0n
    case 'version':
      return versionOf(next) >= versionOf(old)
    default:
      return false
  }
}

export const numberOf = (value: unknown): number => (typeof value === 'number' ? value : 0)
export const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])
const bitsOf = (value: unknown): bigint =>
  typeof value === 'string' && /^0x[0-9a-f]{1,16}$/.test(value) ? BigInt(value) : 0n

function versionOf(value: unknown): number {
  const [major = 0, minor = 0, build = 0] = typeof value === 'string' ? value.split('.') : []
  return 1e6 * Number(major) + 1e3 * Number(minor) + Number(build)
}

function isSubset(part: unknown, whole: unknown): boolean {
  const textOf = (item: unknown): string =>
    JSON.stringify(typeof item === 'object' ? Object.entries(item ?? {}).sort() : item)
  const known = new Set(listOf(whole).map(textOf))
  return listOf(part).every((item) => known.has(textOf(item)))
}
