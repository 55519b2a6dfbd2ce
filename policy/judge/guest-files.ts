/**
 * The files that a guest takes from its initdata, beside `policy.rego`: `aa.toml` configures the
 * Attestation Agent, `cdh.toml` the Confidential Data Hub, which pulls the images and opens sealed
 * secrets.
 *
 * These components ignore unknown settings, so a future version could give a meaning to one that
 * was never reviewed. So settings are allowlisted, and any other is refused by name. Registry
 * mappings are not allowed: they can run another image than the policy names, or drop the digest.
 *
 * Sources: guest-components v0.14.0 to v0.21.0, `confidential-data-hub/hub/src/config`,
 * `image-rs/src/config.rs`, `attestation-agent/attestation-agent/src/config`. They read files with
 * the crate `config`, which takes a quoted key `"kbc.url"` for the path `kbc.url`: such keys are
 * not allowed either.
 * @module
 */

import type { TomlTable, TomlValue } from 'smol-toml'
import { createFindings, type FindingSink, finding, quote } from '../findings.ts'
import { isTable } from '../initdata/toml-structure.ts'
import type { Finding, Initdata } from '../types.ts'
import { tryParseSettings } from './guest-settings.ts'

type Setting = {
  /** Values that are safe without an initdata pin. */
  isAlwaysAllowed: (value: unknown) => boolean
  /** `developer`: other values are allowed if the release pins the initdata. Default: never. */
  else?: 'developer'
}

const isText = (value: unknown) => typeof value === 'string'
const isFlag = (value: unknown) => typeof value === 'boolean'
const oneOf = (...values: readonly unknown[]): Setting => ({
  isAlwaysAllowed: (value) => values.includes(value),
})
const byDeveloper = (isAlwaysAllowed: Setting['isAlwaysAllowed']): Setting => ({
  isAlwaysAllowed,
  else: 'developer',
})

/**
 * No broker, or this pod's helper. The agent policy keeps the host from changing the loopback
 * device or its routes.
 */
const broker = byDeveloper(
  (value) => isText(value) && /^(?:http:\/\/127\.0\.0\.1:[0-9]{1,5})?$/.test(String(value)),
)
/** A `kbs:///` resource comes from the broker, so it is as trustworthy as `kbc.url`. */
const fromBroker = byDeveloper(
  (value) => isText(value) && /^kbs:\/\/\/[A-Za-z0-9._/-]+$/.test(String(value)),
)
/** `debug` prints the configuration to the console, which the host reads. */
const logLevel = byDeveloper((value) => ['error', 'warn', 'info'].some((level) => level === value))

const AA_SETTINGS: Readonly<Record<string, Setting>> = {
  'token_configs.kbs.url': broker,
  'token_configs.kbs.cert': byDeveloper(isText),
  'token_configs.kbs.tee_key_algorithm': byDeveloper(isText),
  'token_configs.coco_as.url': broker,
  'eventlog_config.enable_eventlog': byDeveloper(isFlag),
  'eventlog_config.eventlog_algorithm': oneOf('sha256', 'sha384'),
  // PCR 8 belongs to the initdata, and further ones to the boot.
  'eventlog_config.init_pcr': oneOf(17),
  'log.level': logLevel,
}

const CDH_SETTINGS: Readonly<Record<string, Setting>> = {
  // The CDH deletes the file at this path, as root.
  socket: oneOf('unix:///run/confidential-containers/cdh.sock'),
  'aa.aa_socket': oneOf(
    'unix:///run/confidential-containers/attestation-agent/attestation-agent.sock',
  ),
  'kbc.name': byDeveloper((value) => value === 'offline_fs_kbc' || value === 'cc_kbc'),
  'kbc.url': broker,
  'kbc.kbs_cert': byDeveloper(isText),
  credentials: byDeveloper((value) => Array.isArray(value) && value.every(isBrokerFile)),
  skip_sealed_secret_verification: byDeveloper((value) => value === false),
  'log.level': logLevel,
  // The CDH trusts this folder's records of images that were pulled earlier.
  'image.work_dir': oneOf('/run/kata-containers/image/'),
  'image.authenticated_registry_credentials_uri': fromBroker,
  'image.image_security_policy': byDeveloper(isText),
  'image.image_security_policy_uri': fromBroker,
  'image.sigstore_config': byDeveloper(isText),
  'image.sigstore_config_uri': fromBroker,
  'image.extra_root_certificates': byDeveloper(
    (value) => Array.isArray(value) && value.length === 0,
  ),
  'image.image_pull_proxy.https_proxy': byDeveloper(isText),
  'image.image_pull_proxy.http_proxy': byDeveloper(isText),
  'image.image_pull_proxy.no_proxy': byDeveloper(isText),
  'image.image_pull_proxy.skip_proxy_ips': byDeveloper(isText),
  'image.max_concurrent_layer_downloads_per_image': {
    isAlwaysAllowed: (value) => typeof value === 'number' && value >= 1 && value <= 16,
  },
}

/** A resource that the CDH writes into its own folder; the CDH validates the path. */
function isBrokerFile(item: unknown): boolean {
  const { resource_uri, ...rest }: Readonly<Record<string, unknown>> = Object(item)
  return (
    fromBroker.isAlwaysAllowed(resource_uri) && Object.keys(rest).every((key) => key === 'path')
  )
}

/** Any other spelling is ignored by one component and treated as an alias by another. */
const FILES = ['aa.toml', 'cdh.toml', 'policy.rego', 'eigenx.toml']
const SETTINGS = [
  ['aa.toml', AA_SETTINGS],
  ['cdh.toml', CDH_SETTINGS],
] as const

/**
 * Checks the file names in `[data]`, and the settings of `aa.toml` and `cdh.toml`. `policy.rego` is
 * analysed separately, and the helper validates `eigenx.toml`.
 */
export function checkGuestFiles(data: Initdata['data']): readonly Finding[] {
  const findings = createFindings()
  for (const name of Object.keys(data))
    if (!FILES.includes(name))
      findings.push(
        finding('INITDATA_FILE_UNKNOWN', `initdata#data[${quote(name)}]`, FILES.join(', ')),
      )
  for (const [name, settings] of SETTINGS) {
    const text = data[name]
    if (text === undefined) findings.push(finding('INITDATA_FILE_MISSING', 'initdata#data', name))
    else checkSettings(name, text, settings, findings)
  }
  return findings.list()
}

function checkSettings(
  name: string,
  text: string,
  settings: Readonly<Record<string, Setting>>,
  findings: FindingSink,
): void {
  const table = tryParseSettings(text)
  if (table === undefined) {
    findings.push(finding('INITDATA_FILE_MALFORMED', name))
    return
  }
  const leaves = leavesOf(table)
  if (name === 'cdh.toml' && !leaves.some(([path]) => path === 'kbc.name'))
    findings.push(finding('INITDATA_FILE_MALFORMED:no-kbc', name))
  for (const [path, value] of leaves) {
    const setting = Object.hasOwn(settings, path) ? settings[path] : undefined
    const isSection =
      isTable(value) && Object.keys(settings).some((at) => at.startsWith(`${path}.`))
    if (isSection || setting?.isAlwaysAllowed(value) === true) continue
    const at = `${name}#${path}`
    findings.push(
      setting?.else === 'developer'
        ? finding('GUEST_SETTING_NOT_PINNED', at)
        : finding('GUEST_SETTING_REFUSED', at),
    )
  }
}

/**
 * Values and empty tables by their path. A key that is not a plain word stays quoted, so no path on
 * a list is equal to it.
 */
function leavesOf(table: TomlTable, prefix = ''): readonly [string, TomlValue][] {
  return Object.entries(table).flatMap(([key, value]): readonly [string, TomlValue][] => {
    // Each finding repeats its table's path. No listed path is nearly this long.
    const path = (prefix + (/^[a-z0-9_]+$/.test(key) ? key : quote(key))).slice(0, 256)
    return isTable(value) && Object.keys(value).length > 0
      ? leavesOf(value, `${path}.`)
      : [[path, value]]
  })
}
