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
import { isEigenxError } from '../../../sdk/errors.ts'
import { forecastChanges } from '../../assessment/forecast.ts'
import {
  type AppChain,
  type ChainOptions,
  readSender,
  type Sender,
  type SignerOptions,
  withAppChain,
} from '../../chain/app-chain.ts'
import {
  type Approvals,
  applyStrictness,
  type Change,
  missingFlags,
  withoutFlag,
} from '../../chain/changes.ts'
import { isStrictSince, type OptIn, type Strictness } from '../../chain/confirmations.ts'
import { checkDelay, pendingWindow } from '../../chain/delay.ts'
import { windowAfterRotation } from '../../chain/generations.ts'
import { checkPublicEnv } from '../../chain/limits.ts'
import { isSame, RELEASE_INFO, workloadId } from '../../chain/release-info.ts'
import { sendSteps, type Unsigned } from '../../chain/send.ts'
import { describeTransfer, finalBlockOf, nameOf } from '../../chain/status.ts'
import { requireReadable } from '../../chain/stored-releases.ts'
import { type Io, UsageError } from '../../io.ts'
import { readSecrets } from '../../secrets/store.ts'
import { withDisclosureSetting } from '../folder/base.ts'
import { readFolderConfig, readPublishableFolder, readStrict } from '../folder/folder.ts'
import { checkSources, listSourcePaths, writeBase } from '../folder/sources.ts'
import type { Plan } from '../plan/plan.ts'
import { planRollback } from '../plan/plan-app.ts'
import { explainPod } from '../plan/plan-pod.ts'
import { isUnreachable, type ProbedUrl } from './bootstrap-probe.ts'
import { isDisclosed } from './disclosure.ts'
import { readCleanCommit } from './git.ts'
import type { KeyService } from './key-service.ts'
import { refuseOwnKey } from './own-key.ts'
import { type CancelChoice, cancelSteps, cancels, transferSteps } from './ownership.ts'
import { readKeyService, readReleasedPod, type ServiceQuery } from './read-service.ts'
import { type ReviewOptions, reviewFolder } from './review.ts'
import { chooseRollback } from './rollback.ts'
import { findSealedOwner } from './sealed-owner.ts'
import { describeRestart, needsRestart } from './secret-warnings.ts'
import { hasCommitOf, openBase, recordWithdrawal, withSettingsRecord } from './track-base.ts'
import { checkFits, confirmSteps, releaseSteps, statusStep } from './transactions.ts'
import { type OnWait, releaseFinal, statusReached, type WaitResult, waitFor } from './wait.ts'

export type SendOptions = ChainOptions &
  SignerOptions & {
    /** Seconds to wait after sending. */
    timeout?: number
    /** Already read. A key file may be a pipe, which can be read only once. */
    signer?: Sender | undefined
  }

export type PublishOptions = SendOptions &
  Approvals &
  ReviewOptions & {
    dryRun?: boolean
    /** Whether the command is `deploy`, which opts in to some confirmations. */
    isDeploy?: boolean
    /** `sim` signs with a public development key, which a pod may hold too. */
    isSimulated?: boolean
    /** For `deploy`: the git commit that held all sources before the command edited them. */
    commit?: string | undefined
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

export async function publishFolder(io: Io, path: string, given: PublishOptions): Promise<Outcome> {
  const folder = await readPublishableFolder(io, path)
  const options = await withSigner(given)
  const sources = await checkSources(io, path, folder)
  if (sources.warning !== undefined) warn(options, sources.warning)
  return withAppChain(folder.config, options, async (chain) => {
    const releases = await readLiveApp(chain)
    if (options.replaceSecrets !== true) requireReadable(releases)
    const owners = options.isSimulated ? [] : listOwners(releases, options)
    refuseOwnKey(folder.content, owners, folder)
    // `deploy` has checked the secrets, with the secrets key that only that command takes.
    const sealed = options.isDeploy
      ? undefined
      : await findSealedOwner(io, { release: path, trust: options.trust }, folder.config, owners)
    // A sealed key is not public, so a script that is older than this check gets only a warning.
    if (sealed !== undefined && isStrictSince(folder.strict, '0.7')) throw new UsageError(sealed)
    if (sealed !== undefined) warn(options, sealed)
    const base = await openBase(io, path, chain.app)
    const paths = sources.warning ? undefined : await listSourcePaths(io, path, folder.initdata)
    const clean = options.isDeploy ? options.commit : await readCleanCommit(io, paths ?? [path])
    const wanted = withDisclosureSetting(folder.settings, options.disclose || folder.disclose)
    const { plan, bootstrap, isBehind } = await reviewFolder(
      io,
      {
        path,
        folder: { ...folder, settings: wanted },
        base,
        isOutdated: sources.warning !== undefined,
      },
      { chain, releases },
      options,
    )
    const head = releases.pending ?? releases.current
    const settings = withDisclosureSetting(wanted, isDisclosed(plan.content))
    // A release that overrides the chain's changes does not follow from the commits before it.
    const commit = options.allowStale && !(await hasCommitOf(io, head, base)) ? undefined : clean
    const requested = [...(options.requested ?? [])]
    const record = settings && { settings, commit, base: base.release, requested }
    const content = record ? withSettingsRecord(plan.content, record, base) : plan.content
    // The release's record names each secret, also a removed one.
    refuseOwnKey(
      { publicEnv: { [RELEASE_INFO]: plan.content.publicEnv[RELEASE_INFO] ?? '' } },
      owners,
    )
    const release = workloadId(content)
    if (needsRestart(releases.current, content) && !sources.restartsPods)
      warn(options, describeRestart(folder.workload))
    const pod = await readReleasedPod(io, path, folder)
    const query = { publicEnv: content.publicEnv, pod, isCutOff: isUnreachable(bootstrap) }
    const measure = createMeter(io, chain, folder.config, query, options)
    let service: KeyService | undefined
    const check = async (now: AppReleases): Promise<void> => {
      service = await measure({ delaySeconds: secondsUntilEffect(now, content) })
      if (service.refusal !== undefined) throw service.refusal
    }
    const named = { ...chain, name: folder.label.name }
    const strictness = strictnessOf(io, folder, options)
    const beforeSending = async (): Promise<void> => {
      if (!settings || release === base.release) return
      // If the chain has this id already, its disclosure holds until the transaction arrives.
      const isProposalDisclosed = isDisclosed(head && workloadId(head) === release ? head : content)
      await writeBase(io, path, { ...base, proposed: release, isProposalDisclosed })
    }
    const outcome = await apply(io, named, releases, { ...plan, content, strictness }, options, {
      check,
      beforeSending,
    })
    // A disclosure that the folder has not seen must not become part of its base.
    const seen = isBehind ? wanted : settings
    const published = { app: base.app, recordKey: base.recordKey, release, settings: seen }
    if (settings && wasSent(outcome) && !(await writeBase(io, path, published)))
      warn(
        options,
        `${path} cannot be written, so it does not record that it has seen this release.`,
      )
    // The wait for finality can take a quarter of an hour.
    if (outcome.status === 'final' && outcome.view !== undefined)
      service = await measure({ finalBlock: finalBlockOf(outcome.view) })
    return { ...outcome, bootstrap, service }
  })
}

/** A dry run needs no key, and `send` reports a missing one. */
async function withSigner<T extends SendOptions>(options: T): Promise<T> {
  const signer = await readSender(options).catch((error) => {
    if (error instanceof UsageError || isEigenxError(error)) return undefined
    throw error
  })
  return { ...options, signer }
}

const listOwners = ({ creator, status }: AppReleases, { signer }: SendOptions): string[] =>
  [signer?.sender ?? [], status === 'NONE' ? [] : creator].flat()

const wasSent = ({ status }: Outcome): boolean =>
  !['refused', 'planned', 'unsigned'].includes(status)

const warn = ({ onNotice }: PublishOptions, text: string): void =>
  onNotice?.({ level: 'warning', text })

function strictnessOf(
  io: Io,
  { config, strict }: { config: EigenxConfig; strict: string | undefined },
  { isDeploy }: PublishOptions,
): Strictness {
  const optIns: OptIn[] = []
  if (isDeploy) optIns.push('deploy')
  if (io.isTerminal) optIns.push('terminal')
  if (config.containerGuard?.isMarked) optIns.push('guarded-start')
  return { strict, optIns }
}

/** @returns A function that queries the operators, and reports each warning once. */
function createMeter(
  io: Io,
  { appController }: AppChain,
  config: EigenxConfig,
  release: Pick<ServiceQuery, 'publicEnv' | 'pod' | 'isCutOff'>,
  options: PublishOptions,
): (when: Pick<ServiceQuery, 'delaySeconds' | 'finalBlock'>) => Promise<KeyService> {
  let printed: readonly string[] = []
  return async (when) => {
    const query = { ...release, ...when, appController, nowSeconds: io.now().getTime() / 1000 }
    const service = await readKeyService(config, query, options)
    for (const warning of service.warnings) if (!printed.includes(warning)) warn(options, warning)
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
  given: PublishOptions & { to?: string },
): Promise<Outcome> {
  const { config, initdata } = await readFolderConfig(io, path)
  const options = await withSigner(given)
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
    refuseOwnKey(content, listOwners(releases, options))
    io.err(
      releases.pending === undefined && isSame(content, releases.current)
        ? `Already rolled back: release ${nameOf(content)} is current.`
        : `Back to release ${nameOf(content)}. Deploy its pod.yaml. Then revert your manifest and secrets, so that the next upgrade does not undo this rollback.`,
    )
    // Only a warning: a rollback must also be able to withdraw an upgrade during an outage.
    const measure = createMeter(io, chain, config, { publicEnv: content.publicEnv }, options)
    await measure({ delaySeconds: secondsUntilEffect(releases, content) })
    if (needsRestart(releases.current, content)) warn(options, describeRestart())
    const plan = planRollback(releases, content, secrets?.index?.base)
    // The values of an earlier disclosed release are public already.
    const changes = explainPod(plan, releases.current, [{ initdata }]).changes.map((change) =>
      change.requires === '--allow-plain-credentials' ? withoutFlag(change) : change,
    )
    const strict = await readStrict(io, path, initdata).catch(() => undefined)
    const strictness = strictnessOf(io, { config, strict }, options)
    const beforeSending = (): Promise<void> => recordWithdrawal(io, path, releases, content)
    return apply(io, chain, releases, { ...plan, changes, strictness }, options, { beforeSending })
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
    if (cancels(options, 'upgrade') && releases.pending && releases.current)
      await recordWithdrawal(io, path, releases, releases.current)
    return { app: chain.app, ...(unsigned ?? { status: 'cancelled' }) }
  })
}

async function readLiveApp(chain: AppChain): Promise<AppReleases> {
  const releases = await readAppReleases(chain.reader, chain, chain.app)
  if (releases.status === 'TERMINATED') throw new UsageError(`the app ${chain.app} is terminated`)
  return releases
}

type Hooks = {
  /** Throws to stop the publication, or its confirmation after the wait. */
  check?: (releases: AppReleases) => Promise<void>
  beforeSending: () => Promise<void>
}

async function apply(
  io: Io,
  chain: AppChain,
  releases: AppReleases,
  plan: Plan & { strictness: Strictness },
  options: PublishOptions,
  { check, beforeSending }: Hooks,
): Promise<Outcome> {
  const { content, strictness } = plan
  checkFits(content)
  checkPublicEnv(content.publicEnv)
  const isForecast = isDisclosed(content) && plan.changes.length > 0
  const forecast = isForecast ? await forecastChanges(chain, releases, content) : []
  const { changes, warnings } = applyStrictness([...plan.changes, ...forecast], strictness, options)
  const { delay, timeout } = options
  const windowFor = (now: AppReleases): number | undefined =>
    options.keepPrevious ?? pendingWindow(now, content) ?? windowAfterRotation(now, content)
  warnings.push(...checkDelay(releases, content, { delay, keepPrevious: windowFor(releases) }))
  if (options.keepPrevious === undefined && pendingWindow(releases, content) === 0)
    warnings.push('As with the pending release, the current one gets no window.')
  options.onPlan?.(changes)
  for (const warning of warnings) warn(options, warning)
  const planned = { app: chain.app, changes, missingFlags: missingFlags(changes, options) }
  if (planned.missingFlags.length > 0) return { status: 'refused', ...planned }
  await check?.(releases)
  if (options.dryRun === true) return { status: 'planned', ...planned }
  await beforeSending()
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
