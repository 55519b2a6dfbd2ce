/**
 * `release publish`, `upgrade`, `rollback`, `start`, `stop`, `transfer` and `cancel`. Each compares the chain
 * with what is wanted, sends what is missing and waits for the effect, so it can be repeated after
 * an interruption.
 * @module
 */

import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import type { ChainStep } from '../../../kms/chain/steps.ts'
import {
  type AppReleases,
  type ReleaseContent,
  readAppReleases,
  readPreviousRelease,
} from '../../../sdk/chain/app-releases.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { printableLines } from '../../../sdk/node/printable.ts'
import { forecastChanges } from '../../assessment/forecast.ts'
import {
  type AppChain,
  type ChainOptions,
  readSender,
  type SignerOptions,
  withAppChain,
} from '../../chain/app-chain.ts'
import { type Approvals, type Change, missingFlags } from '../../chain/changes.ts'
import { checkDelay, pendingWindow, type Timing } from '../../chain/delay.ts'
import { activeOf, windowAfterRotation } from '../../chain/generations.ts'
import { checkPublicEnv } from '../../chain/limits.ts'
import { checkMasterKey } from '../../chain/master-key.ts'
import { isSame } from '../../chain/release-info.ts'
import { sendSteps, type Unsigned } from '../../chain/send.ts'
import { describeTransfer, finalBlockOf, nameOf } from '../../chain/status.ts'
import { requireReadable } from '../../chain/stored-releases.ts'
import { type Io, UsageError } from '../../io.ts'
import { checkGenerationsServed, checkPinsKnown } from '../../network/operator-features.ts'
import { readSecrets } from '../../secrets/store.ts'
import { readFolderConfig, readPublishableFolder, readReleaseJson } from '../folder/folder.ts'
import { checkNeighbours } from '../folder/neighbours.ts'
import { checkSources } from '../folder/sources.ts'
import type { Plan } from '../plan/plan.ts'
import { listHostWarnings, planPublication, planRollback } from '../plan/plan-app.ts'
import { explainPod, type KnownPod } from '../plan/plan-pod.ts'
import {
  describeProbe,
  isUnreachable,
  type ProbedUrl,
  type ProbeOptions,
  probeBootstrapUrls,
} from './bootstrap-probe.ts'
import {
  DISCLOSURE_WARNING,
  describeDisclosure,
  END_OF_DISCLOSURE_WARNING,
  isDisclosed,
  withDisclosure,
} from './disclosure.ts'
import type { KeyService } from './key-service.ts'
import { type CancelChoice, cancelSteps, transferSteps } from './ownership.ts'
import { readPredecessors } from './predecessors.ts'
import { readKeyService, readReleasedPod, type ServiceQuery } from './read-service.ts'
import { chooseRollback } from './rollback.ts'
import { listReturningSecrets, needsRestart, RESTART_WARNING } from './secret-warnings.ts'
import { checkFits, confirmSteps, releaseSteps, statusStep } from './transactions.ts'
import { type OnWait, releaseFinal, statusReached, type WaitResult, waitFor } from './wait.ts'

export type SendOptions = ChainOptions &
  SignerOptions & {
    /** Seconds to wait after sending. */
    timeout?: number
  }

export type PublishOptions = SendOptions &
  Approvals &
  ProbeOptions &
  Timing & {
    dryRun?: boolean
    /** Publishes the initdata too. */
    disclose?: boolean
    /** `publish`, not `upgrade`: the user may believe that the app does not exist yet. */
    mayBeNew?: boolean
    /** What the folder held before it was prepared again. */
    earlier?: KnownPod
    /** A value that looks like a credential becomes public only with a flag. */
    guardsCredentials?: boolean
    onWait?: OnWait
    /** Called before anything is sent. */
    onPlan?: (changes: readonly Change[]) => void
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
}

export async function publishFolder(
  io: Io,
  path: string,
  options: PublishOptions,
): Promise<Outcome> {
  const folder = await readPublishableFolder(io, path)
  const sources = await checkSources(io, path, folder)
  if (sources.warning !== undefined) io.err(printableLines(`warning: ${sources.warning}`))
  return withAppChain(folder.config, options, async (chain) => {
    const releases = await readLiveApp(chain)
    if (options.replaceSecrets !== true) requireReadable(releases)
    const { current, pending } = releases
    const isRotation = current !== undefined && activeOf(current) !== activeOf(folder.content)
    const earlier = isRotation ? await readPredecessors(chain, current) : []
    const { content: bare, changes: planned } = planPublication(releases, folder, earlier)
    const content = options.disclose || folder.disclose ? withDisclosure(bare, folder) : bare
    const head = pending ?? current
    const isNew = !isSame(head, content)
    const isSuspect = head && isNew && !planned.some(({ subject }) => subject === 'app')
    const mayBeNew = options.mayBeNew === true
    const copied = isSuspect
      ? await checkNeighbours(io, path, { app: chain.app, head, mayBeNew })
      : []
    const disclosure = describeDisclosure(head, content, {
      isNew,
      needsConsent: io.isTerminal === true || folder.strict,
    })
    const changes = [...copied, ...planned, ...disclosure]
    for (const warning of listHostWarnings(head, folder, options)) io.err(`warning: ${warning}`)
    if (isDisclosed(content) && !isDisclosed(head)) io.err(`note: ${DISCLOSURE_WARNING}`)
    if (disclosure[0]?.action === 'remove') io.err(`warning: ${END_OF_DISCLOSURE_WARNING}`)
    for (const warning of await listReturningSecrets(chain, current, content))
      io.err(printableLines(`warning: ${warning}`))
    if (options.delay && !isDisclosed(content) && (isNew || !isDisclosed(head)))
      io.err('note: with --disclose, users can see what an upgrade changes during its delay')
    const isNewKey = isNew && changes.some(({ subject }) => subject === 'wallet')
    if (isNewKey && !(await checkMasterKey(folder.config, options)))
      io.err('note: master_public_key could not be checked against an EpochLog')
    // Only a warning: the servers may be reachable from the cluster alone.
    const bootstrap = await probeBootstrapUrls(folder.config, options)
    const lines = describeProbe(bootstrap)
    if (lines.length > 0) io.err(printableLines(`warning: ${lines.join('\n')}`))
    if (isNew) await checkGenerationsServed(folder.config, options)
    if (isNew) await checkPinsKnown(folder.config, content.publicEnv, options)
    const named = { ...chain, name: folder.label.name }
    const plan = explainPod({ content, changes }, current, [folder, options.earlier ?? {}], options)
    if (needsRestart(current, content) && !sources.restartsPods)
      io.err(`warning: ${RESTART_WARNING}`)
    const pod = await readReleasedPod(io, path, folder)
    const query = { publicEnv: content.publicEnv, pod, isCutOff: isUnreachable(bootstrap) }
    const measure = createMeter(io, chain, folder.config, query, options)
    let service: KeyService | undefined
    const check = async (now: AppReleases): Promise<void> => {
      service = await measure({ delaySeconds: secondsUntilEffect(now, content) })
      if (service.refusal !== undefined) throw service.refusal
    }
    const outcome = await apply(
      io,
      named,
      releases,
      { ...plan, strict: folder.strict },
      options,
      check,
    )
    // The wait for finality can take a quarter of an hour.
    if (outcome.status === 'final' && outcome.view !== undefined)
      service = await measure({ finalBlock: finalBlockOf(outcome.view) })
    return { ...outcome, bootstrap, service }
  })
}

/** @returns A function that queries the operators, and prints each warning once. */
function createMeter(
  io: Io,
  { appController }: AppChain,
  config: EigenxConfig,
  release: Pick<ServiceQuery, 'publicEnv' | 'pod' | 'isCutOff'>,
  options: ChainOptions & ProbeOptions,
): (when: Pick<ServiceQuery, 'delaySeconds' | 'finalBlock'>) => Promise<KeyService> {
  let printed: readonly string[] = []
  return async (when) => {
    const query = { ...release, ...when, appController, nowSeconds: io.now().getTime() / 1000 }
    const service = await readKeyService(config, query, options)
    for (const warning of service.warnings)
      if (!printed.includes(warning)) io.err(printableLines(`warning: ${warning}`))
    printed = service.warnings
    return service
  }
}

function secondsUntilEffect(
  { timelock, current, pending, latest }: AppReleases,
  content: ReleaseContent,
): number {
  const lock = timelock?.pending
  if (lock !== undefined && lock.state !== 'expired' && isSame(pending, content))
    return Math.max(0, lock.readyAt - latest.timestamp)
  return current === undefined || isSame(current, content) ? 0 : (timelock?.delaySeconds ?? 0)
}

/** Publishes an earlier release again, with its secrets. */
export async function rollBack(
  io: Io,
  path: string,
  options: PublishOptions & { to?: string },
): Promise<Outcome> {
  const { config, initdata } = await readFolderConfig(io, path)
  // The folder's secrets only add detail to the plan: damaged ones must not block a rollback.
  const secrets = await readSecrets(io, path).catch(() => undefined)
  return withAppChain(config, options, async (chain) => {
    const releases = await readLiveApp(chain)
    requireReadable(releases)
    // Under a timelock, the copy that withdrew an upgrade stays pending if nobody confirms it.
    const isLeftOver =
      releases.timelock?.pending?.state === 'expired' && isSame(releases.pending, releases.current)
    const content = await chooseRollback(
      isLeftOver ? { ...releases, pending: undefined } : releases,
      (one) => readPreviousRelease(chain.reader, chain, one),
      options.to,
    )
    io.err(
      releases.pending === undefined && isSame(content, releases.current)
        ? `Already rolled back: release ${nameOf(content)} is current.`
        : `Back to release ${nameOf(content)}. Deploy its pod.yaml. Then revert your manifest and secrets, or the next upgrade undoes this rollback.`,
    )
    // Only a warning: a rollback must also be able to withdraw an upgrade during an outage.
    const measure = createMeter(io, chain, config, { publicEnv: content.publicEnv }, options)
    await measure({ delaySeconds: secondsUntilEffect(releases, content) })
    if (needsRestart(releases.current, content)) io.err(`warning: ${RESTART_WARNING}`)
    const plan = planRollback(releases, content, secrets?.index?.base)
    const strict = (await readReleaseJson(io, path).catch(() => undefined))?.strict === true
    return apply(
      io,
      chain,
      releases,
      { ...explainPod(plan, releases.current, [{ initdata }]), strict },
      options,
    )
  })
}

export async function setAppStatus(
  io: Io,
  path: string,
  wanted: 'STARTED' | 'STOPPED',
  options: SendOptions,
): Promise<Outcome> {
  const { config } = await readFolderConfig(io, path)
  return withAppChain(config, options, async (chain) => {
    const releases = await readLiveApp(chain)
    if (releases.status === 'NONE')
      throw new UsageError(`there is no app ${chain.app}: run "release publish"`)
    const unsigned = await send(io, chain, releases, options, async (now) => [
      statusStep(chain, now, wanted),
    ])
    const result =
      unsigned ?? (await waitFor(io, chain, statusReached(chain, wanted), options.timeout))
    return { app: chain.app, ...result }
  })
}

/** Offers the app to `to`, or accepts it as `to`. Naming the owner withdraws an offer. */
export async function transferApp(
  io: Io,
  path: string,
  to: Address,
  options: SendOptions,
): Promise<Outcome> {
  const { config } = await readFolderConfig(io, path)
  return withAppChain(config, options, async (chain) => {
    const releases = await readLiveApp(chain)
    if (releases.timelock === undefined)
      throw new UsageError(
        'the admins of this app are changed in EigenLayer’s PermissionController',
      )
    if (releases.status === 'NONE')
      throw new UsageError(`there is no app ${chain.app}: run "release publish"`)
    const { pendingOwner, transfer } = releases.timelock
    const isRecipient = pendingOwner === to && (await readSender(options)).sender === to
    if (isRecipient && transfer?.state === 'waiting') {
      io.err(describeTransfer(transfer))
      return { app: chain.app, status: 'transfer-timelocked' }
    }
    let isOwned = releases.creator === to
    const unsigned = await send(io, chain, releases, options, async (now, sender) => {
      isOwned ||= sender === to
      return transferSteps(chain, now, { sender, to })
    })
    return { app: chain.app, ...(unsigned ?? { status: isOwned ? 'transferred' : 'offered' }) }
  })
}

/** Cancels the pending upgrade, the pending transfer, or both. */
export async function cancelPending(
  io: Io,
  path: string,
  options: SendOptions & CancelChoice,
): Promise<Outcome> {
  const { config } = await readFolderConfig(io, path)
  return withAppChain(config, options, async (chain) => {
    const releases = await readLiveApp(chain)
    if (releases.timelock === undefined)
      throw new UsageError('this AppController cannot cancel anything: use "release rollback"')
    if (releases.status === 'NONE') throw new UsageError(`there is no app ${chain.app}`)
    const unsigned = await send(io, chain, releases, options, async (now) =>
      cancelSteps(chain, now, options),
    )
    return { app: chain.app, ...(unsigned ?? { status: 'cancelled' }) }
  })
}

async function readLiveApp(chain: AppChain): Promise<AppReleases> {
  const releases = await readAppReleases(chain.reader, chain, chain.app)
  if (releases.status === 'TERMINATED') throw new UsageError(`the app ${chain.app} is terminated`)
  return releases
}

/** @param check - Throws to stop the publication, or its confirmation after the wait. */
async function apply(
  io: Io,
  chain: AppChain,
  releases: AppReleases,
  plan: Plan & { strict: boolean },
  options: PublishOptions,
  check?: (releases: AppReleases) => Promise<void>,
): Promise<Outcome> {
  const { content, strict } = plan
  checkFits(content)
  checkPublicEnv(content.publicEnv)
  const changes =
    isDisclosed(content) && plan.changes.length > 0
      ? [
          ...plan.changes,
          ...(await forecastChanges(
            { isTerminal: io.isTerminal, strict },
            chain,
            releases,
            content,
          )),
        ]
      : plan.changes
  const { delay, timeout } = options
  const windowFor = (now: AppReleases): number | undefined =>
    options.keepPrevious ?? pendingWindow(now, content) ?? windowAfterRotation(now, content)
  const warnings = checkDelay(releases, content, { delay, keepPrevious: windowFor(releases) })
  if (options.keepPrevious === undefined && pendingWindow(releases, content) === 0)
    warnings.push('As with the pending release, the current one gets no window.')
  options.onPlan?.(changes)
  for (const warning of warnings) io.err(`warning: ${warning}`)
  const planned = { app: chain.app, changes, missingFlags: missingFlags(changes, options) }
  if (planned.missingFlags.length > 0) return { status: 'refused', ...planned }
  await check?.(releases)
  if (options.dryRun === true) return { status: 'planned', ...planned }
  const unsigned = await send(io, chain, releases, options, (now, sender) =>
    releaseSteps(chain, now, {
      sender,
      content,
      delay,
      keepPrevious: windowFor(now),
    }),
  )
  if (unsigned !== undefined) return { ...unsigned, ...planned }
  const sentAt = performance.now()
  const result = await waitFor(
    io,
    chain,
    releaseFinal(chain, content, timeout ?? 0),
    timeout,
    options.onWait,
  )
  const seen = result.view?.releases
  if (result.status !== 'timelocked' || seen?.timelock?.pending?.state !== 'ready')
    return { ...result, ...planned }
  await check?.(seen)
  const left = timeout && timeout - (performance.now() - sentAt) / 1000
  const confirmed =
    (await send(io, chain, seen, options, async (now) => confirmSteps(chain, now, content))) ??
    (await waitFor(io, chain, releaseFinal(chain, content), left, options.onWait))
  return { ...confirmed, ...planned }
}

/** @returns The transactions instead, if another wallet has to send them. */
async function send(
  io: Io,
  chain: AppChain,
  releases: AppReleases,
  options: SignerOptions,
  stepsFor: (releases: AppReleases, sender: Address) => Promise<ChainStep[]>,
): Promise<Unsigned | undefined> {
  const from = await readSender(options)
  const quota = releases.timelock
    ? ''
    : ' Creating an app may also need quota (maxActiveApps), which the AppController admin grants.'
  return sendSteps(io, chain.providers, from, {
    steps: await stepsFor(releases, from.sender),
    replan: async () => stepsFor(await readLiveApp(chain), from.sender),
    hint: (sender) => `Check that ${sender} has ETH for gas and permission for this app.${quota}`,
  })
}
