/** Predicts what `inspect` will report, before a release is sent. @module */

import { makeFinding } from '../../policy/findings.ts'
import type { Finding } from '../../policy/types.ts'
import { isOwnRegistry, readAppHistory } from '../../sdk/chain/app-history.ts'
import type { AppReleases, ReleaseContent } from '../../sdk/chain/app-releases.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import { DEVNET_CHAIN_ID } from '../../sdk/protocol/admission.ts'
import type { Change } from '../chain/changes.ts'
import { needs } from '../chain/confirmations.ts'
import type { AppRef } from '../chain/status.ts'
import { type Assessment, assessRelease, assessReleases, findHolders, keysOf } from './release.ts'
import { worstVerdict } from './verdict.ts'
import type { Workload } from './workload.ts'

/** Names no hash, because the hash depends on the app's history and on the images' provenance. */
const PASSES =
  'This release can be "Verified". "inspect --strict" says "Needs review" until the user accepts its settings, and any image without build provenance.'
const ON_SIMULATOR = ' On the simulator, start "sim --verifiable" with a new state folder.'
const LASTS = 'That lasts until the app rotates its key, which changes its wallet.'

type Obstacle = { message: string; failsInspection?: true }

function findObstacle({ custody, identity }: Assessment): Obstacle | undefined {
  const { result, reason, needsReview } = worstVerdict(custody, identity)
  if (result === 'failed')
    return {
      message: `"inspect" will fail this release: it ${reason}. ${LASTS}`,
      failsInspection: true,
    }
  if (result === 'unknown' && !needsReview)
    return { message: `"inspect" cannot verify this release: it ${reason}.` }
  return undefined
}

/** For `release prepare`. A release that is not disclosed gets only notes. */
export function forecastFindings(
  content: ReleaseContent,
  { workload, isDisclosed }: { workload: Workload; isDisclosed: boolean },
): Finding[] {
  const obstacle = findObstacle(assessRelease(content, [workload]))
  const finding = (severity: Finding['severity'], message: string): Finding => ({
    ...makeFinding(severity, 'INSPECT', 'eigenx-tee inspect', message),
    ...(obstacle?.failsInspection && { failsInspection: true }),
  })
  if (!isDisclosed)
    return obstacle ? [finding('info', `Once it is disclosed, ${obstacle.message}`)] : []
  return [obstacle ? finding('warn', obstacle.message) : finding('info', PASSES)]
}

/** For the plan of a disclosed release. It also names an earlier release that exposed the key. */
export async function forecastChanges(
  { reader, appController, app }: AppRef,
  { latest, current }: AppReleases,
  content: ReleaseContent,
): Promise<Change[]> {
  const context = { reader, contracts: { appController }, app, block: latest, latest }
  const history = current && (await readAppHistory(context).catch(refusalAsNothing()))
  const earlier = assessReleases(history?.releases ?? [], assessRelease(content, []).workloads)
  const assessment = assessRelease(
    content,
    earlier.flatMap(({ workloads }) => workloads),
  )
  const holders = findHolders(earlier, keysOf([assessment]))
  const own = findObstacle(assessment)
  const culprits = holders.filter(
    ({ custody }) => custody.result !== 'passed' && !custody.needsReview,
  )
  const first = culprits.find(({ custody }) => custody.result === 'failed') ?? culprits[0]
  const others = [
    first &&
      `"inspect" also evaluates release ${first.id}, which had this key and ${first.custody.reason}.`,
    current && history === undefined && 'The earlier releases could not be read.',
    history?.completeness === 'gaps' &&
      'Not every earlier release could be read, so one of them may have exposed this key.',
    !isOwnRegistry(appController) &&
      `"inspect" cannot verify the history of an app in this AppController.${reader.chainId === DEVNET_CHAIN_ID ? ON_SIMULATOR : ''}`,
  ].flatMap((message): Obstacle[] => (message ? [{ message }] : []))
  const obstacles = own ? [own, ...others] : others
  return obstacles.length === 0
    ? [{ subject: 'inspect', action: 'add', detail: PASSES }]
    : obstacles.map(({ message: detail, failsInspection }) => ({
        subject: 'inspect',
        action: 'unknown',
        detail,
        ...(failsInspection && needs('failing-inspection')),
      }))
}
