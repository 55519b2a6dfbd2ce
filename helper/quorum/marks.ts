/**
 * Which marks a pod reports: those of the grants that made its key, unless t operators granted the
 * request without them. That hides nothing, because those t alone could have made the key. And it
 * keeps one Byzantine operator from stopping an app that refuses to run with a mark.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Grant } from './types.ts'

/** An operator that is down must not delay every start by the whole request timeout. */
export const MARK_WAIT_MS = 5_000

/**
 * Waits for further responses only while they could outvote a mark.
 * @param used - The t grants that made the key.
 * @param further - For each operator that has not responded yet: its grant, if that is for the same
 * release.
 * @param isValid - Verifies the partial key of a further grant.
 */
export async function agreeOnMarks(
  used: readonly Grant[],
  further: readonly Promise<Grant | undefined>[],
  isValid: (grant: Grant) => boolean,
  signal: AbortSignal,
): Promise<string[]> {
  const marks = [...new Set(used.flatMap((grant) => grant.marks))]
  const grants = [...used]
  const pending = new Set(further)
  const lacking = (mark: string): number =>
    used.length - grants.filter((grant) => !grant.marks.includes(mark)).length
  let timeout: Promise<undefined> | undefined
  while (marks.some((mark) => lacking(mark) > 0 && lacking(mark) <= pending.size)) {
    timeout ??= sleep(MARK_WAIT_MS, undefined, { signal }).catch(() => undefined)
    const arrivals = [...pending].map(async (from) => ({ from, grant: await from }))
    const next = await Promise.race([...arrivals, timeout])
    if (next === undefined) break
    pending.delete(next.from)
    if (next.grant !== undefined && isValid(next.grant)) grants.push(next.grant)
  }
  return marks.filter((mark) => lacking(mark) > 0)
}
