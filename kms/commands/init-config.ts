/** The operator.toml that `kms init` writes. @module */

import { stringify as stringifyToml } from 'smol-toml'
import { parseSocket } from '../../sdk/chain/operators.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { isLoopbackUrl } from '../../sdk/loopback.ts'
import { splitRecipients } from '../../sdk/node/age-recipient.ts'
import { readTextFileBounded } from '../../sdk/node/files.ts'
import { DEVNET_CHAIN_ID } from '../../sdk/protocol/admission.ts'
import { EPOCH_LOG } from '../chain/log-contract.ts'
import { collateralNeeds } from '../collateral/needs.ts'
import { backupSection } from '../config/backup.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { usage } from '../errors.ts'
import {
  checkNetwork,
  isBootstrapUrl,
  mergeTables,
  NETWORK_FILE,
  parseTable,
  type SharedSections,
  sharedSections,
  type Table,
} from '../network/file.ts'
import { givenRpcUrls } from '../network/providers.ts'
import networks from './networks.json' with { type: 'json' }

export type Curve = 'ecdsa' | 'bn254'

export type InitOptions = {
  curve: Curve
  /** `mainnet`, `sepolia`, a network file, or the operator.toml of a member. */
  network: string
  /** The content of that file, if the caller has read it. */
  networkText?: string
  publicUrl?: string
  rpcUrl?: readonly string[]
  backupTo?: readonly string[]
  deploy?: 'local' | 'systemd' | 'kubernetes'
  json?: boolean
}

/** Marks a value that the user has to fill in. */
export const PLACEHOLDER = '…'
const PLACEHOLDER_URL = `https://${PLACEHOLDER}`
const PLACEHOLDER_PROVIDERS = [PLACEHOLDER_URL, PLACEHOLDER_URL, PLACEHOLDER_URL]
const PORT = 8000
const METRICS_PORT = 9464
const COLLATERAL_REFRESH_HOURS = 24

const SIGNING: Readonly<Record<Curve, string>> = {
  ecdsa: 'signing_key_file = "signing.key"',
  bn254: `signing_key_file = "signing.key"
signing_curve = "bn254"
transaction_key_file = "transaction.key"`,
}

const GUEST_IMAGE = `
# Every pod is refused until a guest image is listed: docs/how-to/reference-values.md.
# [[attestation.measurements]]
# value = "<96 hex digits>"
# enforces_initdata = true
# hardened_boot = true    # only if "eigenx-tee measure" prints it
`

const SEPOLIA_CONTROLLERS = `# Fill in avs. app_controller is the one of EigenCompute's customers. The operators of eigenx-kms-go
# (avs 0x47c9806e7dc4e6fe9a0a2399831f32d06dae5730, set 0, with an allowlist) read a development
# controller instead: 0x6a56214b79d24469f066adfd1f28bb929824dace.
`

/** @throws EigenxError CONFIG_INVALID */
export async function planConfig(address: string, options: InitOptions): Promise<string> {
  const { curve, deploy = 'local', backupTo } = options
  const state = deploy === 'local' ? '' : '/var/lib/eigenx-tee/'
  const shared = await readShared(options, state)
  const { publicUrl, port, metricsPort } = planListening(options, shared)
  const host = deploy === 'kubernetes' ? '0.0.0.0' : '127.0.0.1'
  const common = stringifyToml(shared).replace(
    '[contracts]\n',
    `$&${options.network === 'sepolia' ? SEPOLIA_CONTROLLERS : ''}`,
  )
  return `# One operator. Paths are relative to this file; every field is described in
# docs/reference/operator-toml.md.

[operator]
address = "${address.toLowerCase()}"
${SIGNING[curve]}

[listen]
host = "${host}"          # behind your TLS proxy
port = ${port}
public_url = ${JSON.stringify(publicUrl)}    # registered on chain
# Addresses of that proxy, which must append to X-Forwarded-For. All clients of an unlisted proxy
# share one rate limit.
trusted_proxies = ["127.0.0.1"]

[store]
path = "${state}operator.db"
key_file = "store.key"

# Back up every key share to an offline age key: docs/how-to/back-up-and-restore.md.
${describeBackup(`${state}backups`, backupTo)}

[metrics]                   # Prometheus metrics and the console: http://127.0.0.1:${metricsPort}
host = "${host}"
port = ${metricsPort}

# The rest is the same for all operators of the set, except rpc_urls: use providers of different
# companies, because a majority must agree on every response.
${common}${common.includes('enforces_initdata = true') ? '' : GUEST_IMAGE}`
}

/** Sources of `networks.json`: the READMEs of eigenlayer-contracts, eigenx-contracts and ecloud. */
async function readShared(options: InitOptions, state: string): Promise<SharedSections> {
  const { network: name, networkText, rpcUrl, curve } = options
  if (networkText === undefined && (name === 'mainnet' || name === 'sepolia')) {
    const { chain, contracts } = networks[name]
    return {
      chain: { ...chain, rpc_urls: rpcUrl ? givenRpcUrls(rpcUrl) : PLACEHOLDER_PROVIDERS },
      contracts: { ...contracts, operator_set_id: 0, epoch_log: EPOCH_LOG },
      attestation: { methods: ['eigenx-snp'] },
    }
  }
  const text =
    networkText ??
    (await readTextFileBounded(name, NETWORK_FILE).catch((error: unknown) => {
      if (isEigenxError(error, 'CONFIG_INVALID')) throw error
      throw usage(
        `Cannot read ${name}. --network takes mainnet, sepolia, a network file or the operator.toml of a member.`,
      )
    }))
  const table = parseTable(text, name)
  const file = 'network' in table ? checkNetwork(table, name) : undefined
  const { avs, keyRegistrar } = file?.config.contracts ?? {}
  if (curve === 'bn254' && file !== undefined && avs === keyRegistrar)
    throw usage('The operator registry of this network takes secp256k1 keys only.', '--curve')
  const completed = file ? withCollateral(table, file.config, `${state}collateral`) : table
  const { network: _, chain, delegation, ...shared } = sharedSections(completed, name)
  const given = (file ?? rpcUrl) ? givenRpcUrls(rpcUrl) : []
  const { quorum: _quorum, ...withoutQuorum } = chain
  return {
    chain:
      given.length > 0
        ? { ...withoutQuorum, rpc_urls: given }
        : { ...chain, rpc_urls: chain.rpc_urls ?? PLACEHOLDER_PROVIDERS },
    ...shared,
    epoch: {
      ...shared.epoch,
      // Only the founders of a network start a DKG.
      genesis: file?.config.epoch.genesis === true && file.masterPublicKey === undefined,
      ...(file?.masterPublicKey && { master_public_key: file.masterPublicKey }),
      members: [],
    },
    ...(delegation && {
      delegation: delegation.map((tenant) => ({
        rpc_urls: PLACEHOLDER_PROVIDERS,
        ...tenant,
        genesis: false,
      })),
    }),
  }
}

/** Adds a folder for the collateral that the network requires, and a daily refresh. The network's own settings win. */
function withCollateral(network: Table, config: KmsConfig, folder: string): Table {
  const defaults = collateralNeeds(config, () => false).map(
    ({ kind }): Table => ({
      attestation: kind === 'amd-crl' ? { crl_dir: folder } : { tdx: { collateral_dir: folder } },
      collateral: { refresh_hours: COLLATERAL_REFRESH_HOURS },
    }),
  )
  // The first entry keeps the order of the sections.
  return [network, ...defaults, network].reduce(mergeTables)
}

/**
 * A loopback URL has no proxy, so its port sets the listening ports. Several operators can then
 * share a machine.
 */
function planListening(
  { publicUrl: given }: InitOptions,
  { chain }: SharedSections,
): { publicUrl: string; port: number; metricsPort: number } {
  const usual = { port: PORT, metricsPort: METRICS_PORT }
  if (given === undefined)
    return {
      ...usual,
      publicUrl: chain.chain_id === DEVNET_CHAIN_ID ? `http://127.0.0.1:${PORT}` : PLACEHOLDER_URL,
    }
  const publicUrl = parseSocket(given)
  if (publicUrl === undefined || !isBootstrapUrl(publicUrl))
    throw usage(
      '--public-url takes an https URL (http on loopback) without credentials or query.',
      '--public-url',
    )
  const port = Number(new URL(publicUrl).port)
  if (!isLoopbackUrl(publicUrl) || !publicUrl.startsWith('http:') || port === 0)
    return { ...usual, publicUrl }
  const offset = METRICS_PORT - PORT
  return { publicUrl, port, metricsPort: port + offset > 65_535 ? port - offset : port + offset }
}

function describeBackup(path: string, given: readonly string[] | undefined): string {
  if (given === undefined)
    return `# [backup]\n# path = "${path}"\n# recipients = ["<public key from age-keygen>"]`
  return stringifyToml({ backup: { path, recipients: readBackupRecipients(given) } }).trimEnd()
}

/** @throws EigenxError CONFIG_INVALID */
export function readBackupRecipients(given: readonly string[]): string[] {
  const recipients = [...new Set(given.flatMap(splitRecipients))]
  const { error } = backupSection.safeParse({ path: 'backups', recipients })
  if (error) throw usage(`--backup-to: ${error.issues[0]?.message}`, '--backup-to')
  return recipients
}
