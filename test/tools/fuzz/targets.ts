/**
 * Every parser of outside input, by name.
 * @module
 */

import type { Target } from './kit.ts'
import { AWS_TARGETS } from './targets-aws.ts'
import { CHAIN_TARGETS } from './targets-chain.ts'
import { COMPOSE_TARGETS } from './targets-compose.ts'
import { CRYPTO_TARGETS } from './targets-crypto.ts'
import { DEPLOY_TARGETS } from './targets-deploy.ts'
import { DISK_TARGETS } from './targets-disk.ts'
import { GCP_TARGETS } from './targets-gcp.ts'
import { HELPER_TARGETS } from './targets-helper.ts'
import { KEPT_TARGETS } from './targets-kept.ts'
import { LAUNCH_TARGETS } from './targets-launch.ts'
import { PODVM_TARGETS } from './targets-podvm.ts'
import { POLICY_TARGETS } from './targets-policy.ts'
import { PROTOCOL_TARGETS } from './targets-protocol.ts'
import { RELEASE_TARGETS } from './targets-release.ts'
import { SNP_TARGETS } from './targets-snp.ts'
import { TDX_TARGETS } from './targets-tdx.ts'
import { TOKEN_TARGETS } from './targets-token.ts'
import { UPGRADE_TARGETS } from './targets-upgrade.ts'
import { VTPM_TARGETS } from './targets-vtpm.ts'
import { WIRE_TARGETS } from './targets-wire.ts'

export const TARGETS: readonly Target[] = [
  ...SNP_TARGETS,
  ...LAUNCH_TARGETS,
  ...TDX_TARGETS,
  ...VTPM_TARGETS,
  ...AWS_TARGETS,
  ...GCP_TARGETS,
  ...PODVM_TARGETS,
  ...DISK_TARGETS,
  ...KEPT_TARGETS,
  ...TOKEN_TARGETS,
  ...PROTOCOL_TARGETS,
  ...CRYPTO_TARGETS,
  ...CHAIN_TARGETS,
  ...POLICY_TARGETS,
  ...WIRE_TARGETS,
  ...HELPER_TARGETS,
  ...RELEASE_TARGETS,
  ...DEPLOY_TARGETS,
  ...COMPOSE_TARGETS,
  ...UPGRADE_TARGETS,
]
