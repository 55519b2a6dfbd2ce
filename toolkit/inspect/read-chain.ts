/**
 * Reads what an inspection needs of the operator set and of the app.
 * Operators are those that the registry lists. Members are those with a share in the active epoch.
 * A release may name a previous release, which operators keep serving during the rollout.
 * @module
 */

import { describeDifferences } from '../../kms/config/policy-diff.ts'
import { publishPolicy } from '../../kms/config/published-policy.ts'
import { domainOf } from '../../kms/config/to-policy.ts'
import { findUnhardenedImages } from '../../kms/config/unhardened-images.ts'
import { fetchPolicy } from '../../kms/peer/policy.ts'
import { APP_SIGN_FEATURE } from '../../policy/types.ts'
import { bytesToHex, lowerHex } from '../../sdk/bytes.ts'
import { operatorRegistryAbi } from '../../sdk/chain/abi/registries.ts'
import {
  isOwnRegistry,
  type PublishedRelease,
  readAppHistory,
} from '../../sdk/chain/app-history.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import { readOperatorSet } from '../../sdk/chain/operators.ts'
import {
  MAX_WINDOW_SECONDS,
  PREVIOUS_RELEASE,
  parsePreviousPin,
} from '../../sdk/chain/previous-release.ts'
import { type ReleaseContext, readReleaseOf } from '../../sdk/chain/release.ts'
import type { OperatorSet, Release } from '../../sdk/chain/types.ts'
import { GENERATIONS_FEATURE } from '../../sdk/crypto/generation.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import type { Winner } from '../../sdk/protocol/log.ts'
import { establishedMembers } from '../../sdk/protocol/removals.ts'
import type { Trust } from '../assessment/release.ts'
import { type AppRef, type ReleaseView, readView } from '../chain/status.ts'
import type { NetworkChain } from '../network/open.ts'
import { readFeatures } from '../network/operator-features.ts'
import { readActiveEpoch } from '../network/status.ts'
import { readUpgraders } from './admins.ts'
import type { SetFacts } from './chain-rows.ts'
import { type AppFacts, assessReleases, type Workload } from './releases.ts'
import { createGuestCheck } from './unlisted-guests.ts'

const MAX_DIFFERENCES = 4

type Operator = OperatorSet['operators'][number]

/**
 * Reads the active epoch and its members (the operators with a key share), and compares each member's
 * published policy with the policy in the user's network file.
 * @throws EigenxError CHAIN_*, OPERATOR_SET_INVALID, CONTRACT_UNEXPECTED
 */
export async function readSet(chain: NetworkChain, nowSeconds: number): Promise<SetFacts> {
  const { reader, config, network } = chain
  const operatorSet = await readOperatorSet(reader, config.contracts)
  const [{ certified, failure }, features, policyOf, registrar] = await Promise.all([
    readActiveEpoch(chain, domainOf(config), operatorSet),
    Promise.all(operatorSet.operators.map(askForFeatures)),
    readPolicies(operatorSet),
    readRegistrar(chain, operatorSet),
  ])
  const epoch = certified?.output
  const members = describeMembers(operatorSet, certified, features)

  const networkPolicy = publishPolicy(config)
  const differences = members.map(({ address }) => {
    const policy = policyOf(address)
    return { address, lines: policy && describeDifferences(networkPolicy, policy, MAX_DIFFERENCES) }
  })

  // The guest check finds VM images that may get keys although the network file does not list them.
  // A member that serves /app/sign gives partial keys without attestation, whatever its policy says.
  const memberPolicies = members.map(({ address }) => policyOf(address))
  const servesAppSignByMember = members.map((member) => member.servesAppSign)
  const findUnlistedGuests =
    epoch &&
    createGuestCheck(
      networkPolicy,
      memberPolicies,
      epoch.threshold,
      nowSeconds,
      servesAppSignByMember,
    )

  return {
    members,
    differences,
    methods: [networkPolicy, ...memberPolicies].flatMap((policy) => policy?.methods ?? []),
    findUnlistedGuests,
    epoch: epoch && {
      number: epoch.epoch,
      threshold: epoch.threshold,
      masterPublicKey: bytesToHex(epoch.mpk),
    },
    failure,
    pinnedKey: network.masterPublicKey ?? config.epoch.masterPublicKey,
    registrar: registrar && lowerHex(registrar),
    servesUnhardened:
      !config.attestation.requireHardenedBoot &&
      findUnhardenedImages(config.attestation).length > 0,
  }
}

const askForFeatures = async ({ address, socket: url }: Operator) =>
  url === '' ? undefined : readFeatures({ address, url }, false)

const askForPolicy = (operator: Operator) =>
  operator.socket && isSecureUrl(operator.socket) ? fetchPolicy(operator) : undefined

/** Asks each registered operator for its policy, and returns a lookup by address. */
async function readPolicies(operatorSet: OperatorSet) {
  const policies = await Promise.all(operatorSet.operators.map(askForPolicy))
  return (address: string) => policies[indexIn(operatorSet, address)]
}

const indexIn = ({ operators }: OperatorSet, address: string): number =>
  operators.findIndex((operator) => operator.address === address)

/** The owner of the operator registry, if that registry is ours. */
function readRegistrar({ reader, config }: NetworkChain, { block }: OperatorSet) {
  const { avs, allocationManager } = config.contracts
  // Only our own registry is also the AllocationManager.
  if (avs !== allocationManager) return undefined

  const registry = { contract: 'operator registry', address: avs, abi: operatorRegistryAbi }
  const call = contractAt(reader, { ...registry, block })
  return call('owner', []).catch(refusalAsNothing('CONTRACT_UNEXPECTED'))
}

/**
 * The members of the active epoch or, without an epoch, the registered operators.
 * @param features - What each operator announces, in the order of the operator set.
 */
function describeMembers(
  operatorSet: OperatorSet,
  certified: Winner | undefined,
  features: readonly (readonly string[] | undefined)[],
) {
  const established = certified && establishedMembers(certified, operatorSet.block.timestamp)
  return (certified?.output.members ?? operatorSet.operators).map(({ address }) => {
    const index = indexIn(operatorSet, address)
    const announced = features[index] ?? []
    const servesAppSign = announced.includes(APP_SIGN_FEATURE)
    return {
      address,
      url: operatorSet.operators[index]?.socket ?? '',
      isNewcomer: established !== undefined && !established.includes(address),
      enforcesPins: announced.includes(GENERATIONS_FEATURE) && !servesAppSign,
      servesAppSign,
    }
  })
}

/**
 * Reads an app's state and all its releases from the chain, and assesses each release.
 * @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED
 */
export async function readApp(
  appRef: AppRef,
  givenInitdata: readonly Workload[],
  trust: Trust,
): Promise<AppFacts & { block: number }> {
  const { reader, appController, app } = appRef
  const view = await readView(appRef)
  const contractState = view.releases
  const { latest: latestBlock, current, pending } = contractState

  const context = {
    reader,
    contracts: { appController },
    app,
    block: latestBlock,
    latest: latestBlock,
  }
  // Only EigenCompute's AppController has admins. The status NONE means that there is no such app.
  const hasAdmins = !isOwnRegistry(appController) && contractState.status !== 'NONE'
  const [history, served, kept, admins] = await Promise.all([
    readAppHistory(context),
    readServedReleases(view),
    // A pending release may keep an earlier release valid until its rollout ends.
    pending && readKeptRelease(context, pending),
    hasAdmins ? readUpgraders(appRef, latestBlock) : undefined,
  ])

  // Releases that the contract state names exist, even if the event scan missed them.
  const namedByContract = [current, pending, ...served, kept?.release]
  const published = mergeReleases(history.releases, namedByContract, pending)
  const hasMissedEvents = published.length > history.releases.length

  const assessments = assessReleases(published, givenInitdata, trust)
  const assessmentOf = (release: Release | undefined) =>
    assessments.find((assessed) => isEntryOf(assessed, release))

  return {
    block: Number(latestBlock.number),
    owner: contractState.creator,
    admins,
    status: contractState.status,
    timelock: contractState.timelock,
    isOwnRegistry: isOwnRegistry(appController),
    releases: assessments,
    completeness: hasMissedEvents ? 'gaps' : history.completeness,
    current: assessmentOf(current),
    pending: assessmentOf(pending),
    kept: kept && {
      until: kept.until,
      release: assessmentOf(kept.release),
    },
    served: served.flatMap((release) => assessmentOf(release) ?? []),
    unavailable: contractState.unavailable?.shortMessage,
  }
}

/**
 * The releases whose pods get keys now: the current one in the final block and, during its rollout,
 * the previous one.
 */
async function readServedReleases({ served }: ReleaseView): Promise<Release[]> {
  if (!('release' in served)) return []

  // A previous release that cannot be read is left out.
  const previous = await served.previous?.().catch(refusalAsNothing())
  return previous === undefined ? [served.release] : [served.release, previous]
}

const isEntryOf = (
  entry: { id: bigint; block: { hash: string } },
  release: Release | undefined,
): boolean => entry.id === release?.rmsReleaseId && entry.block.hash === release.block.hash

/** The scanned releases, updated and completed by the named ones, oldest first. */
function mergeReleases(
  scanned: readonly PublishedRelease[],
  named: readonly (Release | undefined)[],
  pending: Release | undefined,
): PublishedRelease[] {
  const merged = [...scanned]
  for (const release of new Set(named)) {
    if (release === undefined) continue

    const wasCurrent = release !== pending
    const entry = { id: release.rmsReleaseId, block: release.block, release, wasCurrent }
    const index = merged.findIndex((known) => isEntryOf(known, release))
    if (index === -1) merged.push(entry)
    else merged[index] = { ...merged[index], ...entry }
  }
  return merged.toSorted((a, b) => Number(a.block.number - b.block.number))
}

/**
 * The release that operators would serve beside the pending one. It may be any that was ever current.
 * @returns `undefined` if there is none. If it cannot be read, only `until` is set.
 */
async function readKeptRelease(
  context: ReleaseContext,
  { publicEnv, block }: Release,
): Promise<{ release: Release | undefined; until: number } | undefined> {
  const pin = parsePreviousPin(publicEnv[PREVIOUS_RELEASE] ?? '')
  if (pin === undefined || pin.block >= block.number) return undefined
  const until = Math.min(pin.until, block.timestamp + MAX_WINDOW_SECONDS)
  if (until <= context.latest.timestamp) return undefined
  try {
    const release = await readReleaseOf(context, pin.block)
    return release && { release, until }
  } catch (error) {
    return { release: refusalAsNothing()(error), until }
  }
}
