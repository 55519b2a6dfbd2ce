/** Carries out a decision on a release: shows its plan, sends its transactions and waits for finality. @module */

import type { ChainStep } from '../../../kms/chain/steps.ts'
import type { AppReleases } from '../../../sdk/chain/app-releases.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { forecastChanges } from '../../assessment/forecast.ts'
import {
  type AppChain,
  type ChainOptions,
  readSender,
  type Sender,
  type SignerOptions,
} from '../../chain/app-chain.ts'
import { type Approvals, applyStrictness, type Change, missingFlags } from '../../chain/changes.ts'
import type { Strictness } from '../../chain/confirmations.ts'
import { checkDelay, pendingWindow } from '../../chain/delay.ts'
import { checkPublicEnv } from '../../chain/limits.ts'
import { checkFits } from '../../chain/release-size.ts'
import { sendSteps, type Unsigned } from '../../chain/send.ts'
import type { Io } from '../../io.ts'
import { isDisclosed } from '../folder/disclosure.ts'
import { writeBase } from '../folder/sources.ts'
import type { Decision, Publication } from '../plan/decide.ts'
import { decideSending } from '../plan/must-send.ts'
import { showValues } from '../plan/shown-values.ts'
import type { ProbedUrl } from './bootstrap-probe.ts'
import type { CheckOptions } from './checks.ts'
import { type FolderOptions, readLiveApp } from './facts.ts'
import type { KeyService } from './key-service.ts'
import { confirmSteps, releaseSteps } from './transactions.ts'
import { createReleaseCheck, type OnWait, type WaitResult, waitFor } from './wait.ts'

export type SendOptions = ChainOptions &
  SignerOptions & {
    /** Seconds to wait after sending. */
    timeout?: number
    /** Already read. A key file may be a pipe, which can be read only once. */
    signer?: Sender | undefined
  }

export type PublishOptions = SendOptions &
  Approvals &
  CheckOptions &
  FolderOptions &
  Pick<Publication, 'disclose' | 'earlier' | 'requested'> & {
    dryRun?: boolean
    /** `sim` signs with a public development key, which a pod may hold too. */
    isSimulated?: boolean
    onWait?: OnWait
    /** Called before anything is sent. */
    onPlan?: (changes: readonly Change[]) => void
    /** Called once nothing refuses the release, and before it is sent. */
    onAccept?: () => Promise<void>
  }

export type Outcome = Omit<WaitResult, 'status'> & {
  status:
    | WaitResult['status']
    | 'planned'
    | 'refused'
    | 'unsigned'
    | 'offered'
    | 'transferred'
    | 'transfer-timelocked'
    | 'cancelled'
  app: Address
  changes?: readonly Change[]
  missingFlags?: readonly string[]
  bootstrap?: readonly ProbedUrl[]
  /** The last result of querying the operators. */
  service?: KeyService | undefined
  /** With `from`: the transactions for the Safe Transaction Builder. */
  batch?: unknown
  /** After a rollback: how to put that release into the cluster. */
  nextSteps?: readonly string[]
}

export const warn = ({ onNotice }: PublishOptions, text: string): void =>
  onNotice?.({ level: 'warning', text })

type Context = {
  /** Where to write the merge base, a folder's record of what it has seen on chain. */
  mergeBaseFolder: string | undefined
  strictness: Strictness
  /** Throws if the operators would give the release no key. */
  requireKeyService?: (releases: AppReleases) => Promise<void>
}

export async function applyDecision(
  io: Io,
  chain: AppChain,
  releases: AppReleases,
  decision: Decision,
  options: PublishOptions,
  { mergeBaseFolder, strictness, requireKeyService }: Context,
): Promise<Outcome> {
  const { content, base: mergeBase } = decision
  checkFits(content)
  checkPublicEnv(content.publicEnv)

  const plan = await presentPlan(io, chain, releases, decision, options, strictness)
  if (plan.missingFlags.length > 0) return { status: 'refused', ...plan }
  await requireKeyService?.(releases)
  if (options.dryRun === true) return { status: 'planned', ...plan }

  await options.onAccept?.()
  // Before sending, so that after an interruption the folder recognizes the release on chain as its own.
  if (mergeBaseFolder !== undefined && mergeBase)
    await writeBase(io, mergeBaseFolder, mergeBase.proposed)
  const unsigned = await sendRelease(io, chain, releases, decision, options)
  // Another wallet, such as a Safe, must send the transactions, so there is nothing to wait for.
  if (unsigned !== undefined) return { ...unsigned, ...plan }

  const result = await waitAndConfirm(io, chain, content, options, requireKeyService)
  return { ...result, ...plan }
}

/** Shows the changes and their warnings. @returns The plan as `--json` reports it. */
async function presentPlan(
  io: Io,
  chain: AppChain,
  releases: AppReleases,
  { content, changes: decidedChanges, keepPrevious }: Decision,
  options: PublishOptions,
  strictness: Strictness,
): Promise<Required<Pick<Outcome, 'app' | 'changes' | 'missingFlags'>>> {
  const needsForecast = isDisclosed(content) && decidedChanges.length > 0
  const forecast = needsForecast ? await forecastChanges(chain, releases, content) : []
  const { changes, warnings } = applyStrictness(
    [...decidedChanges, ...forecast],
    strictness,
    options,
  )
  warnings.push(...checkDelay(releases, content, { delay: options.delay, keepPrevious }))
  // The window is the time for which the current release stays valid beside the new one.
  const inheritsNoWindow =
    options.keepPrevious === undefined && pendingWindow(releases, content) === 0
  if (inheritsNoWindow)
    warnings.push('As with the pending release, the current one gets no window.')

  const missing = missingFlags(changes, options)
  options.onPlan?.(showValues(changes, missing, io.isUnlogged))
  for (const warning of warnings) warn(options, warning)

  // `otherSettings` and `shows` are only for the printed plan: scripts compare the changes of `--json`.
  const reported = showValues(changes, missing).map(
    ({ otherSettings: _, shows: _shown, ...change }) => change,
  )
  return { app: chain.app, changes: reported, missingFlags: missing }
}

function sendRelease(
  io: Io,
  chain: AppChain,
  releases: AppReleases,
  decision: Decision,
  options: PublishOptions,
): Promise<Unsigned | undefined> {
  const { content } = decision
  return send(io, chain, releases, options, (latestReleases, sender) => {
    // If `send` has read the chain again, the decision may be outdated.
    const wasReadAgain = latestReleases !== releases
    const { mustSend, keepPrevious } = wasReadAgain
      ? decideSending(latestReleases, content, options)
      : decision
    return releaseSteps(chain, latestReleases, {
      sender,
      content,
      delay: options.delay,
      mustSend,
      keepPrevious,
    })
  })
}

/** Waits for finality. If a timelock ends meanwhile, confirms the release and waits again. */
async function waitAndConfirm(
  io: Io,
  chain: AppChain,
  content: Decision['content'],
  options: PublishOptions,
  requireKeyService: Context['requireKeyService'],
): Promise<WaitResult | Unsigned> {
  const { timeout, onWait } = options
  // Without --timeout, the command waits for finality, but not for a timelock.
  const timelockPatience = timeout ?? 0
  const sentAt = performance.now()
  const result = await waitFor(
    io,
    chain,
    createReleaseCheck(chain, content, timelockPatience),
    timeout,
    onWait,
  )
  const releases = result.view?.releases
  const canConfirm =
    result.status === 'timelocked' && releases?.timelock?.pending?.state === 'ready'
  if (!canConfirm) return result

  await requireKeyService?.(releases)
  const secondsLeft = timeout && timeout - (performance.now() - sentAt) / 1000
  const unsigned = await send(io, chain, releases, options, async (latestReleases) =>
    confirmSteps(chain, latestReleases, content),
  )
  return unsigned ?? waitFor(io, chain, createReleaseCheck(chain, content), secondsLeft, onWait)
}

/** @returns The transactions instead, if another wallet has to send them. */
export async function send(
  io: Io,
  chain: AppChain,
  releases: AppReleases,
  options: SendOptions,
  stepsFor: (releases: AppReleases, sender: Address) => Promise<ChainStep[]>,
): Promise<Unsigned | undefined> {
  const from = options.signer ?? (await readSender(options))
  const quota = releases.timelock
    ? ''
    : ' Creating an app may also need quota (maxActiveApps), which the AppController admin grants.'
  return sendSteps(io, chain.providers, from, {
    steps: await stepsFor(releases, from.sender),
    replan: async () => stepsFor(await readLiveApp(chain), from.sender),
    hint: (sender) => `Check that ${sender} has ETH for gas and permission for this app.${quota}`,
  })
}
