/**
 * Inspects an app for somebody who trusts only a network file and their own RPC providers. The master
 * public key, the registry and the guest measurements come from that file, and the key generation
 * from the chain. Nothing comes from the app.
 * @module
 */
import type { Anchors } from '../../kms/collateral/anchors.ts'
import type { Network } from '../../kms/network/file.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { listSecretAddresses } from '../assessment/guarded.ts'
import type { ReadImageConfig } from '../assessment/overrides.ts'
import { findHolders, keysOf } from '../assessment/release.ts'
import { activeOf } from '../chain/generations.ts'
import { withStoredReleases } from '../chain/stored-releases.ts'
import { UsageError } from '../io.ts'
import type { Visit } from '../live/response.ts'
import { visitApp } from '../live/visit.ts'
import { withNetworkChain } from '../network/open.ts'
import { readImage } from '../oci/image.ts'
import {
  controlRow,
  custodyIn,
  historyRow,
  operatorsRow,
  pendingRow,
  releaseRow,
  type SetFacts,
} from './chain-rows.ts'
import { listTrustedClouds } from './clouds.ts'
import { type Coverage, type CoverageOptions, checkCoverage } from './coverage.ts'
import { createEvidenceVerifier } from './evidence.ts'
import { type LiveResult, liveRows, unverifiedRows } from './live-rows.ts'
import { readApp, readSet } from './read-chain.ts'
import {
  type AppFacts,
  type Assessed,
  allHoldersOf,
  comingOf,
  hasVolume,
  runningOf,
  type Workload,
} from './releases.ts'
import {
  type AppState,
  conclude,
  type Findings,
  type Report,
  type Row,
  row,
  type Subject,
} from './report.ts'
import { changesSince, type Earlier } from './since.ts'
import { listReleases } from './timeline.ts'

const CHAIN_ROWS = ['Operators', 'Control', 'Release', 'Source', 'History', 'Pending'] as const

export type Inspection = Partial<CoverageOptions> & {
  network: Network
  rpcUrls?: readonly string[] | undefined
  /** At least one of `url` and `app`. */
  url?: URL | undefined
  app?: Address | undefined
  wallets?: readonly string[]
  minDelay?: number | undefined
  initdata?: readonly Workload[]
  earlier?: Earlier | undefined
  anchors: Anchors
  replacedRoots: readonly string[]
  now: () => Date
}

/** @throws UsageError */
export async function inspectApp(input: Inspection): Promise<Report> {
  const { network, url, earlier, wallets = [] } = input
  const { chainId } = network.config.chain
  const expected = input.app ?? (earlier && appAddress(earlier.app))
  if (earlier && (earlier.app !== expected || earlier.chainId !== chainId))
    throw new UsageError(
      `--since: that report is of app ${earlier.app} on chain ${earlier.chainId}`,
    )
  const visit = url && (await visitApp(url))
  const app = expected ?? (typeof visit === 'object' ? appAddress(visit.document.appId) : undefined)
  const head = {
    inspectedAt: input.now().toISOString(),
    url: url?.origin ?? null,
    app: app ?? null,
    // Saving a report does not make the server's claim the user's.
    isAppClaimed:
      input.app === undefined && (earlier ? earlier.isAppClaimed === true : app !== undefined),
    chainId,
    replacedRoots: input.replacedRoots,
    isStrict: input.strict === true,
  }
  const unread = (reason: string, control?: Row): Report => {
    const rows = CHAIN_ROWS.map((name) =>
      name === control?.name ? control : row(name, 'unknown', reason, { required: true }),
    )
    if (visit) rows.push(...unverifiedRows(typeof visit === 'string' ? visit : reason, wallets))
    const nothing = { block: null, state: null, threshold: null, changes: null }
    return conclude({ ...head, ...nothing, rows, releases: [], operators: [], sources: [] })
  }
  if (app === undefined) return unread('The app is not known: name it with --app.')
  const read = await readChain(input, app)
  if (typeof read === 'string') return unread(`The chain could not be read: ${read}`)
  const [operatorSet, facts] = read
  if (facts.status === 'NONE') {
    const reason = 'The network’s registry has no such app.'
    return unread(reason, row('Control', 'failed', reason))
  }

  const live = await checkLive(input, {
    visit,
    app,
    isAppClaimed: head.isAppClaimed,
    operatorSet,
    facts,
  })
  return conclude({
    ...head,
    block: facts.block,
    ...(await evaluateApp(input, operatorSet, facts, live)),
  })
}

const readImageConfig: ReadImageConfig = async (reference) =>
  (await readImage(reference, undefined, { layers: false }))?.config

/**
 * Builds a report's findings from the app's state on chain and its images' build provenance.
 * @param live - The results of checking the running app at its URL.
 */
export async function evaluateApp(
  input: Partial<CoverageOptions> & Pick<Inspection, 'minDelay' | 'earlier'>,
  operatorSet: SetFacts,
  appOnChain: AppFacts,
  live: LiveResult,
): Promise<Omit<Findings, keyof Subject>> {
  const generations = listGenerationsInUse(appOnChain, live)
  // The releases that had, have or will get a key of these generations.
  const holders = allHoldersOf(appOnChain, generations)

  // What the images' build provenance covers, and what the user must review besides.
  const options = { repositories: [], accepted: [], readImageConfig, ...input }
  const coverage = await checkCoverage(appOnChain, holders, options)

  // `reviewedApp` is `appOnChain` with updated verdicts: a release whose settings need a review
  // passes only if the user has accepted that review.
  const reviewedApp = coverage.app
  const state = stateOf(reviewedApp, operatorSet)
  const chainRows = listChainRows(coverage, operatorSet, holders, generations, options)

  return {
    rows: [...chainRows, ...live.rows],
    state,
    releases: listReleases(reviewedApp, (release) => custodyIn(operatorSet, release)),
    threshold: operatorSet.epoch?.threshold ?? null,
    operators: operatorSet.members,
    sources: coverage.sources,
    reviews: coverage.reviews,
    isStrict: input.strict === true,
    unreviewed: coverage.strictOnlySettings,
    unattested: coverage.unattested,
    trustedClouds: listTrustedClouds(holders, operatorSet.methods ?? []),
    secretAddresses: secretAddressesOf(reviewedApp),
    hasVolume: hasVolume(reviewedApp, holders),
    isOwnerRegistrar: isOwnerRegistrar(reviewedApp, operatorSet),
    liveRelease: live.release ?? null,
    changes: input.earlier ? changesSince(input.earlier.state, state) : null,
  }
}

/** The key generations of the current release, of all served releases, and of the visited pod. */
function listGenerationsInUse(facts: AppFacts, live: LiveResult): number[] {
  const active = facts.current?.release ? activeOf(facts.current.release) : 0
  return [...new Set([active, ...keysOf(facts.served), live.generation ?? active])]
}

function listChainRows(
  coverage: Coverage,
  operatorSet: SetFacts,
  holders: readonly Assessed[],
  generations: number[],
  options: CoverageOptions & Pick<Inspection, 'minDelay'>,
): Row[] {
  const { app } = coverage

  // With --repo, exit code 0 says that nothing but that source ran, so no review may be open.
  const isReviewDue =
    options.repositories.length > 0 && coverage.reviews.some((review) => !review.isAccepted)
  const requireIfDue = (check: Row): Row => ({ ...check, required: check.required || isReviewDue })

  // A row that depends on a review passes only by the user's acceptance, and is marked so.
  const hasCodeReview = ({ id }: Assessed): boolean => coverage.releaseIdsWithCodeReview.has(id)
  const hasReview = (release: Assessed): boolean =>
    hasCodeReview(release) || release.reviews.identity.length > 0
  // With --strict, the releases' own reviews do not apply.
  const hasSourceReview =
    coverage.unattested.length > 0 ||
    (!options.strict && holders.some(({ reviews }) => reviews.code.length > 0))
  const hasHistoryReview = findHolders(app.releases, generations).some(hasCodeReview)

  return [
    operatorsRow(operatorSet),
    controlRow(app, options.minDelay),
    markAccepted(requireIfDue(releaseRow(app)), runningOf(app).some(hasReview)),
    markAccepted(coverage.row, hasSourceReview),
    markAccepted(requireIfDue(historyRow(app, operatorSet, generations)), hasHistoryReview),
    markAccepted(requireIfDue(pendingRow(app, operatorSet)), comingOf(app).some(hasReview)),
  ]
}

function secretAddressesOf(app: AppFacts): string[] {
  const containers = [...runningOf(app), ...comingOf(app)].flatMap(({ workloads }) =>
    workloads.flatMap((workload) => workload.containers),
  )
  return [...new Set(containers.flatMap(listSecretAddresses))]
}

function isOwnerRegistrar({ owner, admins }: AppFacts, { registrar }: SetFacts): boolean {
  const accounts = [owner, ...(admins ?? [])]
  return accounts.some((account) => account.toLowerCase() === registrar?.toLowerCase())
}

const markAccepted = (check: Row, hasReview: boolean): Row =>
  hasReview && check.result === 'passed' ? { ...check, isAccepted: true } : check

/** @returns The reason instead, if the providers fail or disagree. */
function readChain({ network, rpcUrls, initdata = [], accepted, now }: Inspection, app: Address) {
  return withNetworkChain(network, rpcUrls, async (chain) => {
    const { contracts } = chain.config
    const { appController } = contracts
    const reader = withStoredReleases(chain.reader, appController, contracts)
    try {
      const operatorSet = await readSet(chain, now().getTime() / 1000)
      const masterPublicKey = operatorSet.pinnedKey ?? operatorSet.epoch?.masterPublicKey
      const { avs, operatorSetId } = contracts
      const expected = {
        app,
        chainId: chain.config.chain.chainId,
        avs,
        operatorSetId,
        masterPublicKey,
      }
      return [
        operatorSet,
        await readApp({ reader, appController, app }, initdata, { accepted, expected }),
      ] as const
    } catch (error) {
      if (!isEigenxError(error)) throw error
      return error.shortMessage
    }
  })
}

type Seen = {
  visit: Visit | string | undefined
  app: Address
  isAppClaimed: boolean
  operatorSet: SetFacts
  facts: AppFacts
}

async function checkLive(
  { network, anchors, now, wallets = [] }: Inspection,
  { visit, operatorSet, ...seen }: Seen,
): Promise<LiveResult> {
  if (visit === undefined) return { rows: [] }
  if (typeof visit === 'string') return { rows: unverifiedRows(visit, wallets) }
  const masterPublicKey = operatorSet.pinnedKey ?? operatorSet.epoch?.masterPublicKey
  if (masterPublicKey === undefined)
    return { rows: unverifiedRows('The master public key is not known.', wallets) }
  if (seen.facts.current === undefined)
    return { rows: unverifiedRows('The current release cannot be read.', wallets) }
  const verify = createEvidenceVerifier(network.config, anchors, now)
  return liveRows({ ...seen, visit, masterPublicKey, wallets, verify })
}

export function stateOf(facts: AppFacts, { members }: SetFacts): AppState {
  const { owner, admins, status, timelock, current, pending, kept } = facts
  // The earlier release, if any, that the pending one would make valid again.
  const revives = kept?.release === current ? undefined : kept?.release?.id.toString()
  const brief = ({ id, images, pins, workloads }: Assessed) => ({
    id: String(id),
    images,
    logRecipients:
      workloads.length === 0 || workloads.length < pins.length
        ? null
        : [...new Set(workloads.flatMap(({ logRecipients }) => logRecipients))],
  })
  return {
    owner,
    admins,
    pendingOwner: timelock?.pendingOwner ?? null,
    status,
    delaySeconds: timelock?.delaySeconds ?? null,
    current: current ? brief(current) : null,
    pending: pending
      ? { ...brief(pending), readyAt: timelock?.pending?.readyAt ?? null, revives }
      : null,
    newest: facts.releases.at(-1)?.id.toString() ?? null,
    members: members.map(({ address }) => address),
  }
}
