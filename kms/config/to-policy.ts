/** Derives the settings of a decision from the operator's configuration. @module */

import { DEFAULT_SNP_POLICY } from '../../certs/amd/policy.ts'
import { DEFAULT_TDX_POLICY } from '../../certs/intel/policy.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { DAY_SECONDS } from '../../sdk/time.ts'
import type { KmsConfig, TenantConfig } from './operator-toml.ts'

/** The domain of the apps' key, or of a tenant's key. */
export function domainOf(
  { chain, contracts }: Pick<KmsConfig, 'chain' | 'contracts'>,
  tenant?: Pick<TenantConfig, 'chainId' | 'contract'>,
): Domain {
  return {
    chainId: chain.chainId,
    epochLog: contracts.epochLog,
    avs: contracts.avs,
    operatorSetId: contracts.operatorSetId,
    ...(tenant && { delegation: { chainId: tenant.chainId, contract: tenant.contract } }),
  }
}

export type DecisionSettings = ReturnType<typeof decisionSettings>

export function decisionSettings(config: KmsConfig) {
  const { attestation, policy, routes } = config
  const { azure, tdx } = attestation
  const methods: readonly string[] = attestation.methods
  const anyLaunch = {
    snp: { ...attestation, ...ANY_SNP_LAUNCH },
    tdx: { ...tdx, ...ANY_TDX_LAUNCH },
  }
  return {
    ...attestation,
    methods,
    allowedApps: policy.allowedApps && new Set(policy.allowedApps),
    allowDigestOnly: policy.allowDigestOnly,
    ecdsaLegacy: routes.ecdsaLegacy,
    domain: domainOf(config),
    snp: attestation,
    /** Applies to every method that verifies SEV-SNP reports. */
    crl: {
      required: attestation.requireCrl,
      graceSeconds: attestation.crlGraceDays * DAY_SECONDS,
    },
    /** Azure's confidential VMs: the hardware under the paravisor, and the vTPM. */
    azure: {
      snp: { ...anyLaunch.snp, minimumGuestSvn: azure.minimumGuestSvn },
      tdx: anyLaunch.tdx,
      vm: azure,
    },
    /**
     * Peer operators: the same hardware policy as for pods, but not the pods' launch measurements.
     */
    operators: anyLaunch,
  }
}

/**
 * The launch policy in `[attestation]` is for pods. An Azure VM launches a paravisor, which has its
 * own policy.
 */
const ANY_SNP_LAUNCH = pick(DEFAULT_SNP_POLICY, [
  'vmpls',
  'minimumGuestAbi',
  'measurements',
  'idKeyDigests',
  'authorKeyDigests',
  'familyIds',
  'imageIds',
])
const ANY_TDX_LAUNCH = pick(DEFAULT_TDX_POLICY, [
  'measurements',
  'rtmr0',
  'rtmr1',
  'rtmr2',
  'rtmr3',
  'mrOwners',
  'mrOwnerConfigs',
  'xfam',
  'allowPks',
  'allowKeyLocker',
])

function pick<T extends object, K extends keyof T>(from: T, names: readonly K[]): Pick<T, K> {
  return Object.fromEntries(names.map((name) => [name, from[name]])) as Pick<T, K>
}
