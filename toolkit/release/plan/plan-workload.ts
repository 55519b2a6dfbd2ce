/** Whether a release continues the app's workload, or puts another one in its place. Pure. @module */

import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Change } from '../../chain/changes.ts'
import type { Requirement } from '../../chain/confirmations.ts'
import { fingerprint, parseReleaseInfo } from '../../chain/release-info.ts'
import { imageNameOf } from '../folder/folder.ts'

type Candidate = {
  workload: string | undefined
  imageNames: readonly string[]
  images: readonly string[]
}

export const recordWorkload = (kindAndName: string): string => fingerprint(kindAndName).slice(0, 8)

/**
 * Either sign alone is common: workloads get renamed, and images move. So only a workload of another
 * kind or name that also lacks the app's image needs the flag.
 */
export function compareWorkload(
  head: ReleaseContent,
  { workload, imageNames, images }: Candidate,
  requirement: Requirement,
): Change[] {
  const before = parseReleaseInfo(head)?.workload
  if (before === undefined || workload === undefined || before === recordWorkload(workload))
    return []
  const change: Change = { subject: 'workload', action: 'change', name: workload }
  const name = imageNameOf(head.registry)
  if (name === undefined || imageNames.includes(name) || images.includes(head.imageDigest))
    return [{ ...change, detail: 'had another kind or name' }]
  const detail = `would replace the workload that runs ${head.registry}, and get its keys. An app is one workload: for a second one, use "init FOLDER --name NAME"`
  return [{ ...change, detail, ...requirement }]
}
