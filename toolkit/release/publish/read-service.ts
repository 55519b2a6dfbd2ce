/** Queries the operators for the facts of `decideKeyService`. @module */

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import type { OperatorEndpoint } from '../../../helper/quorum/types.ts'
import { fetchHealth } from '../../../kms/peer/health.ts'
import { fetchPolicy } from '../../../kms/peer/policy.ts'
import { probeApp, probePeer } from '../../../kms/peer/probe.ts'
import { isPeerPod } from '../../../policy/prepare/persistent-volume.ts'
import { parseManifestFile, readManifest } from '../../../policy/prepare/pod.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { isSecureUrl } from '../../../sdk/loopback.ts'
import type { ChainOptions } from '../../chain/app-chain.ts'
import { type Io, readTextInput, UsageError } from '../../io.ts'
import { readFeatures, withView } from '../../network/operator-features.ts'
import { findCommonEpoch, listObstacles, type OperatorFacts } from '../../network/operator-state.ts'
import { POD_FILE, type ReleaseFolder } from '../folder/folder.ts'
import type { ProbeOptions } from './bootstrap-probe.ts'
import type { ReleasedPod } from './guest-refusals.ts'
import {
  decideKeyService,
  type KeyService,
  notConfirmed,
  type ServiceFacts,
} from './key-service.ts'

/** Operators see a final block, and switch epochs, at slightly different moments. */
const CATCH_UP_MS = { ready: 8_000, unconfirmed: 20_000, refused: 20_000 }
const PAUSE_MS = 500

export type ServiceQuery = Omit<ServiceFacts, 'operators' | 'threshold'>

export async function readKeyService(
  config: EigenxConfig,
  query: ServiceQuery,
  options: ChainOptions & ProbeOptions,
): Promise<KeyService> {
  if (options.probe === false) return notConfirmed('The operators were not checked (--no-probe).')
  const view = await withView(config, options, async (found) => found).catch((error: unknown) => {
    if (isEigenxError(error)) return error
    throw error
  })
  if (isEigenxError(view))
    return notConfirmed('The operators were not checked.', [
      `The operators were not found: ${view.shortMessage}`,
    ])
  const shares = view.tables.at(-1)?.publicShares
  const holders = view.operators.filter(({ address }) => shares?.has(address) !== false)
  const startedAt = performance.now()
  for (let round = 1; ; round++) {
    const operators = await Promise.all(holders.map((one) => readOperator(config, one)))
    const service = decideKeyService({ ...query, operators, threshold: view.threshold })
    const isLate = performance.now() - startedAt > CATCH_UP_MS[service.verdict]
    if (isLate || !mayCatchUp(operators, query)) return service
    await sleep(round * PAUSE_MS)
  }
}

/** An operator that cannot read the chain stays behind. */
function mayCatchUp(operators: readonly OperatorFacts[], query: ServiceQuery): boolean {
  const common = findCommonEpoch(operators)
  return operators.some((one) => {
    const codes = [...listObstacles(one, common, query)].map(({ code }) => code)
    return codes.includes('catching-up') && !codes.includes('no-providers')
  })
}

async function readOperator(
  { appId, isTest }: EigenxConfig,
  endpoint: OperatorEndpoint,
): Promise<OperatorFacts> {
  const { address: operator, url } = endpoint
  if (!isTest && !isSecureUrl(url)) return { operator, probe: { kind: 'insecure' } }
  const peer = { address: operator, socket: url }
  const [probe, policy] = await Promise.all([
    probePeer(peer, { withRoutes: false }),
    fetchPolicy(peer),
  ])
  if (probe.kind !== 'report') return { operator, probe, policy }
  const [app, health, features] = await Promise.all([
    probeApp(peer, appId),
    fetchHealth(peer),
    readFeatures(endpoint, isTest),
  ])
  return { operator, probe, policy, app, health, features }
}

export async function readReleasedPod(
  io: Io,
  path: string,
  { config, workload }: Pick<ReleaseFolder, 'config' | 'workload'>,
): Promise<ReleasedPod> {
  try {
    const text = await readTextInput(io, join(path, 'pod.yaml'), POD_FILE)
    const file = parseManifestFile(text, (cause) => new UsageError(cause))
    const pods = file.workloads
      .filter(({ kind, name }) => workload === undefined || workload === `${kind}/${name}`)
      .map((one) => readManifest(file, one, () => {}).pod)
    return { ...config.attestation, isPeerPod: pods.some(isPeerPod) }
  } catch (error) {
    // The manifest only refines a warning, so an unreadable one is no error here.
    if (error instanceof UsageError || isEigenxError(error)) return config.attestation
    throw error
  }
}
