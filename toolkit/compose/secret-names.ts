/** The names under which a conversion's secrets are sealed. A secret keeps its name for as long as it has its origin. Pure. @module */
import type { LockedSecret } from './lock.ts'
import { preferredName, type Secret } from './secrets.ts'
import { dotenvNameOf } from './sources.ts'

export type NamedSecret = LockedSecret & Pick<Secret, 'value' | 'source'>

export type EarlierSecrets = {
  locked: readonly LockedSecret[]
  /** By name, the values that are sealed now. */
  sealed: ReadonlyMap<string, string>
  /** Only while an app without a lock is adopted: the secrets that its manifest names. */
  adopted?: ReadonlySet<string> | undefined
}

/** Equal values with one preferred name share a secret, until one of the values changes. */
export function assignNames(secrets: readonly Secret[], earlier: EarlierSecrets): NamedSecret[] {
  const locked = new Map(
    earlier.locked.flatMap(({ name, origins }) => origins.map((origin) => [origin, name] as const)),
  )
  const known = new Set(locked.values())
  const groups = new Map<string, Secret[]>()
  const join = (name: string | undefined, secret: Secret): boolean => {
    const members = groups.get(name ?? '') ?? []
    if (name === undefined || members.some(({ value }) => value !== secret.value)) return false
    groups.set(name, [...members, secret])
    return true
  }
  const isDotenv = ({ origin }: Secret): boolean => dotenvNameOf(origin) !== undefined
  // A variable of `.env` replaces the secret of its name, as in any import. No other source does.
  const isUsersOwn = (name: string, secret: Secret): boolean =>
    !isDotenv(secret) &&
    !known.has(name) &&
    !earlier.adopted?.has(name) &&
    secret.value !== undefined &&
    (earlier.sealed.get(name) ?? secret.value) !== secret.value
  const ordered = secrets.toSorted((a, b) => Number(isDotenv(b)) - Number(isDotenv(a)))
  const fresh = ordered.filter((secret) => !join(locked.get(secret.origin), secret))
  for (const secret of fresh) {
    const preferred = preferredName(secret)
    let name = preferred
    for (let count = 2; isUsersOwn(name, secret) || !join(name, secret); count++)
      name = `${preferred.slice(0, 100)}_${count}`
  }
  if (earlier.adopted) keepCopies(groups, earlier.adopted)
  const names = new Map(
    [...groups].flatMap(([name, members]) => members.map(({ origin }) => [origin, name] as const)),
  )
  return [...groups].flatMap(([name, members]) =>
    members.slice(0, 1).map(({ value, source, parts }) => ({
      name,
      value,
      source,
      origins: members.map(({ origin }) => origin).sort(),
      parts: parts?.map((part) => (typeof part === 'number' ? part : (names.get(part) ?? part))),
    })),
  )
}

/** 0.8.0 gave the pod `NAME_2` if its two readers of `.env` disagreed about `NAME`. */
function keepCopies(groups: Map<string, Secret[]>, adopted: ReadonlySet<string>): void {
  for (const [name, members] of [...groups]) {
    const copy = `${name}_2`
    const isVariable = members.some(({ origin }) => dotenvNameOf(origin) === name)
    if (!isVariable || adopted.has(name) || !adopted.has(copy) || groups.has(copy)) continue
    groups.delete(name)
    groups.set(copy, members)
  }
}
