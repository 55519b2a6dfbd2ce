/**
 * What an app's earlier releases have exposed. Each release carries this forward in its record, also
 * through a rollback, because pruned nodes cannot show old releases. Pure.
 * @module
 */

import * as z from 'zod'
import { GENERATIONS_PIN } from '../../../policy/judge/generations.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { activeOf, generationsOf } from '../../chain/generations.ts'
import { fieldsOf, parseReleaseInfo, withFields, workloadId } from '../../chain/release-info.ts'
import { MNEMONIC } from '../../secrets/entries.ts'
import { timeOf, versionsByName } from '../../secrets/lineage.ts'

const History = z.object({
  /** Key generations that a release stopped listing, each with the `workloadId` that last had it. */
  dropped: z.record(z.string().regex(/^\d{1,10}$/), z.string()).default({}),
  /** When the newest published choice of a mnemonic was made, in Unix milliseconds. */
  walletAt: z.number().default(0),
})
type History = z.infer<typeof History>

const historyOf = (release: ReleaseContent): History =>
  History.safeParse(fieldsOf(release).history).data ?? { dropped: {}, walletAt: 0 }

/** @param served - The current release and those before it, newest first. */
export function withHistory(
  content: ReleaseContent,
  served: readonly ReleaseContent[],
): ReleaseContent {
  const dropped = droppedGenerations([content, ...served])
  const walletAt = Math.max(0, ...served.map(walletChangedAt))
  if (walletAt === 0 && Object.keys(dropped).length === 0) return content
  return withFields(content, { history: { dropped, walletAt } })
}

export function walletChangedAt(release: ReleaseContent): number {
  const summary = parseReleaseInfo(release)?.secrets
  const version = summary && versionsByName(summary).get(MNEMONIC)
  return Math.max(historyOf(release).walletAt, timeOf(version ?? '') ?? 0)
}

/** Every generation whose key a pod of these releases, or of earlier ones, may have held. */
export const exposedGenerations = (releases: readonly ReleaseContent[]): number[] => [
  ...releases.flatMap(generationsOf),
  ...Object.keys(droppedGenerations(releases)).map(Number),
]

/** Refuses to activate a generation that an earlier release held and the app then gave up. */
export function checkFreshGeneration(
  served: readonly ReleaseContent[],
  content: ReleaseContent,
): Change[] {
  const [current] = served
  const next = activeOf(content)
  if (current === undefined || next === activeOf(current)) return []
  const holder = droppedGenerations(served)[next]
  // The same workload again undoes a rollback, and is no rotation.
  const isReused = holder !== undefined && holder !== workloadId(content)
  if (!isReused && !generationsOf(current).includes(next)) return []
  const change: Change = {
    subject: 'wallet',
    action: 'change',
    detail: `pods of ${isReused ? 'an earlier' : 'the current'} release have held key generation ${next}, so it is no remedy for a leak: "release rotate" picks an unused one`,
  }
  return [isReused ? { ...change, ...needs('weaker-pin', GENERATIONS_PIN) } : change]
}

/** @param releases - Consecutive, newest first. */
function droppedGenerations(releases: readonly ReleaseContent[]): History['dropped'] {
  let dropped: History['dropped'] = {}
  let older: ReleaseContent | undefined
  for (const release of [...releases].reverse()) {
    dropped = { ...historyOf(release).dropped, ...dropped }
    for (const generation of older ? generationsOf(older) : [])
      if (older && !generationsOf(release).includes(generation))
        dropped[generation] = workloadId(older)
    older = release
  }
  return dropped
}
