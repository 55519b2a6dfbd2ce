/** Warns when pods would use other secrets than the publisher expects. @module */
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import type { AppChain } from '../../chain/app-chain.ts'
import { differences } from '../../chain/changes.ts'
import { parseReleaseInfo } from '../../chain/release-info.ts'
import { nameOfEntry } from '../../secrets/entries.ts'
import { readPredecessors } from './predecessors.ts'

/** @param workload - `Kind/name`; unknown in a rollback. */
export function describeRestart(workload?: string): string {
  const [kind = ''] = workload?.split('/') ?? []
  const remedy = ['Deployment', 'StatefulSet', 'DaemonSet'].includes(kind)
    ? `run "kubectl rollout restart ${workload}"`
    : (REMEDIES.get(kind) ??
      'replace the pods: "kubectl rollout restart" does so for a Deployment, StatefulSet or DaemonSet; delete a Pod or Job, and apply it again')
  return `The encrypted secrets change but the pod does not, and running containers keep their old values. If no pod is replaced once the release is in effect, ${remedy}.`
}

const REMEDIES: ReadonlyMap<string, string> = new Map([
  ['Pod', 'delete the Pod, and apply it again'],
  ['Job', 'delete the Job, and apply it again'],
  ['CronJob', 'wait for the next run, which gets the new values'],
])

const hasSamePod = (a: ReleaseContent, b: ReleaseContent): boolean =>
  a.imageDigest === b.imageDigest &&
  a.publicEnv[PIN_KEYS.initdata] === b.publicEnv[PIN_KEYS.initdata]

export const needsRestart = (current: ReleaseContent | undefined, next: ReleaseContent): boolean =>
  current !== undefined && hasSamePod(current, next) && current.encryptedEnv !== next.encryptedEnv

const versionsOf = (release: ReleaseContent): Record<string, string> =>
  parseReleaseInfo(release)?.secrets?.entries ?? {}

/** Names the secrets that return to their value in the previous release, as after a rollback. */
export async function listReturningSecrets(
  chain: AppChain,
  current: Release | undefined,
  content: ReleaseContent,
): Promise<string[]> {
  if (current === undefined || current.encryptedEnv === content.encryptedEnv) return []
  const [previous] = await readPredecessors(chain, current, 1)
  if (previous === undefined) return []
  const before = versionsOf(previous)
  const names = differences(versionsOf(current), versionsOf(content))
    .filter(({ name, next }) => next !== undefined && next === before[name])
    .map(({ name }) => nameOfEntry(name))
  if (names.length === 0) return []
  return [
    `This upgrade brings back values of release ${previous.rmsReleaseId}, which was rolled back or replaced: ${names.join(', ')}. If a value was wrong, run "secrets set NAME", and upgrade again.`,
  ]
}
