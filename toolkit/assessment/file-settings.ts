/** The settings in eigenx.toml, aa.toml and cdh.toml that `--strict` puts up for review. Pure. @module */
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { isTable } from '../../policy/initdata/toml-structure.ts'
import { tryParseSettings } from '../../policy/judge/guest-settings.ts'
import { guestFiles } from '../../policy/prepare/guest-config.ts'
import type { Initdata } from '../../policy/types.ts'
import type { Line } from './labels.ts'

const FILES = ['eigenx.toml', 'aa.toml', 'cdh.toml'] as const
/** Keys of eigenx.toml that need no review. Every other key does, also one of a later version. */
const EXEMPT_KEYS: readonly string[] = [
  // identity.ts verifies these.
  'app_id',
  'mnemonic',
  'chain.chain_id',
  'operators.avs_address',
  'operators.operator_set_id',
  'operators.master_public_key',
  // The helper does not trust bootstrap servers.
  'operators.bootstrap_urls',
  // The pins and the operators decide which methods get the key.
  'attestation.method',
  // The host can restore an earlier state of the disk with either value.
  'volume.create',
]
/** guarded.ts shows these with their containers. */
const GUARD_ENTRIES = 'container_guard.containers.'
/** A pod reads no contract unless it has RPC providers. */
const CONTRACT_KEYS: readonly string[] = [
  'operators.allocation_manager',
  'operators.key_registrar',
  'operators.epoch_log',
  'operators.app_controller',
]
const DEFAULTS: readonly string[] = [
  'version = 1',
  'test = false',
  'attestation.report_data = "auto"',
  'attestation.report_data = "v2"',
  'attestation.source = "agent"',
  'container_guard.logs_to = []',
  // Only turns deprecated requests off.
  'allow_socket_get = false',
]
/** What `release prepare` writes into aa.toml and cdh.toml by itself. */
const STANDARD: readonly string[] = [false, true].flatMap((isUsed) =>
  Object.values(guestFiles({ broker: isUsed, credentials: isUsed })).flatMap(listAssignments),
)

export function listFileSettings(data: Initdata['data'], config?: EigenxConfig): Line[] {
  const keys = [...EXEMPT_KEYS, ...(config?.chain?.rpcUrls.length ? [] : CONTRACT_KEYS)]
  const isExempt = (name: string, line: string): boolean =>
    name === 'eigenx.toml'
      ? DEFAULTS.includes(line) ||
        line.startsWith(GUARD_ENTRIES) ||
        keys.some((key) => line.startsWith(`${key} = `))
      : STANDARD.includes(line)
  return FILES.flatMap((name) =>
    listAssignments(data[name] ?? '')
      .filter((line) => !isExempt(name, line))
      .map((line): Line => [name, line]),
  )
}

/**
 * Spells out the default of `allow_socket_get`, for an app that has set this key before. Otherwise,
 * deleting the key would turn the deprecated requests on without a review.
 */
export function withSocketDefault(
  settings: readonly Line[],
  config?: EigenxConfig,
): readonly Line[] {
  if (config === undefined || config.allowSocketGet !== undefined) return settings
  const at = settings.findIndex(([label]) => FILES.some((name) => name === label))
  return settings.toSpliced(at === -1 ? settings.length : at, 0, [
    'eigenx.toml',
    'allow_socket_get = true',
  ])
}

/** Sorted lines such as `chain.quorum = 2`, so that comments, order and quoting do not count. */
function listAssignments(text: string): string[] {
  const flatten = (table: object, prefix: string): string[] =>
    Object.entries(table).flatMap(([key, value]) => {
      const path = prefix + (/^[\w-]+$/.test(key) ? key : JSON.stringify(key))
      return isTable(value) ? flatten(value, `${path}.`) : `${path} = ${JSON.stringify(value)}`
    })
  const table = tryParseSettings(text)
  return table === undefined ? [JSON.stringify(text)] : flatten(table, '').sort()
}
