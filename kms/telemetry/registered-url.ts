/**
 * Detects a change of an operator's registered URL. Peers deal a share to the encryption key that the
 * URL in the final block serves, so the latest block shows a stolen seat in advance. Pure.
 * @module
 */
import { parseSocket } from '../../sdk/chain/operators.ts'
import type { OperatorSet } from '../../sdk/chain/types.ts'
import { stateOf } from './dependencies.ts'
import { type Dependency, toLine } from './fields.ts'

type Registry = Pick<OperatorSet, 'operators' | 'block'>
/** The last reads of the operator set. */
export type RegistryViews = { latest: Registry | undefined; final: Registry | undefined }
export type UrlChange = { peer: string; from: string; to: string }

const MAX_SHOWN_CHARS = 200
const RUNBOOK = 'docs/how-to/alert-runbook.md#registeredurlchanged'

export const urlIn = (registry: Registry | undefined, operator: string): string | undefined =>
  registry?.operators.find(({ address }) => address === operator)?.socket

/** Ignores the host's letter case, a default port and a final slash. */
export function isSameUrl(a: string, b: string): boolean {
  const [first, second] = [a, b].map(parseSocket).map((url) => url && new URL(url).href)
  return first === second
}

export const describeUrl = (url: string): string =>
  toLine(url, MAX_SHOWN_CHARS) || 'an unusable URL'

/** @returns Nothing for an operator that is not registered. */
export function assessRegisteredUrl(
  { latest, final }: RegistryViews,
  operator: string,
  expected: string | undefined,
): Dependency[] {
  const subject = { kind: 'url' } as const
  // Where blocks become final within seconds, the final block can be the newer read.
  const isLatestNewer = (latest?.block.number ?? -1n) >= (final?.block.number ?? 0n)
  const inFinal = urlIn(final, operator)
  const newest = (isLatestNewer ? urlIn(latest, operator) : undefined) ?? inFinal
  if (newest === undefined || expected === undefined) return []
  if (!isSameUrl(newest, expected)) {
    const summary = `MOVED to ${describeUrl(newest)}, but this operator is at ${describeUrl(expected)}`
    const action = `If you changed listen.public_url, run \`eigenx-tee kms register\`. Otherwise treat this operator's keys as stolen: ${RUNBOOK}.`
    return [stateOf(subject, 'critical', summary, action)]
  }
  if (inFinal === undefined || isSameUrl(inFinal, expected))
    return [stateOf(subject, 'ok', describeUrl(newest))]
  const summary = `peers use ${describeUrl(inFinal)} until the change to ${describeUrl(newest)} is final`
  const action = `If that URL was never yours, treat this operator's keys as stolen: ${RUNBOOK}.`
  return [stateOf(subject, 'warning', summary, action)]
}

/** @param known - Each operator's last URL. */
export function findUrlChanges(
  known: Pick<ReadonlyMap<string, string>, 'get'>,
  { operators }: Registry,
): UrlChange[] {
  return operators.flatMap(({ address: peer, socket: to }) => {
    const from = known.get(peer) ?? to
    return isSameUrl(from, to) ? [] : [{ peer, from, to }]
  })
}
