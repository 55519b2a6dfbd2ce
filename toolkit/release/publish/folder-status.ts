/** `release status`: which release a folder is, and whether its pods can start. @module */

import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { type AppChain, type ChainOptions, withAppChain } from '../../chain/app-chain.ts'
import { isEnforced } from '../../chain/confirmations.ts'
import { isSame, parseReleaseInfo, workloadId } from '../../chain/release-info.ts'
import {
  describeWait,
  finalBlockOf,
  formatTime,
  type ReleaseView,
  readView,
  releaseLabel,
  windowEnd,
} from '../../chain/status.ts'
import type { Io } from '../../io.ts'
import { readReleaseFolder } from '../folder/folder.ts'
import {
  isUnreachable,
  type ProbedUrl,
  type ProbeOptions,
  probeBootstrapUrls,
} from './bootstrap-probe.ts'
import type { KeyService } from './key-service.ts'
import { readPredecessors } from './predecessors.ts'
import { readKeyService, readReleasedPod } from './read-service.ts'
import { needsRestart } from './secret-warnings.ts'

/** Each costs several RPC calls, and older ones are recognised by the current release's record. */
const MAX_SEARCHED = 8

type StatusInput = {
  place: 'current' | 'pending' | 'previous' | 'older' | 'not on chain'
  /** Completes "The release in the folder … is". */
  description: string
  /** Pods of a previous release may still start. */
  isInWindow?: boolean
}

export type FolderStatus = StatusInput & {
  app: Address
  name: string | undefined
  view: ReleaseView
  /** Whether it is the newest release that is in effect on chain. */
  isServed: boolean
  bootstrap: readonly ProbedUrl[]
  service: KeyService
  /** Whether `--check` fails if the operators do not confirm the release. */
  strict: boolean
  waitsFor: string
}

export async function readStatus(
  io: Io,
  folder: string,
  options: ChainOptions & ProbeOptions,
): Promise<FolderStatus> {
  const { config, content, label, strict, workload } = await readReleaseFolder(io, folder)
  const pod = await readReleasedPod(io, folder, { config, workload })
  return withAppChain<FolderStatus>(config, options, async (chain) => {
    const [view, bootstrap] = await Promise.all([
      readView(chain),
      probeBootstrapUrls(config, options),
    ])
    const query = {
      publicEnv: content.publicEnv,
      pod,
      appController: chain.appController,
      finalBlock: finalBlockOf(view),
      isCutOff: isUnreachable(bootstrap),
      nowSeconds: io.now().getTime() / 1000,
    }
    const { releases, served } = view
    return {
      ...(await findPlace(chain, view, content)),
      app: chain.app,
      name: label.name,
      view,
      isServed: 'release' in served && isSame(served.release, content),
      bootstrap,
      service: await readKeyService(config, query, options),
      strict: isEnforced('confirmed-status', { strict, optIns: [] }),
      waitsFor: await describeWait(chain, releases),
    }
  })
}

/** Why `release status` exits with 1. */
export type StatusFailure =
  'no-release' | 'refused' | 'other-release' | 'drift' | 'cut-off' | 'unconfirmed'

/** @param check - Present with `--check`. */
export function findFailure(
  { view, isServed, service, bootstrap, strict }: FolderStatus,
  check?: ProbeOptions & { hasDrift: boolean },
): StatusFailure | undefined {
  if (!('release' in view.served)) return 'no-release'
  if (isServed && service.verdict === 'refused') return 'refused'
  if (check === undefined) return undefined
  if (!isServed) return 'other-release'
  if (check.hasDrift) return 'drift'
  if (isUnreachable(bootstrap)) return 'cut-off'
  return service.verdict !== 'ready' && strict && check.probe !== false ? 'unconfirmed' : undefined
}

/** The folder's release is valid on chain, and the operators are not known to refuse it. */
export const isFolderServed = ({ isServed, isInWindow, service }: FolderStatus): boolean =>
  (isServed || isInWindow === true) && service.verdict !== 'refused'

async function findPlace(
  chain: AppChain,
  { releases, served }: ReleaseView,
  content: ReleaseContent,
): Promise<StatusInput> {
  const { current } = releases
  const place = (['current', 'pending'] as const).find((one) => isSame(releases[one], content))
  if (place !== undefined) return { place, description: place }
  const earlier = await readPredecessors(chain, current, MAX_SEARCHED)
  const found = earlier.find((one) => isSame(one, content))
  if (found !== undefined && found === earlier[0]) {
    const until = 'release' in served ? windowEnd(releases) : undefined
    const service =
      until === undefined ? 'is no longer served' : `is served until ${formatTime(until)}`
    const secrets = needsRestart(current, found)
      ? '. The current release has the same pod, so starting pods get the current secrets'
      : ''
    const description = `the previous one, ${releaseLabel(found)}, and ${service}${secrets}`
    return { place: 'previous', description, isInWindow: until !== undefined }
  }
  if (found !== undefined)
    return {
      place: 'older',
      description: `an older one, ${releaseLabel(found)}, and is no longer served`,
    }
  if (current && workloadId(current) === workloadId(content)) {
    const description =
      'not on chain: it has the manifest and pins of the current one, but other secrets'
    return { place: 'not on chain', description }
  }
  return current && parseReleaseInfo(current)?.superseded.includes(workloadId(content))
    ? {
        place: 'older',
        description: 'outdated: a later release has replaced its manifest and pins',
      }
    : { place: 'not on chain', description: 'not on chain' }
}
