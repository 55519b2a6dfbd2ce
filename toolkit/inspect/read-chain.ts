/** Reads what an inspection needs of the operator set and of the app. @module */

import { describeDifferences } from '../../kms/config/policy-diff.ts'
import { publishPolicy } from '../../kms/config/published-policy.ts'
import { domainOf } from '../../kms/config/to-policy.ts'
import { findUnhardenedImages } from '../../kms/config/unhardened-images.ts'
import { fetchPolicy } from '../../kms/peer/policy.ts'
import { APP_SIGN_FEATURE } from '../../policy/types.ts'
import { bytesToHex, lowerHex } from '../../sdk/bytes.ts'
import { operatorRegistryAbi } from '../../sdk/chain/abi/registries.ts'
import { isOwnRegistry, readAppHistory } from '../../sdk/chain/app-history.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import { readOperatorSet } from '../../sdk/chain/operators.ts'
import {
  MAX_WINDOW_SECONDS,
  PREVIOUS_RELEASE,
  parsePreviousPin,
} from '../../sdk/chain/previous-release.ts'
import { type ReleaseContext, readReleaseOf } from '../../sdk/chain/release.ts'
import type { Release } from '../../sdk/chain/types.ts'
import { GENERATIONS_FEATURE } from '../../sdk/crypto/generation.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { establishedMembers } from '../../sdk/protocol/removals.ts'
import type { Trust } from '../assessment/release.ts'
import { type AppRef, readView } from '../chain/status.ts'
import type { NetworkChain } from '../network/open.ts'
import { readFeatures } from '../network/operator-features.ts'
import { readActive } from '../network/status.ts'
import { readUpgraders } from './admins.ts'
import type { SetFacts } from './chain-rows.ts'
import { type AppFacts, assessReleases, type Workload } from './releases.ts'
import { createGuestCheck } from './unlisted-guests.ts'

const MAX_DIFFERENCES = 4

/** @throws EigenxError CHAIN_*, OPERATOR_SET_INVALID, CONTRACT_UNEXPECTED */
export async function readSet(chain: NetworkChain, nowSeconds: number): Promise<SetFacts> {
  const { reader, config, network } = chain
  const operatorSet = await readOperatorSet(reader, config.contracts)
  const pinnedKey = network.masterPublicKey ?? config.epoch.masterPublicKey
  const { avs, allocationManager } = config.contracts
  const registry = { contract: 'operator registry', address: avs, abi: operatorRegistryAbi }
  const [{ output: winner, failure }, features, policies, registrar] = await Promise.all([
    readActive(chain, domainOf(config), operatorSet),
    Promise.all(
      operatorSet.operators.map(async ({ address, socket: url }) =>
        url === '' ? undefined : readFeatures({ address, url }, false),
      ),
    ),
    Promise.all(
      operatorSet.operators.map((one) =>
        one.socket && isSecureUrl(one.socket) ? fetchPolicy(one) : undefined,
      ),
    ),
    // Only our own registry is also the AllocationManager.
    avs === allocationManager
      ? contractAt(reader, { ...registry, block: operatorSet.block })('owner', []).catch(
          refusalAsNothing('CONTRACT_UNEXPECTED'),
        )
      : undefined,
  ])
  const established = winner && establishedMembers(winner, operatorSet.block.timestamp)
  const members = (winner?.output.members ?? operatorSet.operators).map(({ address }) => {
    const index = operatorSet.operators.findIndex((one) => one.address === address)
    const announced = features[index] ?? []
    const servesAppSign = announced.includes(APP_SIGN_FEATURE)
    return {
      address,
      url: operatorSet.operators[index]?.socket ?? '',
      isNewcomer: established?.includes(address) === false,
      enforcesPins: announced.includes(GENERATIONS_FEATURE) && !servesAppSign,
      servesAppSign,
    }
  })
  const shared = publishPolicy(config)
  const published = members.map(
    ({ address }) => policies[operatorSet.operators.findIndex((one) => one.address === address)],
  )
  const differences = members.map(({ address }, index) => {
    const policy = published[index]
    return { address, lines: policy && describeDifferences(shared, policy, MAX_DIFFERENCES) }
  })
  return {
    members,
    differences,
    methods: [shared, ...published].flatMap((policy) => policy?.methods ?? []),
    findUnlistedGuests:
      winner &&
      createGuestCheck(
        shared,
        published,
        winner.output.threshold,
        nowSeconds,
        members.map(({ servesAppSign }) => servesAppSign),
      ),
    epoch: winner && {
      number: winner.output.epoch,
      threshold: winner.output.threshold,
      masterPublicKey: bytesToHex(winner.output.mpk),
    },
    failure,
    pinnedKey,
    registrar: registrar && lowerHex(registrar),
    servesUnhardened:
      !config.attestation.requireHardenedBoot &&
      findUnhardenedImages(config.attestation).length > 0,
  }
}

/** @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED */
export async function readApp(
  place: AppRef,
  given: readonly Workload[],
  trust: Trust,
): Promise<AppFacts & { block: number }> {
  const { reader, appController, app } = place
  const { releases: state, served } = await readView(place)
  const { latest, current, pending } = state
  const context = { reader, contracts: { appController }, app, block: latest, latest }
  const hasAdmins = !isOwnRegistry(appController) && state.status !== 'NONE'
  const [history, previous, window, admins] = await Promise.all([
    readAppHistory(context),
    'release' in served ? served.previous?.().catch(refusalAsNothing()) : undefined,
    pending && readWindow(context, pending),
    hasAdmins ? readUpgraders(place, latest) : undefined,
  ])
  const isAt = (release: Release | undefined) => (one: { id: bigint; block: { hash: string } }) =>
    one.id === release?.rmsReleaseId && one.block.hash === release.block.hash
  const serving = 'release' in served ? [served.release, previous] : []
  // Releases that the contract state names exist, even if the event scan missed them.
  const named = [...new Set([current, pending, ...serving, window?.release])].filter(
    (one) => one !== undefined,
  )
  const published = [...history.releases]
  for (const release of named) {
    const at = published.findIndex(isAt(release))
    const wasCurrent = release !== pending
    const entry = { id: release.rmsReleaseId, block: release.block, release, wasCurrent }
    published[at === -1 ? published.length : at] = { ...published[at], ...entry }
  }
  const releases = assessReleases(
    published.toSorted((a, b) => Number(a.block.number - b.block.number)),
    given,
    trust,
  )
  return {
    block: Number(latest.number),
    owner: state.creator,
    admins,
    status: state.status,
    timelock: state.timelock,
    isOwnRegistry: isOwnRegistry(appController),
    releases,
    completeness: published.length > history.releases.length ? 'gaps' : history.completeness,
    current: releases.find(isAt(current)),
    pending: releases.find(isAt(pending)),
    kept: window && { until: window.until, release: releases.find(isAt(window.release)) },
    served: serving.flatMap((release) => releases.find(isAt(release)) ?? []),
    unavailable: state.unavailable?.shortMessage,
  }
}

/** The release that operators would serve beside `pending`. It may be any that was ever current. */
async function readWindow(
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
