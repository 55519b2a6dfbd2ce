/** The plan of a release folder against the chain, and what the user should know. Prints nothing. @module */

import type { AppReleases } from '../../../sdk/chain/app-releases.ts'
import type { AppChain, ChainOptions } from '../../chain/app-chain.ts'
import type { Timing } from '../../chain/delay.ts'
import { activeOf } from '../../chain/generations.ts'
import { checkMasterKey } from '../../chain/master-key.ts'
import { isSame } from '../../chain/release-info.ts'
import type { Io } from '../../io.ts'
import { checkGenerationsServed, checkPinsKnown } from '../../network/operator-features.ts'
import type { Base } from '../folder/base.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import { checkNeighbours } from '../folder/neighbours.ts'
import type { Plan } from '../plan/plan.ts'
import { planPublication } from '../plan/plan-app.ts'
import { explainPod, type KnownPod } from '../plan/plan-pod.ts'
import {
  describeProbe,
  type ProbedUrl,
  type ProbeOptions,
  probeBootstrapUrls,
} from './bootstrap-probe.ts'
import {
  DISCLOSURE_WARNING,
  describeDisclosure,
  END_OF_DISCLOSURE_WARNING,
  isDisclosed,
  keepDisclosure,
  withDisclosure,
} from './disclosure.ts'
import { readPredecessors } from './predecessors.ts'
import { listReturningSecrets } from './secret-warnings.ts'
import { readBaseComparison } from './track-base.ts'

export type Notice = { level: 'note' | 'warning'; text: string }

export type ReviewOptions = ChainOptions &
  ProbeOptions &
  Timing & {
    /** Publishes the initdata too. */
    disclose?: boolean
    /** `publish`, not `upgrade`: the user may believe that the app does not exist yet. */
    mayBeNew?: boolean
    /** What the folder held before it was prepared again. */
    earlier?: KnownPod
    /** For `deploy`: the containers that `--image` names. */
    requested?: readonly string[]
    /** For `deploy` at a terminal, whose first plan says itself what becomes public. */
    isBrief?: boolean
    onNotice?: (notice: Notice) => void
  }

/** @throws UsageError if the operators cannot serve such a release */
export async function reviewFolder(
  io: Io,
  {
    path,
    folder,
    ...own
  }: { path: string; folder: ReleaseFolder; base: Base; isOutdated: boolean },
  { chain, releases }: { chain: AppChain; releases: AppReleases },
  options: ReviewOptions,
): Promise<{ plan: Plan; bootstrap: readonly ProbedUrl[]; isBehind: boolean }> {
  const note = (text: string): void => options.onNotice?.({ level: 'note', text })
  const warn = (text: string): void => options.onNotice?.({ level: 'warning', text })
  const { current, pending } = releases
  const isRotation = current !== undefined && activeOf(current) !== activeOf(folder.content)
  const earlier = isRotation ? await readPredecessors(chain, current) : []
  const head = pending ?? current
  const unseen = await readBaseComparison(io, head, folder, {
    ...own,
    requested: options.requested,
  })
  const { content: bare, changes: planned } = planPublication(releases, folder, earlier, unseen)
  const isNew = !isSame(head, bare)
  const content =
    options.disclose || folder.disclose ? withDisclosure(bare, folder) : keepDisclosure(bare, head)
  const isSuspect = head && isNew && !planned.some(({ subject }) => subject === 'app')
  const mayBeNew = options.mayBeNew === true
  const copied = isSuspect
    ? await checkNeighbours(io, path, { app: chain.app, head, mayBeNew })
    : []
  const disclosure = describeDisclosure(head, content, isNew)
  // The plan of an unchanged release is empty, but disclosure sends that release again.
  const stale = !isNew && disclosure.length > 0 ? (unseen?.changes ?? []) : []
  const changes = [
    ...copied,
    ...planned,
    ...disclosure,
    ...stale.filter((one) => !planned.includes(one)),
  ]
  if (isDisclosed(content) && !isDisclosed(head) && (head || !options.isBrief))
    note(DISCLOSURE_WARNING)
  if (disclosure[0]?.action === 'remove') warn(END_OF_DISCLOSURE_WARNING)
  for (const warning of await listReturningSecrets(chain, current, content)) warn(warning)
  if (options.delay && !isDisclosed(content) && (isNew || !isDisclosed(head)))
    note('with --disclose, users can see what an upgrade changes during its delay')
  const isNewKey = isNew && changes.some(({ subject }) => subject === 'wallet')
  if (isNewKey && !(await checkMasterKey(folder.config, options)))
    note('master_public_key could not be checked against an EpochLog')
  // Only a warning: the servers may be reachable from the cluster alone.
  const bootstrap = await probeBootstrapUrls(folder.config, options)
  const lines = describeProbe(bootstrap)
  if (lines.length > 0) warn(lines.join('\n'))
  if (isNew) await checkGenerationsServed(folder.config, options)
  if (isNew) await checkPinsKnown(folder.config, content.publicEnv, options)
  const plan = explainPod({ content, changes }, current, [folder, options.earlier ?? {}])
  return { plan, bootstrap, isBehind: unseen?.isBehind === true }
}
