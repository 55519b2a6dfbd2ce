/**
 * Whether a team follows from one that the reader already trusts. The same rule compares a file with
 * what this machine has seen, with the release on chain, and with another branch. Pure.
 * @module
 */
import * as z from 'zod'
import { digestOf, historyOf, type Team } from './team.ts'

/** Recipients appear as `digestOf` their public key. */
export const KnownTeam = z.object({
  /** Ids of the team's root lines. */
  roots: z.array(z.string()),
  members: z.array(z.string()),
  /** When each former member was removed, in Unix milliseconds. */
  former: z.record(z.string(), z.number()),
  /** Digests of the keys of unsigned files that the team has adopted. */
  unsigned: z.array(z.string()),
})
export type KnownTeam = z.infer<typeof KnownTeam>

/**
 * The members of `team` that are neither known nor added by a trusted member. An addition that is
 * older than a known removal does not count, so old lines cannot bring anybody back.
 * @param accepted - Recipients that the user vouches for.
 */
export function findUntrusted(
  known: KnownTeam,
  team: Team,
  accepted: readonly string[] = [],
): string[] {
  const trusted = new Set([...known.members, ...accepted.map(digestOf)])
  for (const { author, added, time } of historyOf(team))
    if (author !== undefined && trusted.has(digestOf(author)))
      for (const member of added.map(digestOf))
        if (time > (known.former[member] ?? -1)) trusted.add(member)
  return team.members.filter((member) => !trusted.has(digestOf(member)))
}

/**
 * Whether an unsigned file had a key that only the known team's first members held. If the team
 * adopted several keys, a removed recipient may have some of them, so all are needed.
 */
export const knowsUnsigned = (known: KnownTeam, team: Team, keys: readonly string[]): boolean =>
  keys.length === 0 ||
  (keys.every((key) => known.unsigned.includes(key)) &&
    known.unsigned.every((key) => keys.includes(key)) &&
    rootsOf(team).every(({ id }) => known.roots.includes(id)))

export const wasRemoved = (known: KnownTeam, recipient: string): boolean =>
  Object.hasOwn(known.former, digestOf(recipient))

/** A reader's known team after it has accepted `team`. An older branch erases no known removal. */
export function learnTeam(team: Team, unsigned: readonly string[], known?: KnownTeam): KnownTeam {
  const roots = rootsOf(team)
  const isSameFile = roots.every(({ id }) => known?.roots.includes(id))
  const former = new Map(Object.entries(known?.former ?? {}))
  const members = new Set(team.members.map(digestOf))
  const removals = historyOf(team).flatMap(({ removed, time }) =>
    removed.map((member) => [digestOf(member), time] as const),
  )
  // A new file removes those whom it does not list.
  const restart = Math.max(...roots.map(({ time }) => time))
  if (!isSameFile) removals.push(...(known?.members ?? []).map((one) => [one, restart] as const))
  const news = removals.filter(([one, time]) => !members.has(one) && time > (former.get(one) ?? -1))
  for (const [member, time] of news) former.set(member, Math.max(time, former.get(member) ?? 0))
  // After a removal, members of other branches need a trusted author again.
  if (news.length === 0) for (const member of known?.members ?? []) members.add(member)
  for (const member of members) former.delete(member)
  const kept = isSameFile ? known : undefined
  return {
    roots: kept?.roots ?? roots.map(({ id }) => id),
    members: [...members].sort(),
    former: Object.fromEntries(former),
    unsigned: [...new Set([...(kept?.unsigned ?? []), ...unsigned])].sort(),
  }
}

/**
 * The team of merged branches: an addition stays if its author is a member on every branch, and a
 * removal always holds.
 * @returns The newest teams, and the members of their merge.
 */
export function mergeTeams(teams: readonly Team[]): { heads: Team[]; members: string[] } {
  const older = new Set(historyOf(...teams.flatMap(({ parents }) => parents)).map(({ id }) => id))
  const heads = historyOf(...teams).filter(({ id }) => !older.has(id))
  const views = heads.map((head) => learnTeam(head, []))
  const untrusted = views.flatMap((known) => heads.flatMap((head) => findUntrusted(known, head)))
  const members = new Set(heads.flatMap((head) => head.members))
  return { heads, members: [...members].filter((member) => !untrusted.includes(member)) }
}

const rootsOf = (team: Team): Team[] => historyOf(team).filter(({ author }) => author === undefined)
