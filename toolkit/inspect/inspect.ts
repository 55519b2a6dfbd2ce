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
import { UsageError } from '../io.ts'
import { activeOf } from '../release/generations.ts'
import { withNetworkChain } from '../release/network/open.ts'
import { withStoredReleases } from '../release/stored-releases.ts'
import {
  type AppFacts,
  controlRow,
  historyRow,
  operatorsRow,
  pendingRow,
  releaseRow,
  type SetFacts,
} from './chain-rows.ts'
import { createEvidenceVerifier } from './evidence.ts'
import { liveRows, unverifiedRows, type Visit } from './live-rows.ts'
import { readApp, readSet } from './read-chain.ts'
import type { Assessed, Workload } from './releases.ts'
import { type AppState, conclude, type ReleaseEntry, type Report, type Row, row } from './report.ts'
import { changesSince, type Earlier } from './since.ts'
import { type SourceOptions, sourceRow } from './source.ts'
import { visitApp } from './visit.ts'

const CHAIN_ROWS = ['Operators', 'Control', 'Release', 'Source', 'History', 'Pending'] as const

export type Inspection = Partial<SourceOptions> & {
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
    isAppClaimed: expected === undefined && app !== undefined,
    chainId,
    replacedRoots: input.replacedRoots,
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
  const [set, facts] = read
  if (facts.status === 'NONE') {
    const reason = 'The network’s registry has no such app.'
    return unread(reason, row('Control', 'failed', reason))
  }

  const running = [...new Set([facts.current ?? [], facts.served].flat())]
  const [live, source] = await Promise.all([
    checkLive(input, { visit, app, isAppClaimed: head.isAppClaimed, set, facts }),
    sourceRow(
      [...new Set(running.flatMap(({ images }) => images))],
      running.every(({ content }) => content.result === 'passed'),
      { ...input, repositories: input.repositories ?? [] },
    ),
  ])
  const active = facts.current?.release ? activeOf(facts.current.release) : 0
  const state = stateOf(facts, set)
  return conclude({
    ...head,
    block: facts.block,
    rows: [
      operatorsRow(set),
      controlRow(facts, input.minDelay),
      releaseRow(facts),
      source.row,
      historyRow(facts, set, [...new Set([active, live.generation ?? active])]),
      pendingRow(facts),
      ...live.rows,
    ],
    state,
    releases: facts.releases.map((release) => entryOf(release, facts)),
    threshold: set.epoch?.threshold ?? null,
    operators: set.members,
    sources: source.sources,
    changes: earlier ? changesSince(earlier.state, state) : null,
  })
}

/** @returns The reason instead, if the providers fail or disagree. */
function readChain({ network, rpcUrls, initdata = [] }: Inspection, app: Address) {
  return withNetworkChain(network, rpcUrls, async (chain) => {
    const { contracts } = chain.config
    const { appController } = contracts
    const reader = withStoredReleases(chain.reader, appController, contracts)
    try {
      return await Promise.all([readSet(chain), readApp({ reader, appController, app }, initdata)])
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
  set: SetFacts
  facts: AppFacts
}

async function checkLive(
  { network, anchors, now, wallets = [] }: Inspection,
  { visit, set, ...seen }: Seen,
): Promise<{ rows: Row[]; generation?: number }> {
  if (visit === undefined) return { rows: [] }
  if (typeof visit === 'string') return { rows: unverifiedRows(visit, wallets) }
  const masterPublicKey = set.pinnedKey ?? set.epoch?.masterPublicKey
  if (masterPublicKey === undefined)
    return { rows: unverifiedRows('The master public key is not known.', wallets) }
  if (seen.facts.current === undefined)
    return { rows: unverifiedRows('The current release cannot be read.', wallets) }
  const verify = createEvidenceVerifier(network.config, anchors, now)
  return liveRows({ ...seen, visit, masterPublicKey, wallets, verify })
}

export function stateOf(facts: AppFacts, { members }: SetFacts): AppState {
  const { owner, status, timelock, current, pending } = facts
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
    pendingOwner: timelock?.pendingOwner ?? null,
    status,
    delaySeconds: timelock?.delaySeconds ?? null,
    current: current ? brief(current) : null,
    pending: pending ? { ...brief(pending), readyAt: timelock?.pending?.readyAt ?? null } : null,
    newest: facts.releases.at(-1)?.id.toString() ?? null,
    members: members.map(({ address }) => address),
  }
}

function entryOf(release: Assessed, { current, pending }: AppFacts): ReleaseEntry {
  const { id, block, wasCurrent, images, generations = null, custody } = release
  const past = wasCurrent ? 'past' : 'never current'
  const state = release === current ? 'current' : release === pending ? 'pending' : past
  return { id: String(id), publishedAt: block.timestamp, state, images, generations, ...custody }
}
