/** The checks before a release is sent: of its secrets, and of the operators that must serve it. @module */

import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import type { AppReleases, ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { AppChain, ChainOptions } from '../../chain/app-chain.ts'
import type { Approvals } from '../../chain/changes.ts'
import { isEnforced, type Strictness } from '../../chain/confirmations.ts'
import type { Timing } from '../../chain/delay.ts'
import { checkMasterKey } from '../../chain/master-key.ts'
import { isSame } from '../../chain/release-info.ts'
import { type Io, UsageError } from '../../io.ts'
import { checkGenerationsServed, checkPinsKnown } from '../../network/operator-features.ts'
import type { Notice } from '../../notices.ts'
import { readSealedValues } from '../../secrets/variables.ts'
import { isDisclosed } from '../folder/disclosure.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import { refuseOwnKey } from '../folder/own-key.ts'
import type { Decision } from '../plan/decide.ts'
import {
  describeProbe,
  type ProbedUrl,
  type ProbeOptions,
  probeBootstrapUrls,
} from './bootstrap-probe.ts'
import { checkExposedSecrets } from './exposed-secrets.ts'
import type { FolderOptions } from './facts.ts'
import type { KeyService } from './key-service.ts'
import { readKeyService, type ServiceQuery } from './read-service.ts'
import { findSealedOwner } from './sealed-owner.ts'
import { listReturningSecrets } from './secret-warnings.ts'

const DISCLOSURE_NOTE =
  'Disclosure makes the initdata public for ever: image names, commands, plain variables, pinned files and eigenx.toml. Sealed values stay secret.'
const END_OF_DISCLOSURE_WARNING =
  'This upgrade ends disclosure. Once an undisclosed manifest has had the app key, "inspect" cannot verify the app without that release’s files. Pass --disclose, or write disclose = true at the top of eigenx.release.toml.'
const UNRECORDED_WARNING =
  'This release is too large to record its settings, so other folders cannot compare with it. Commit sources.json, and let teammates pull.'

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

type Candidate = {
  path: string
  folder: ReleaseFolder
  owners: readonly string[]
  strictness: Strictness
}

/**
 * @returns The refusal, if a secret's value is also in public text.
 * @throws UsageError if the release holds an owner's key
 */
export async function checkSecrets(
  io: Io,
  { path, folder, owners, strictness }: Candidate,
  options: CheckOptions & Approvals & FolderOptions & { isSimulated?: boolean },
): ReturnType<typeof checkExposedSecrets> {
  refuseOwnKey(folder.content, owners, folder)
  // `deploy` has checked the secrets, with the secrets key that only that command takes.
  const values =
    options.isDeploy || options.isSimulated
      ? new Map<string, string>()
      : await readSealedValues(io, { release: path, trust: options.trust }, folder.config)
  const sealed = findSealedOwner(values, owners)
  if (sealed !== undefined && isEnforced('sealed-owner', strictness)) throw new UsageError(sealed)
  if (sealed !== undefined) options.onNotice?.({ level: 'warning', text: sealed })
  return checkExposedSecrets(io, path, values, options)
}

/** @returns A function that queries the operators, and reports each warning once. */
export function createServiceCheck(
  io: Io,
  { appController }: AppChain,
  config: EigenxConfig,
  release: Pick<ServiceQuery, 'publicEnv' | 'pod' | 'isCutOff'>,
  options: CheckOptions,
): (when: Pick<ServiceQuery, 'delaySeconds' | 'finalBlock'>) => Promise<KeyService> {
  let printed: readonly string[] = []
  return async (when) => {
    const query = { ...release, ...when, appController, nowSeconds: io.now().getTime() / 1000 }
    const service = await readKeyService(config, query, options)
    for (const warning of service.warnings)
      if (!printed.includes(warning)) options.onNotice?.({ level: 'warning', text: warning })
    printed = service.warnings
    return service
  }
}

export function secondsUntilEffect(
  { timelock, current, pending, latest }: AppReleases,
  content: ReleaseContent,
): number {
  const lock = timelock?.pending
  if (lock !== undefined && lock.state !== 'expired' && isSame(pending, content))
    return Math.max(0, lock.readyAt - latest.timestamp)
  return current === undefined || isSame(current, content) ? 0 : (timelock?.delaySeconds ?? 0)
}
