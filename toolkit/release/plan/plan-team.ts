/**
 * Who wrote a release's secrets. Each release records the team of its secrets file, and the next one
 * must follow from it. That is the root of trust of a job with a fresh checkout and no key. Pure.
 * @module
 */

import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { fieldsOf, withFields } from '../../chain/release-info.ts'
import type { StoredSecrets } from '../../secrets/store.ts'
import { digestOf, historyOf, lastChange, type Team } from '../../secrets/team.ts'
import {
  findUntrusted,
  KnownTeam,
  knowsUnsigned,
  learnTeam,
  wasRemoved,
} from '../../secrets/trust.ts'

const NO_TEAM: KnownTeam = { roots: [], members: [], former: {}, unsigned: [] }

export const teamOf = (release: ReleaseContent | undefined): KnownTeam | undefined =>
  KnownTeam.safeParse(fieldsOf(release).team).data

/** Records the team of `secrets`, or else carries that of `head` forward, as a rollback must. */
export function withTeam(
  content: ReleaseContent,
  head: ReleaseContent | undefined,
  secrets?: StoredSecrets,
): ReleaseContent {
  const known = teamOf(head)
  const team = secrets?.team ? learnTeam(secrets.team, secrets.index?.unsigned ?? [], known) : known
  return team === undefined ? content : withFields(content, { team })
}

/** The removed recipients of `team` whose signatures a plan against `head` would still accept. */
export function findUnrecordedRemovals(
  head: ReleaseContent | undefined,
  team: Team | undefined,
): string[] {
  const known = teamOf(head)
  if (known === undefined || team === undefined) return []
  const history = historyOf(team)
  return [...new Set(history.flatMap(({ removed }) => removed))].filter((one) => {
    const recorded = known.former[digestOf(one)] ?? -1
    const times = [lastChange(history, 'added', one), lastChange(history, 'removed', one)]
    return !team.members.includes(one) && Math.min(...times) > recorded
  })
}

/** Whether `content` records a removal that `head` lacks, and so must be published even if pods see no change. */
export function recordsNewRemoval(
  head: ReleaseContent | undefined,
  content: ReleaseContent,
): boolean {
  const before = teamOf(head)?.former ?? {}
  return Object.entries(teamOf(content)?.former ?? {}).some(
    ([one, time]) => time > (before[one] ?? -1),
  )
}

/** @returns Also whether the team on chain vouches for all that the secrets' index says. */
export function compareTeams(
  head: ReleaseContent | undefined,
  { team, index, isOwn, ownRecipients }: StoredSecrets,
): { changes: Change[]; isVouched: boolean } {
  if (team === undefined) return { changes: [], isVouched: false }
  const known = teamOf(head)
  const line = (action: Change['action'], name: string): Change => ({
    subject: 'recipient',
    action,
    name,
  })
  if (known === undefined) {
    const detail = 'as secrets.jwe lists it; the chain records no team yet'
    // A first release replaces nothing. Any later one could replace values or the wallet.
    const untrusted = head === undefined || isOwn ? [] : findUntrusted(NO_TEAM, team, ownRecipients)
    const changes = team.members.map((member) => ({
      ...line('add', member),
      detail,
      ...(untrusted.includes(member) && needs('unknown-recipient', member)),
    }))
    return { changes, isVouched: false }
  }
  const untrusted = findUntrusted(known, team, ownRecipients)
  const history = historyOf(team).reverse()
  const added = team.members
    .filter((member) => !known.members.includes(digestOf(member)))
    .map((member): Change => {
      if (untrusted.includes(member)) {
        const cause = wasRemoved(known, member) ? 'was removed' : 'was added by no known recipient'
        const detail = `${cause}, and may have chosen any secret`
        return { ...line('add', member), detail, ...needs('unknown-recipient', member) }
      }
      const author = history.find((one) => one.added.includes(member))?.author
      return { ...line('add', member), ...(author && { detail: `added by ${author}` }) }
    })
  const removed = findUnrecordedRemovals(head, team).map((one) => line('remove', one))
  const changes = [...added, ...removed]
  if (!knowsUnsigned(known, team, index?.unsigned ?? []))
    return { changes: [...changes, ADOPTED], isVouched: false }
  return { changes, isVouched: untrusted.length === 0 }
}

const ADOPTED: Change = {
  subject: 'secret',
  action: 'unknown',
  detail:
    'a recipient took values from an unsigned secrets.jwe that the team on chain does not know',
  ...needs('unknown-secrets'),
}

export const UNSIGNED: Change = {
  subject: 'secret',
  action: 'unknown',
  detail:
    'values from an unsigned secrets.jwe cannot be verified, and may include a MNEMONIC; "secrets upgrade" signs such a file',
  ...needs('unknown-secrets'),
}
