/** Exact member lists, which each operator adopts after a delay of its own. */
import { listedMemberOf, type MemberList } from '../../../kms/epoch/rules/member-list.ts'
import type { World } from '../../kms/epoch/world.ts'
import type { Ledger } from './ledger.ts'

/** @param lagSeconds - By node. */
export function lagMemberLists(world: World, ledger: Ledger, lagSeconds: readonly number[]): void {
  const published: { atMs: number; list: MemberList }[] = []
  world.memberListOf = (sim) => {
    const list = [...ledger.registered]
      .filter((one) => !ledger.isLeaving(one))
      .map(({ identity }) => listedMemberOf(identity.info))
    if (JSON.stringify(list) !== JSON.stringify(published.at(-1)?.list))
      published.push({ atMs: world.clock, list })
    const adoptedUntil = world.clock - 1000 * (lagSeconds[world.nodes.indexOf(sim)] ?? 0)
    return (published.findLast(({ atMs }) => atMs <= adoptedUntil) ?? published[0])?.list
  }
}
