/** Predicts what `inspect` will report, before a release is sent. @module */
import { makeFinding } from '../../policy/findings.ts'
import type { Finding } from '../../policy/types.ts'
import { isOwnRegistry, readAppHistory } from '../../sdk/chain/app-history.ts'
import type { AppReleases, ReleaseContent } from '../../sdk/chain/app-releases.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import type { Change } from '../chain/changes.ts'
import type { AppPlace } from '../chain/status.ts'
import type { Io } from '../io.ts'
import { WILL_FAIL } from '../terminal.ts'
import { type ImageConfigs, listOverrides, readImageConfigs } from './overrides.ts'
import { type Assessment, assessRelease, assessReleases, findHolders, keysOf } from './release.ts'
import { escapeInvisible, type Review, worstVerdict } from './verdict.ts'
import type { Workload } from './workload.ts'

const PASSES =
  'This release can be "Verified", if its images have build provenance. With --strict, users first review what it changes in the images’ settings.'
const LASTS = 'That lasts until the app rotates its key, which changes its wallet.'

/** @returns Nothing if the release passes without a review. */
function listObstacles(assessment: Assessment, configs: ImageConfigs): string[] {
  const { custody, identity, reviews } = assessment
  const { result, reason, needsReview } = worstVerdict(custody, identity)
  if (result === 'failed') return [`${WILL_FAIL}: it ${reason}. ${LASTS}`]
  if (result === 'unknown' && !needsReview)
    return [`"inspect" cannot verify this release: it ${reason}.`]
  return [...reviews.code, ...reviews.identity, ...listOverrides(assessment, configs)].map(
    describeReview,
  )
}

function describeReview({ hash, question, lines }: Review): string {
  const shown = lines.map(([label, value]) => `${label} ${escapeInvisible(value)}`).join('; ')
  return `"inspect" will say "Needs review" and print a hash to accept. Only for images with provenance, and without --strict, that is --accept ${hash}. ${question} ${shown}`
}

/** For `release prepare`. A release that is not disclosed gets only notes. */
export function forecastFindings(
  content: ReleaseContent,
  {
    workload,
    configs,
    isDisclosed,
  }: { workload: Workload; configs: ImageConfigs; isDisclosed: boolean },
): Finding[] {
  const obstacles = listObstacles(assessRelease(content, [workload]), configs)
  const finding = (severity: Finding['severity'], message: string): Finding =>
    makeFinding(severity, 'INSPECT', 'eigenx-tee inspect', message)
  if (!isDisclosed) return obstacles.map((text) => finding('info', `Once it is disclosed, ${text}`))
  return obstacles.length === 0
    ? [finding('info', PASSES)]
    : obstacles.map((text) => finding('warn', text))
}

/** For the plan of a disclosed release. It also names an earlier release that exposed the key. */
export async function forecastChanges(
  io: Io,
  { reader, appController, app }: AppPlace,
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
  const images = [assessment, ...holders].flatMap((one) => one.images)
  const read = async (reference: Parameters<Io['readImage']>[0]) =>
    (await io.readImage(reference, { layers: false }))?.config
  const configs = await readImageConfigs(images, read)
  const obstacles = listObstacles(assessment, configs)
  const shown = [...assessment.reviews.code, ...listOverrides(assessment, configs)]
  const isNew = ({ hash }: Review): boolean => !shown.some((review) => review.hash === hash)
  const culprits = holders.filter(
    (one) =>
      (one.custody.result !== 'passed' && !one.custody.needsReview) ||
      [...one.reviews.code, ...listOverrides(one, configs)].some(isNew),
  )
  const first = culprits.find(({ custody }) => custody.result === 'failed') ?? culprits[0]
  if (first !== undefined) {
    const { id, custody } = first
    const cause = custody.result === 'passed' ? 'differs from its image' : custody.reason
    obstacles.push(`"inspect" also evaluates release ${id}, which had this key and ${cause}.`)
  }
  if (current && history === undefined) obstacles.push('The earlier releases could not be read.')
  if (!isOwnRegistry(appController))
    obstacles.push('"inspect" cannot verify the history of an app in this AppController.')
  // No script of an earlier version publishes an app with guarded start.
  const needsConsent =
    io.isTerminal === true ||
    assessment.workloads.some(({ config }) => config?.containerGuard?.isMarked)
  return obstacles.length === 0
    ? [{ subject: 'inspect', action: 'add', detail: PASSES }]
    : obstacles.map((detail) => ({
        subject: 'inspect',
        action: 'unknown',
        detail,
        ...(needsConsent && detail.startsWith(WILL_FAIL) && { requires: '--allow-unverifiable' }),
      }))
}
