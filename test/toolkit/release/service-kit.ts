/** Facts for `decideKeyService`. */
import type { PublishedPolicy } from '../../../kms/config/published-policy.ts'
import { MASTER_KEY, type PeerKey } from '../../../kms/telemetry/set-view.ts'
import { HARDENED_BOOT_FEATURE, PCR_PINS_FEATURE } from '../../../policy/types.ts'
import type { OperatorFacts } from '../../../toolkit/network/operator-state.ts'
import type { ReleasedPod } from '../../../toolkit/release/publish/guest-refusals.ts'
import { decideKeyService, type KeyService } from '../../../toolkit/release/publish/key-service.ts'

export const REGISTRY = `0x${'a'.repeat(40)}`
const KEY = {
  epoch: 2,
  outputHash: '0x02',
  threshold: 3,
  participants: 4,
  shareHeld: true,
  whyNot: undefined,
}

export const probeOf = (key: Partial<PeerKey> = {}): OperatorFacts['probe'] => ({
  kind: 'report',
  dateMs: undefined,
  report: { version: null, keys: new Map([[MASTER_KEY, { ...KEY, ...key }]]) },
})

export const readyOperator = (
  operator: string,
  policy: PublishedPolicy | undefined,
): OperatorFacts => ({
  operator,
  policy,
  probe: probeOf(),
  app: { kind: 'allowed' },
  health: { operator, finality: null, appController: REGISTRY },
  features: [HARDENED_BOOT_FEATURE, PCR_PINS_FEATURE],
})

/** The decision if every operator is ready. */
export function decideByPolicies(
  publicEnv: Record<string, string>,
  policies: ReadonlyMap<string, PublishedPolicy | undefined>,
  threshold: number,
  nowSeconds: number,
  pod?: ReleasedPod,
): KeyService {
  const operators = [...policies].map(([name, policy]) => readyOperator(name, policy))
  return decideKeyService({
    publicEnv,
    appController: REGISTRY,
    operators,
    threshold,
    nowSeconds,
    pod,
  })
}
