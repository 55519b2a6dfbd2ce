/**
 * The team of a secrets file: the recipients who may read and write it. Its history is a graph of
 * readable lines. A root lists the first members. Every other line names its parents by hash, and is
 * signed by a member of all of them. Pure but for randomness.
 * @module
 */
import { createHash } from 'node:crypto'
import { UsageError } from '../io.ts'
import { type Signer, signText, verifyText } from './signature.ts'

export const MAX_RECIPIENTS = 64
export const MAX_TEAM_LINES = 1024
const LAST_TIME = Date.UTC(9999, 11, 31)

const KEY = 'age1[a-z0-9]{58,2100}'
const LINE = new RegExp(
  `^(team (\\S{24})((?: (?:add|remove)=${KEY}){0,${2 * MAX_RECIPIENTS}}) ` +
    `(?:app=(0x[0-9a-f]{40}/[0-9a-f]{32})|by=(${KEY}) after=([\\w,-]{22,1500})))(?: signature=([\\w-]{86}))?$`,
)

export type Team = {
  id: string
  line: string
  /** The app and master public key, so that no line counts in the file of another app. */
  scope: string
  /** Unix milliseconds. */
  time: number
  parents: readonly Team[]
  /** A root has none. */
  author: string | undefined
  added: readonly string[]
  removed: readonly string[]
  members: readonly string[]
}

/** 128 bits, in base64url. */
export const digestOf = (text: string): string =>
  createHash('sha256').update(text).digest().subarray(0, 16).toString('base64url')

export const scopeOf = (target: { appId: string; masterPublicKey: string }): string =>
  `${target.appId.toLowerCase()}/${target.masterPublicKey.slice(0, 32)}`

/**
 * @param known - By id, the teams that the line may name as parents.
 * @returns The team, or what is wrong with the line.
 */
export function parseTeamLine(line: string, known: ReadonlyMap<string, Team>): Team | string {
  const [, body, date = '', changes = '', app, author, after, signature] = LINE.exec(line) ?? []
  const time = Date.parse(date)
  if (body === undefined || !(time >= 0) || formatTime(time) !== date) return 'it is malformed'
  const ids = after?.split(',') ?? []
  const parents = ids.flatMap((id) => known.get(id) ?? [])
  if (parents.length < ids.length) return 'an earlier team line is missing or was edited'
  const scope = app ?? parents[0]?.scope ?? ''
  if (parents.some((parent) => parent.scope !== scope)) return 'it joins the teams of two apps'
  const isSigned =
    author === undefined ? signature === undefined : verifyText(author, body, signature ?? '')
  if (!isSigned) return 'its signature is invalid'
  if (!parents.every(({ members }) => members.includes(author ?? '')))
    return 'its author was not a recipient'
  const listed = (action: string): string[] =>
    changes.split(' ').flatMap((word) => (word.startsWith(action) ? word.slice(action.length) : []))
  const [added, removed] = [listed('add='), listed('remove=')]
  const members = [...new Set([...parents.flatMap((parent) => parent.members), ...added])].filter(
    (member) => !removed.includes(member),
  )
  if (members.length > MAX_RECIPIENTS)
    return `secrets can have at most ${MAX_RECIPIENTS} recipients`
  return { id: digestOf(body), line, scope, time, parents, author, added, removed, members }
}

/**
 * Parses team lines in any order, because git can move a line above its parent.
 * @returns The teams by id, or the first line that is wrong. Of two lines with one id, the first counts.
 */
export function parseTeamLines(
  lines: readonly string[],
): Map<string, Team> | { line: string; problem: string } {
  const teams = new Map<string, Team>()
  const waiting = lines.map((line) => ({ line, parents: LINE.exec(line)?.[6]?.split(',') ?? [] }))
  for (;;) {
    const ready = waiting.findIndex(({ parents }) => parents.every((id) => teams.has(id)))
    const [next] = waiting.splice(Math.max(ready, 0), 1)
    if (next === undefined) return teams
    const team = parseTeamLine(next.line, teams)
    if (typeof team === 'string') return { line: next.line, problem: team }
    if (!teams.has(team.id)) teams.set(team.id, team)
  }
}

/** When these lines last added or removed the recipient, in Unix milliseconds; -1 if they never did. */
export const lastChange = (
  teams: readonly Team[],
  change: 'added' | 'removed',
  recipient: string,
): number =>
  Math.max(-1, ...teams.filter((team) => team[change].includes(recipient)).map(({ time }) => time))

/** The same arguments give the same root, so that two branches can upgrade one unsigned file. */
export function startTeam(scope: string, members: readonly string[], time: number): Team {
  const added = [...new Set(members)].sort().map((member) => `add=${member}`)
  return checked(['team', formatTime(time), ...added, `app=${scope}`].join(' '), [])
}

/** @throws UsageError */
export function changeTeam(
  parents: readonly Team[],
  members: readonly string[],
  signer: Signer,
  now: number,
): Team {
  if (historyOf(...parents).length >= MAX_TEAM_LINES)
    throw new UsageError(`a secrets file can record at most ${MAX_TEAM_LINES} changes of its team`)
  const before = [...new Set(parents.flatMap((parent) => parent.members))]
  const body = [
    `team ${formatTime(Math.max(now, ...parents.map(({ time }) => time + 1)))}`,
    ...members.filter((one) => !before.includes(one)).map((one) => `add=${one}`),
    ...before.filter((one) => !members.includes(one)).map((one) => `remove=${one}`),
    `by=${signer.recipient} after=${parents.map(({ id }) => id).join(',')}`,
  ].join(' ')
  return checked(`${body} signature=${signText(signer, body)}`, parents)
}

/** These teams and their ancestors, parents first. */
export function historyOf(...teams: readonly Team[]): Team[] {
  const found = new Map<string, Team>()
  const visit = (team: Team): void => {
    if (found.has(team.id)) return
    team.parents.forEach(visit)
    found.set(team.id, team)
  }
  teams.forEach(visit)
  return [...found.values()]
}

export const formatTime = (time: number): string =>
  new Date(Math.min(Math.max(time, 0), LAST_TIME)).toISOString()

function checked(line: string, parents: readonly Team[]): Team {
  const team = parseTeamLine(line, new Map(parents.map((parent) => [parent.id, parent])))
  if (typeof team === 'string') throw new UsageError(`cannot record the recipients: ${team}`)
  return team
}
