/** The checks of a decided release that need the network, and what the user should know. @module */

import type { AppReleases } from '../../../sdk/chain/app-releases.ts'
import type { AppChain, ChainOptions } from '../../chain/app-chain.ts'
import type { Timing } from '../../chain/delay.ts'
import { checkMasterKey } from '../../chain/master-key.ts'
import { isSame } from '../../chain/release-info.ts'
import { checkGenerationsServed, checkPinsKnown } from '../../network/operator-features.ts'
import { isDisclosed } from '../folder/disclosure.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import type { Decision } from '../plan/decide.ts'
import {
  describeProbe,
  type ProbedUrl,
  type ProbeOptions,
  probeBootstrapUrls,
} from './bootstrap-probe.ts'
import { listReturningSecrets } from './secret-warnings.ts'

const DISCLOSURE_NOTE =
  'Disclosure makes the initdata public for ever: image names, commands, plain variables, pinned files and eigenx.toml. Sealed values stay secret.'
const END_OF_DISCLOSURE_WARNING =
  'This upgrade ends disclosure. Once an undisclosed manifest has had the app key, "inspect" cannot verify the app without that release’s files. Pass --disclose, or write disclose = true at the top of eigenx.release.toml.'
const UNRECORDED_WARNING =
  'This release is too large to record its settings, so other folders cannot compare with it. Commit sources.json, and let teammates pull.'

export type Notice = { level: 'note' | 'warning'; text: string }

export type CheckOptions = ChainOptions &
  ProbeOptions &
  Timing & {
    /** For `deploy` at a terminal, whose first plan says itself what becomes public. */
    isBrief?: boolean
    onNotice?: (notice: Notice) => void
  }

/** @throws UsageError if the operators cannot serve such a release */
export async function checkDecision(
  chain: AppChain,
  { current, pending }: AppReleases,
  { config }: ReleaseFolder,
  { content, changes, disclosure, isUnrecorded }: Decision,
  options: CheckOptions,
): Promise<readonly ProbedUrl[]> {
  const note = (text: string): void => options.onNotice?.({ level: 'note', text })
  const warn = (text: string): void => options.onNotice?.({ level: 'warning', text })
  const head = pending ?? current
  const isNew = !isSame(head, content)
  if (disclosure === 'begins' && (head || !options.isBrief)) note(DISCLOSURE_NOTE)
  if (disclosure === 'ends') warn(END_OF_DISCLOSURE_WARNING)
  if (isUnrecorded && isNew) warn(UNRECORDED_WARNING)
  for (const warning of await listReturningSecrets(chain, current, content)) warn(warning)
  if (options.delay && !isDisclosed(content))
    note('with --disclose, users can see what an upgrade changes during its delay')
  const isNewKey = isNew && changes.some(({ subject }) => subject === 'wallet')
  if (isNewKey && !(await checkMasterKey(config, options)))
    note('master_public_key could not be checked against an EpochLog')
  // Only a warning: the servers may be reachable from the cluster alone.
  const bootstrap = await probeBootstrapUrls(config, options)
  const lines = describeProbe(bootstrap)
  if (lines.length > 0) warn(lines.join('\n'))
  if (isNew) await checkGenerationsServed(config, options)
  if (isNew) await checkPinsKnown(config, content.publicEnv, options)
  return bootstrap
}
