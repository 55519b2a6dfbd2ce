/**
 * Drop-ins that make a podVM fail closed. The image's own unit files stay unchanged.
 * @module
 */
import { type Anchor, extendsPcr8, INITDATA_OPTION, WAIT_FOR_AA } from './anchors.ts'
import { AA_UNIT, AGENT_UNIT, CDH_UNIT, PROVISION_UNIT, REST_UNIT } from './layout.ts'
import { NEEDS_PCR_8 } from './nitro-tpm.ts'
import {
  AGENT_WITHOUT_DISKS,
  EARLY_FORWARDER_SANDBOX,
  FORWARDER_SANDBOX,
  FORWARDER_UNIT,
} from './podvm/launcher.ts'
import { mountsConfigDisk } from './podvm/own-build.ts'
import { invalidImage, type Rootfs } from './rootfs.ts'
import { readUnit, type Unit } from './systemd.ts'

export const DROP_IN = 'eigenx-helper.conf'
export type AnchorChoice = Exclude<Anchor, 'nitro_tpm'> | 'none'

export const RESOURCES_ONLY = `\
# With the attestation routes open, an SSRF bug in the app yields a report bound to an attacker's key.
[Service]
ExecStart=
ExecStart=/usr/local/bin/api-server-rest --features resource
`
const AFTER_CDH = `\
# Without the CDH this server exits, and soon reaches its start limit. Its path unit starts it later.
[Unit]
ConditionPathExists=/run/confidential-containers/cdh.sock
`
const AFTER_NETWORK = `\
# On Google Cloud, process-user-data tries the metadata server once, and otherwise gets no initdata.
[Unit]
Wants=network-online.target
After=network-online.target
`
export const POWER_OFF = '[Unit]\nFailureAction=poweroff\n'
const NEEDS_INITDATA = `[Unit]\nRequires=${PROVISION_UNIT}\nAfter=${PROVISION_UNIT}\n`
const EXTEND_PCR_8 = `/bin/sh -c 'tpm2_pcrextend 8:sha256=$$(head -c64 /run/peerpod/initdata.digest)'`
const DECODED_INITDATA = '/run/eigenx-initdata.toml'

const CREDENTIALS = 'CDH_DEFAULT_IMAGE_AUTHENTICATED_REGISTRY_CREDENTIALS'
const REGISTRY_CREDENTIALS = `\
# This variable selects the host's imagePullSecrets and overrides cdh.toml. If cdh.toml names
# credentials, the variable gets the one value that UnsetEnvironment removes.
[Service]
ExecStartPre=/bin/sh -c 'case "$$(cat /run/peerpod/cdh.toml)" in *authenticated_registry_credentials_uri*) echo ${CREDENTIALS}=unset;; esac > /run/eigenx-cdh.env'
EnvironmentFile=-/run/eigenx-cdh.env
UnsetEnvironment=${CREDENTIALS}=unset
`

/** systemd runs this after the unit's own command, and before any ExecStartPost, which may extend PCR 8. */
export const expandsInitdata = (helper: string): string => `[Service]\nExecStart=${helper} expand\n`

export const needsInitdata = (hasNitroTpm: boolean): string =>
  NEEDS_INITDATA + (hasNitroTpm ? NEEDS_PCR_8 : '')

/**
 * The drop-ins of every podVM, by the name of their unit.
 * @param more - What one kind of build appends. Each text begins with a section.
 * @param hasPathUnit - Whether a path unit starts the service, as in the Adaptor's published image.
 */
export function composeDropIns(
  hasNitroTpm: boolean,
  more: Readonly<Record<string, string>>,
  hasPathUnit: (service: string) => boolean = () => true,
): Record<string, string> {
  const needs = needsInitdata(hasNitroTpm)
  const dropIns: Record<string, string> = {
    [PROVISION_UNIT]: AFTER_NETWORK + POWER_OFF,
    [AA_UNIT]: needs,
    [CDH_UNIT]: needs + REGISTRY_CREDENTIALS,
    [AGENT_UNIT]: needs + AGENT_WITHOUT_DISKS,
    [FORWARDER_UNIT]: hasPathUnit(FORWARDER_UNIT) ? FORWARDER_SANDBOX : EARLY_FORWARDER_SANDBOX,
    [REST_UNIT]: RESOURCES_ONLY + (hasPathUnit(REST_UNIT) ? AFTER_CDH : ''),
  }
  for (const [unit, text] of Object.entries(more)) dropIns[unit] = (dropIns[unit] ?? '') + text
  return dropIns
}

/** The anchor that the image is set up for, by its builder or by an earlier `add-helper`. */
export function defaultAnchor(root: Rootfs): AnchorChoice {
  const provision = readUnit(root, PROVISION_UNIT)
  const [chosen] = provision.values('X-Eigenx.Anchor')
  if (chosen === 'none' || chosen === 'mr_config_id') return chosen
  if (INITDATA_OPTION.test(readUnit(root, AA_UNIT).values('Service.ExecStart').join(' ')))
    return 'host_data'
  return provision.values('Service.ExecStartPost').some(extendsPcr8) ? 'pcr8' : 'none'
}

/**
 * For `add-helper`.
 * @param helper - Node.js with its flags, and the helper's file.
 * @returns Drop-ins by the name of their unit.
 */
export function podVmDropIns(
  root: Rootfs,
  anchor: AnchorChoice,
  hasNitroTpm: boolean,
  helper: string,
): Record<string, string> {
  const original = (name: string): Unit => readUnit(root, name, DROP_IN)
  const compares = anchor === 'host_data' || anchor === 'mr_config_id'
  const gate = compares ? `[Service]\nExecStartPre=${WAIT_FOR_AA}\n` : ''
  const extend =
    anchor === 'pcr8' ? requirePcr8(original(PROVISION_UNIT).values('Service.ExecStartPost')) : ''
  const noDisk = anchor === 'pcr8' || hasNitroTpm ? dropConfigDisk(original(PROVISION_UNIT)) : ''
  // No other type of unit may have a second command.
  const isOneshot = original(PROVISION_UNIT).values('Service.Type').at(-1) === 'oneshot'
  const expand = isOneshot ? expandsInitdata(helper) : ''
  return composeDropIns(
    hasNitroTpm,
    {
      [PROVISION_UNIT]: `${expand}${extend}${noDisk}[X-Eigenx]\nAnchor=${anchor}\n`,
      [AA_UNIT]: compares ? POWER_OFF + compareInitdata(original(AA_UNIT)) : '',
      [CDH_UNIT]: gate,
      [AGENT_UNIT]: gate,
    },
    (service) => original(service.replace('.service', '.path')).exists,
  )
}

/** @param commands - The unit's own `ExecStartPost`. */
export function requirePcr8(commands: readonly string[]): string {
  const others = commands.filter((one) => !extendsPcr8(one))
  const lines = ['', EXTEND_PCR_8, ...others].map((command) => `ExecStartPost=${command}\n`)
  // Without a device, tpm2-tools would try TPM simulators over TCP.
  return `[Service]\nEnvironment=TPM2TOOLS_TCTI=device:/dev/tpmrm0\n${lines.join('')}`
}

/** A cloud serves user data from its metadata service. */
function dropConfigDisk(provision: Unit): string {
  const others = provision.values('Service.ExecStartPre').filter((one) => !mountsConfigDisk(one))
  return `[Service]\n${['', ...others].map((command) => `ExecStartPre=${command}\n`).join('')}`
}

function compareInitdata(aa: Unit): string {
  const [command = ''] = aa.values('Service.ExecStart')
  if (INITDATA_OPTION.test(command)) return ''
  if (!/^\S*attestation-agent(\s|$)/.test(command))
    throw invalidImage(
      `${AA_UNIT} does not run attestation-agent directly`,
      'Pass the decoded initdata with --initdata-toml in its ExecStart, then run this command again.',
    )
  return `[Service]
ExecStartPre=/bin/sh -c 'base64 -d /run/peerpod/initdata | gzip -d > ${DECODED_INITDATA}'
ExecStart=
ExecStart=${command} --initdata-toml ${DECODED_INITDATA}
`
}
