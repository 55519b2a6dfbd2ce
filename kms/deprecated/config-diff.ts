/** Classifies the changes between two operator.toml files: accepts more, less, or neither. @module */
import { admitsNoMore, listOf, numberOf } from '../config/compare-setting.ts'
import { ruleOf } from '../config/effects.ts'

export type ConfigChange = {
  /** The key, by its name in the file. */
  path: string
  /** `other`: it does not by itself change which requests are accepted. */
  effect: 'more' | 'less' | 'other'
  text: string
}

/** Trust flags of a list entry. Turning one on accepts more. */
const FLAGS = ['enforces_initdata', 'binds_initdata', 'hardened_boot'] as const
/** Sections that count only where their method is enabled. */
const OPTIONAL_SECTIONS = ['attestation.gcp', 'attestation.intel']

/** @returns The changes in order of their keys. */
export function diffConfigs(before: Value, after: Value): ConfigChange[] {
  const [old, next] = [flatten(before), flatten(after)]
  const changes: ConfigChange[] = []
  for (const section of OPTIONAL_SECTIONS) {
    const had = hasSection(old, section)
    if (had === hasSection(next, section)) continue
    changes.push({ path: section, effect: 'other', text: had ? 'removed' : 'added' })
    for (const path of [...old.keys(), ...next.keys()])
      if (path.startsWith(`${section}.`)) {
        old.delete(path)
        next.delete(path)
      }
  }
  for (const path of new Set([...old.keys(), ...next.keys()]))
    changes.push(...compare(path, old.get(path), next.get(path)))
  return changes.sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0))
}

type Value = unknown

function flatten(value: Value, path = '', into = new Map<string, Value>()): Map<string, Value> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    for (const [name, child] of Object.entries(value))
      flatten(child, path === '' ? name : `${path}.${name}`, into)
  else if (value !== undefined) into.set(path, value)
  return into
}

const hasSection = (leaves: ReadonlyMap<string, Value>, section: string): boolean =>
  [...leaves.keys()].some((path) => path.startsWith(`${section}.`))

function compare(path: string, old: Value, next: Value): ConfigChange[] {
  if (JSON.stringify(old) === JSON.stringify(next)) return []
  const change = (effect: ConfigChange['effect'], text: string): ConfigChange => ({
    path,
    effect,
    text,
  })
  const values = `${describe(old)} -> ${describe(next)}`
  switch (ruleOf(path)) {
    case 'on-is-more':
    case 'on-is-less':
      return [change(admitsNoMore(path, old, next === true) ? 'less' : 'more', values)]
    case 'override':
    case 'floor':
    case 'ceiling':
    case 'version':
      if (!admitsNoMore(path, old, next)) return [change('more', values)]
      // A floor of zero and no floor are the same.
      return admitsNoMore(path, next, old) ? [] : [change('less', values)]
    case 'floors':
      return compareFloors(listOf(old), listOf(next), change)
    case 'choices':
      return compareLists(listOf(old), listOf(next), 'more', change)
    case 'any-when-empty':
      return compareAllowed(emptyIsAny(old), emptyIsAny(next), change)
    case 'any-when-absent':
      return compareAllowed(old, next, change)
    case 'restrictions':
      return compareLists(listOf(old), listOf(next), 'less', change)
    case 'bits':
      return compareBits([bitsOf(old), bitsOf(next)], 'demands', change)
    case 'allowed-bits':
      return compareBits([bitsOf(old), bitsOf(next)], 'allows', change)
    case 'source':
      if (old === undefined) return [change('less', values)]
      return [change(next === undefined ? 'more' : 'other', values)]
    default:
      return [change('other', mayHoldSecret(path) ? 'changed' : values)]
  }
}

type Change = (effect: ConfigChange['effect'], text: string) => ConfigChange

function compareFloors(
  old: readonly Value[],
  next: readonly Value[],
  change: Change,
): ConfigChange[] {
  return Array.from({ length: Math.max(old.length, next.length) }, (_, index) => {
    const [was, is] = [numberOf(old[index]), numberOf(next[index])]
    return was === is ? [] : [change(is < was ? 'more' : 'less', `[${index}] ${was} -> ${is}`)]
  }).flat()
}

function compareAllowed(old: Value, next: Value, change: Change): ConfigChange[] {
  if (old === undefined)
    return [
      change('less', `any -> ${listOf(next).length} of them`),
      ...flagged(listOf(next), change),
    ]
  if (next === undefined) return [change('more', `${listOf(old).length} of them -> any`)]
  return compareLists(listOf(old), listOf(next), 'more', change)
}

/** The entries of a newly added list may also set trust flags that no entry had before. */
function flagged(entries: readonly Value[], change: Change): ConfigChange[] {
  return entries.flatMap((entry) =>
    flagsOf(entry).length === 0
      ? []
      : [change('more', `${describe(entry)} now vouches for initdata`)],
  )
}

/** Entries that differ only in their trust flags count as the same entry. */
function compareLists(
  old: readonly Value[],
  next: readonly Value[],
  added: 'more' | 'less',
  change: Change,
): ConfigChange[] {
  const removed = added === 'more' ? 'less' : 'more'
  const was = new Map(old.map((entry) => [identityOf(entry), entry]))
  const is = new Map(next.map((entry) => [identityOf(entry), entry]))
  const changes: ConfigChange[] = []
  for (const [identity, entry] of is) {
    const before = was.get(identity)
    if (before === undefined) changes.push(change(added, `+ ${describe(entry)}`))
    else
      for (const flag of FLAGS) {
        const [had, has] = [flagsOf(before).includes(flag), flagsOf(entry).includes(flag)]
        if (had !== has)
          changes.push(
            change(has ? 'more' : 'less', `${describe(entry)}: ${flag} ${had} -> ${has}`),
          )
      }
  }
  for (const [identity, entry] of was)
    if (!is.has(identity)) changes.push(change(removed, `- ${describe(entry)}`))
  return changes
}

/** A further required bit accepts less; a further allowed bit accepts more. */
function compareBits(
  [old, next]: readonly [bigint, bigint],
  verb: 'demands' | 'allows',
  change: Change,
): ConfigChange[] {
  const hex = (bits: bigint) => `0x${bits.toString(16)}`
  const [onMore, onFewer] =
    verb === 'demands' ? (['less', 'more'] as const) : (['more', 'less'] as const)
  const added = next & ~old
  const removed = old & ~next
  return [
    ...(added === 0n ? [] : [change(onMore, `also ${verb} ${hex(added)}`)]),
    ...(removed === 0n ? [] : [change(onFewer, `no longer ${verb} ${hex(removed)}`)]),
  ]
}

const bitsOf = (value: Value): bigint => (typeof value === 'string' ? BigInt(value) : 0n)
const emptyIsAny = (value: Value): Value => (listOf(value).length === 0 ? undefined : value)

function flagsOf(entry: Value): readonly string[] {
  if (typeof entry !== 'object' || entry === null) return []
  return FLAGS.filter((flag) => Object.entries(entry).some(([k, v]) => k === flag && v === true))
}

function identityOf(entry: Value): string {
  if (typeof entry !== 'object' || entry === null) return JSON.stringify(entry)
  const rest = Object.entries(entry).filter(([name]) => !FLAGS.some((flag) => flag === name))
  return JSON.stringify(rest.sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** RPC URLs can carry API keys. */
const mayHoldSecret = (path: string): boolean => /rpc_urls$|^delegation$|^store\.url$/.test(path)

/** Long digests are abbreviated. */
function describe(value: Value): string {
  if (value === undefined) return 'not set'
  if (typeof value === 'string') return value.length > 40 ? `${value.slice(0, 16)}…` : value
  if (Array.isArray(value)) return `[${value.map(describe).join(', ')}]`
  if (typeof value === 'object' && value !== null)
    return Object.entries(value)
      .filter(([, part]) => part !== undefined && part !== false)
      .map(([name, part]) => `${name} ${describe(part)}`)
      .join(', ')
  return String(value)
}
