/** The walk through an app's history, from which both modes of `inspect` make their reviews. Pure. @module */
import { PREVIOUS_RELEASE, parsePreviousPin } from '../../sdk/chain/previous-release.ts'
import { type AttestedImages, listDifferences, type Section } from '../assessment/differences.ts'
import { withSocketDefault } from '../assessment/file-settings.ts'
import type { Assessed, Workload } from './releases.ts'

export type History = {
  /** Every release that had, has or will get the key, oldest first. */
  holders: readonly Assessed[]
  /** Also those of other key generations. Default: the holders. */
  releases?: readonly Assessed[]
  attested: AttestedImages
}

/** A release becomes valid. */
export type Step = {
  release: Assessed
  /** The release itself, or the later release that makes it valid again. */
  cause: Assessed
  /** The holder that needs this step's review: `cause`, unless `cause` has another key generation. */
  holder: Assessed
  /** One for each known initdata that the release pins. */
  pods: readonly { workload: Workload; sections: Section[] }[]
}

/** No step is left out because its settings were seen before: a return to them is a change too. */
export function walkHistory({ holders, releases = holders, attested }: History): Step[] {
  const effective = releases.filter((one) => one.wasCurrent || holders.includes(one))
  const firstToSetSocket = effective.find((one) =>
    one.workloads.some(({ config }) => config?.allowSocketGet !== undefined),
  )
  const toStep = (release: Assessed, cause: Assessed): Step => {
    const showsDefault = firstToSetSocket !== undefined && cause.id >= firstToSetSocket.id
    const pods = release.workloads.map((workload) => {
      const { config, settings: own } = workload
      const settings = showsDefault ? withSocketDefault(own, config) : own
      return { workload, sections: listDifferences(release, { ...workload, settings }, attested) }
    })
    return { release, cause, holder: holders.includes(cause) ? cause : release, pods }
  }
  const steps: Step[] = []
  for (const release of effective) {
    const kept = findKept(release, holders)
    if (kept !== undefined && kept !== steps.at(-1)?.release) steps.push(toStep(kept, release))
    if (holders.includes(release)) steps.push(toStep(release, release))
  }
  return steps
}

/** The rollout window of a release can name any release that was ever current, with any key. */
function findKept(
  { release, block }: Assessed,
  holders: readonly Assessed[],
): Assessed | undefined {
  const pin = parsePreviousPin(release?.publicEnv[PREVIOUS_RELEASE] ?? '')
  if (pin === undefined || pin.block >= block.number || pin.until <= block.timestamp)
    return undefined
  return holders.findLast(
    (one) => one.wasCurrent && (one.confirmedIn ?? one.block.number) === pin.block,
  )
}
