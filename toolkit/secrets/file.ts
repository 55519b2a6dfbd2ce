/**
 * The format of `secrets.jwe`. It keeps the name of the earlier, unsigned formats (`unsigned.ts`).
 *
 *     team TIME add=age1… app=APP/KEY                                 the root of trust
 *     team TIME add=age1… remove=age1… by=age1… after=ID signature=…  a change of the team
 *     secret NAME TIME                                                repeats the index for reviewers
 *     version by=age1… team=ID {"index":…,"values":…} signature=…     the index, and an age file
 *
 * One rename changes everything at once. A git merge leaves the lines of both branches, and each
 * version still verifies. A cherry-pick or revert can separate a version from its team lines, so each
 * version holds a copy of them, from which `secrets merge` repairs the file. Parsing checks every
 * signature and needs no key; whether the root deserves trust is decided in `trust.ts`.
 * @module
 */
import { Encrypter } from 'age-encryption'
import * as z from 'zod'
import { toBase64, tryJson } from '../../sdk/bytes.ts'
import { configInvalid } from '../../sdk/errors.ts'
import { UsageError } from '../io.ts'
import { nameOfEntry } from './entries.ts'
import { isMarker, versionsIn } from './git.ts'
import { type DeveloperKey, decryptWith } from './keys.ts'
import { earlierVersions, timeOf } from './lineage.ts'
import { appendToSeed, readFromSeed } from './replaced.ts'
import { type Signer, signText, verifyText } from './signature.ts'
import {
  formatTime,
  historyOf,
  MAX_TEAM_LINES,
  parseTeamLines,
  scopeOf,
  type Team,
} from './team.ts'
import { parseUnsigned, type UnsignedVersion } from './unsigned.ts'
import { type IndexedVault, isIntact, Texts, VaultIndex } from './vault.ts'

const MAX_BRANCHES = 64
/** A longer team history is not copied into the version, so that the file stays within its limit. */
const MAX_COPIED_CHARACTERS = 256 * 1024
const HEADER =
  '# Written by "eigenx-tee secrets". Review every change of a team line: it decides who reads the secrets.'
const VERSION = /^(version by=(age1[a-z0-9]+) team=([\w-]{22}) (\{.*\})) signature=([\w-]{86})$/s

const Payload = z.strictObject({ index: VaultIndex, values: z.string() })
/** A version's copy of its team lines. It is in `lineage`, where 0.4.0 ignores unknown members. */
const TeamCopy = z.object({
  index: z.object({ lineage: z.object({ teams: z.array(z.string()).max(MAX_TEAM_LINES) }) }),
})
/** Names its author and team, so that nobody can sign another's ciphertext and have it decrypted. */
const Plaintext = z.strictObject({
  author: z.string(),
  team: z.string(),
  values: Texts,
  seed: z.string(),
})

export type SignedVersion = z.infer<typeof Payload> & { author: string; team: Team }
export type SecretsFile = {
  signed: SignedVersion[]
  unsigned: UnsignedVersion[]
  /** Present if the readable lines disagree with the versions, which only `mayRepair` accepts. */
  repair?: Repair
}

export type Repair = {
  /** The teams that the file shows to a reviewer. */
  shown: readonly Team[]
  /** The teams whose lines were found only inside a version. */
  restored: readonly Team[]
  /** The `secret` lines that no version has or has replaced. */
  unknown: readonly string[]
}

/**
 * @param mayRepair - Accept missing and leftover readable lines. The caller must rewrite the file.
 * @returns At least one version.
 * @throws EigenxError CONFIG_INVALID
 */
export function parseSecretsFile(text: string, path: string, mayRepair = false): SecretsFile {
  const lines = text.split('\n').map((line) => line.trim())
  const refusal = (cause: string, line?: string): Error =>
    configInvalid(path, `${path}${line ? `, line ${lines.indexOf(line) + 1}` : ''}: ${cause}`, {
      hint: mayRepair
        ? 'Restore it from version control. If you did not edit it, find out who did.'
        : 'After a git rebase, cherry-pick or revert, run "secrets merge". Otherwise restore the file from version control, and find out who edited it.',
    })
  // Also those between conflict markers, which must not hide a removal.
  const teamLines = new Set(lines.filter((line) => line.startsWith('team ')))
  const others = versionsIn(text).filter((line) => !teamLines.has(line) && !line.startsWith('#'))
  const listed = new Set(others.filter((line) => line.startsWith('secret ')))
  const versions = others.filter((line) => !listed.has(line)).sort()
  if (versions.length > MAX_BRANCHES) throw refusal(`it has over ${MAX_BRANCHES} versions`)
  if (versions.length === 0)
    throw refusal(lines.some(isMarker) ? 'a merge conflict left no version' : 'it has no version')

  const allLines = new Set([...teamLines, ...(mayRepair ? versions.flatMap(copiedTeamLines) : [])])
  if (allLines.size > MAX_TEAM_LINES) throw refusal(`it has over ${MAX_TEAM_LINES} team lines`)
  const teams = parseTeamLines([...allLines])
  if ('problem' in teams)
    throw refusal(teams.problem, teamLines.has(teams.line) ? teams.line : undefined)
  const file: SecretsFile = { signed: [], unsigned: [] }
  for (const line of versions) {
    const version = line.startsWith('version ') ? parseVersion(line, teams) : parseUnsigned(line)
    if (typeof version === 'string') throw refusal(version, line)
    if ('author' in version) file.signed.push(version)
    else file.unsigned.push(version)
  }

  // What a reviewer reads must be what counts.
  const used = new Set(historyOf(...file.signed.map(({ team }) => team)).map(({ id }) => id))
  const unused = [...teams.values()].find(({ id }) => !used.has(id))
  if (unused) throw refusal('no version follows this change of the team', unused.line)
  const expected = new Set(file.signed.flatMap(({ index }) => listSecrets(index)))
  const replaced = new Set(file.signed.flatMap(({ index }) => listReplaced(index)))
  const leftover = [...listed].filter((line) => !expected.has(line))
  const unknown = leftover.filter((line) => !replaced.has(line))
  const [wrong] = versions.length === 1 ? leftover : unknown
  const isIncomplete = versions.length === 1 && listed.size < expected.size
  const shown = [...teams.values()].filter(({ line }) => teamLines.has(line))
  const restored = [...teams.values()].filter(({ line }) => !teamLines.has(line))
  if (wrong === undefined && !isIncomplete && restored.length === 0) return file
  if (mayRepair) return { ...file, repair: { shown, restored, unknown } }
  throw refusal(wrong ? 'no version has this secret' : 'a secret is not listed', wrong)
}

/** The team lines inside a version line. A root is never among them: nobody signs a root. */
function copiedTeamLines(line: string): string[] {
  const { data } = TeamCopy.safeParse(tryJson(VERSION.exec(line)?.[4] ?? ''))
  return data?.index.lineage.teams.filter((copy) => copy.includes(' by=')) ?? []
}

function parseVersion(line: string, teams: ReadonlyMap<string, Team>): SignedVersion | string {
  const [, body, author = '', id = '', json = '', signature = ''] = VERSION.exec(line) ?? []
  if (body === undefined) return 'it is malformed'
  if (!verifyText(author, body, signature)) return 'its signature is invalid'
  const team = teams.get(id)
  if (team === undefined) return 'a team line of this version is missing or was edited'
  if (!team.members.includes(author)) return 'its author is not a recipient'
  const { data } = Payload.safeParse(tryJson(json))
  if (data === undefined || !isIntact(data.index)) return 'it is damaged, or from a newer version'
  if (scopeOf(data.index.target) !== team.scope) return 'its team is that of another app'
  return { ...data, author, team }
}

const secretLine = (name: string, version: string): string =>
  `secret ${name.replace(/[^\w./-]/g, '?')} ${formatTime(timeOf(version) ?? 0)}`

const listSecrets = ({ summary }: VaultIndex): string[] =>
  Object.entries(summary.entries)
    .map(([entry, version]) => secretLine(nameOfEntry(entry), version))
    .sort()

/** The `secret` lines of the values that this version has replaced. A rebase leaves some behind. */
const listReplaced = ({ lineage }: VaultIndex): string[] =>
  Object.keys(lineage.earlier).flatMap((name) =>
    earlierVersions(lineage, name).map((version) => secretLine(name, version)),
  )

/** Encrypts the values to the members of `team`. No key outlives a version. @throws UsageError */
export async function formatSecretsFile(
  { content: { values }, seed: random, replaced, index }: IndexedVault,
  team: Team,
  signer: Signer,
): Promise<string> {
  const author = signer.recipient
  const seed = appendToSeed(random, replaced)
  const plaintext = JSON.stringify({ author, team: team.id, values, seed })
  const changes = historyOf(team).flatMap((one) => (one.author === undefined ? [] : one.line))
  const copy = changes.join('').length > MAX_COPIED_CHARACTERS ? [] : changes
  const lineage = { ...index.lineage, teams: copy }
  const payload = { index: { ...index, lineage }, values: await encryptTo(team.members, plaintext) }
  const body = `version by=${author} team=${team.id} ${JSON.stringify(payload)}`
  const version = `${body} signature=${signText(signer, body)}`
  const teams = historyOf(team).map(({ line }) => line)
  return `${[HEADER, ...teams, '', ...listSecrets(index), '', version].join('\n')}\n`
}

async function encryptTo(recipients: readonly string[], text: string): Promise<string> {
  try {
    const encrypter = new Encrypter()
    for (const recipient of recipients) encrypter.addRecipient(recipient)
    return toBase64(await encrypter.encrypt(text))
  } catch {
    throw new UsageError('expected an age recipient (age1…), as "secrets public-key" prints it')
  }
}

/** @returns `undefined` if this key does not open it. */
export async function openSigned(
  { author, team, index, values }: SignedVersion,
  developer: DeveloperKey,
): Promise<IndexedVault | undefined> {
  const { data } = Plaintext.safeParse(await decryptWith(developer, values))
  if (data?.author !== author || data.team !== team.id) return undefined
  const { references, keys } = index
  const { seed } = data
  const content = { values: data.values, references, keys }
  return { content, seed, replaced: readFromSeed(seed), index }
}
