/** Asks operators who holds a share. The answers are unsigned: use them for advice only. @module */
import { lowerHex } from '../../sdk/bytes.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import type { MembershipDeps } from './membership.ts'

/** @returns How many of these operators answer that they can serve and reshare from `epoch` on. */
export async function countHolders(
  deps: MembershipDeps,
  members: readonly string[],
  epoch: number,
): Promise<number> {
  const { operators } = await deps.membership.current()
  const reports = await Promise.all(
    operators
      .filter(({ address, socket }) => socket !== '' && members.includes(lowerHex(address)))
      .map((operator) => deps.fetchReport(operator).catch(refusalAsNothing())),
  )
  return reports.filter((report) => {
    // Earlier releases report only the active epoch.
    const latest = report?.protocol?.latest ?? report
    return latest?.shareHeld === true && (latest.epoch ?? -1) >= epoch
  }).length
}
