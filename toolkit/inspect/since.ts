/** `--since`: what has changed on chain since an earlier report. Pure. @module */
import * as z from 'zod'
import { readJsonDocument } from '../../sdk/node/documents.ts'
import { formatDuration } from '../chain/delay.ts'
import { formatTime } from '../chain/status.ts'
import { UsageError } from '../io.ts'
import type { AppState } from './report.ts'

const release = z.object({
  id: z.string(),
  images: z.array(z.string()),
  logRecipients: z.array(z.string()).nullable().default([]),
})
const Earlier = z.object({
  version: z.literal(1),
  app: z.string(),
  isAppClaimed: z.boolean().optional(),
  chainId: z.number(),
  state: z.object({
    owner: z.string(),
    admins: z.array(z.string()).optional(),
    pendingOwner: z.string().nullable(),
    status: z.string(),
    delaySeconds: z.number().nullable(),
    current: release.nullable(),
    pending: release.extend({ readyAt: z.number().nullable() }).nullable(),
    newest: z.string().nullable(),
    members: z.array(z.string()),
  }),
})
export type Earlier = z.infer<typeof Earlier>

/** @throws UsageError */
export function parseEarlier(text: string, path: string): Earlier {
  const { data, problem } = readJsonDocument(Earlier, text)
  if (data !== undefined) return data
  throw new UsageError(
    `--since: ${path} is not the output of an "inspect --json" that could read the chain: ${problem}`,
  )
}

export function changesSince(before: AppState, now: AppState): string[] {
  const changed = (what: string, old: string | null, next: string | null): string[] =>
    old === next ? [] : [`The ${what} changed from ${old ?? 'none'} to ${next ?? 'none'}.`]
  const delayOf = ({ delaySeconds }: AppState) =>
    delaySeconds ? formatDuration(delaySeconds) : null
  const { current, pending } = now
  const changes: string[] = []
  if (current?.id !== before.current?.id)
    changes.push(
      ...changed('current release', before.current?.id ?? null, current?.id ?? null),
      ...compareReleases(before.current, current),
    )
  if (pending && (pending.id !== before.pending?.id || pending.readyAt !== before.pending.readyAt))
    changes.push(
      `Release ${pending.id} is pending${pending.readyAt === null ? '' : `, readyAt ${formatTime(pending.readyAt)}`}.`,
      ...compareReleases(current, pending),
      ...(pending.revives === undefined
        ? []
        : [`It makes release ${pending.revives} valid again.`]),
    )
  if (before.pending && ![pending?.id, current?.id].includes(before.pending.id))
    changes.push(`Release ${before.pending.id} is no longer pending.`)
  if (changes.length === 0) changes.push(...changed('newest release', before.newest, now.newest))
  return [
    ...changes,
    ...changed('owner', before.owner, now.owner),
    // A report of an earlier version lists no admins, and then only the owner was known.
    ...(now.admins ? listChanges('admin', before.admins ?? [before.owner], now.admins) : []),
    ...changed('pending owner', before.pendingOwner, now.pendingOwner),
    ...changed('upgrade delay', delayOf(before), delayOf(now)),
    ...changed('status', before.status, now.status),
    ...listChanges('operator', before.members, now.members),
  ]
}

function compareReleases(old: AppState['current'], next: AppState['current']): string[] {
  return [
    ...listChanges('image', old?.images, next?.images),
    ...(next?.logRecipients === null
      ? []
      : listChanges('log recipient', old?.logRecipients ?? [], next?.logRecipients)),
  ]
}

function listChanges(
  noun: string,
  old: readonly string[] = [],
  next: readonly string[] = [],
): string[] {
  return [
    ...old.filter((one) => !next.includes(one)).map((one) => `- ${noun} ${one}`),
    ...next.filter((one) => !old.includes(one)).map((one) => `+ ${noun} ${one}`),
  ]
}
