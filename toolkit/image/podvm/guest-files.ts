/** The files that `image podvm` adds to a guest. The root partition is unchanged, so all are below /run. @module */
import { NITRO_TPM_VARIABLE } from '../../../certs/agent/nitro-tpm.ts'
import { SOURCE_VARIABLE } from '../../../certs/agent/source.ts'
import { DENY_ALL } from '../agent-config.ts'
import { unitGuardFiles } from '../container-guard.ts'
import { parseElf } from '../elf.ts'
import {
  HELPER_UNIT,
  helperCommand,
  podVmUnits,
  VOLUME_PATH_UNIT,
  VOLUME_RULES,
  VOLUME_RULES_FILE,
  VOLUME_UNIT,
  volumeUnits,
} from '../helper-units.ts'
import { AA_UNIT, AGENT_UNIT, BOOT_TARGET, CDH_UNIT, PROVISION_UNIT } from '../layout.ts'
import { PCR_SCRIPT, PCR_SCRIPT_TEXT, PCR_UNIT, PCR_UNIT_TEXT } from '../nitro-tpm.ts'
import { versionIn } from '../node-runtime.ts'
import {
  composeDropIns,
  DROP_IN,
  expandsInitdata,
  needsInitdata,
  POWER_OFF,
  requirePcr8,
} from '../podvm-drop-ins.ts'
import type { CloudProfile } from './clouds.ts'
import { SYSCTL_FILE, SYSCTL_TEXT } from './launcher.ts'
import type { Programs } from './programs.ts'

const FOLDER = '/run/eigenx-podvm'
const LIBRARIES = `${FOLDER}/lib`
/** Unlike /run/systemd/system, this folder takes precedence over /etc/systemd/system. */
export const RUNTIME_UNITS = '/run/systemd/system.control'
/** The command line selects this target, so a guest without our files boots nothing. */
export const PODVM_TARGET = 'eigenx-podvm.target'
export const AGENT_PROGRAM = '/usr/local/bin/kata-agent'
export const POLICY_FILE = '/run/peerpod/policy.rego'
const SELF_TEST_UNIT = 'eigenx-self-test.service'

const AGENT_CONFIG = `\
server_addr = "unix:///run/kata-containers/agent.sock"
guest_components_procs = "none"
visible_cdi_devices = true
`

/** kata-agent reports a request without a rule as an internal error, and passes on what a rule prints. */
const NO_INITDATA_POLICY = `${DENY_ALL}
import future.keywords
CreateSandboxRequest := false if print("this guest got no initdata with a policy: deploy release/pod.yaml")
`

const REPORTS_FROM_KERNEL = `\
# The base's Attestation Agent has no attester, and serves only the CDH.
Environment=${SOURCE_VARIABLE}=configfs-tsm
[Unit]
Wants=modprobe@sev_guest.service sys-kernel-config.mount
After=modprobe@sev_guest.service sys-kernel-config.mount
`

const ROOTS = '/run/eigenx-roots'
const registryRoots = (helper: string): string => `\
# The base's own CA store can hold a compromised root. Without these roots the CDH does not start.
[Service]
ExecStartPre=/bin/sh -c 'unset SSL_CERT_FILE SSL_CERT_DIR; mkdir -p ${ROOTS} && LD_LIBRARY_PATH=${LIBRARIES} ${helper} roots > ${ROOTS}.pem'
Environment=SSL_CERT_FILE=${ROOTS}.pem SSL_CERT_DIR=${ROOTS}
`

const selfTest = (programs: readonly string[]): string => `\
# Names a missing library on the console. It runs before the guest has initdata or a secret.
[Unit]
Description=eigenx-tee check of the added programs
FailureAction=poweroff

[Service]
Type=oneshot
RemainAfterExit=yes
StandardOutput=null
StandardError=journal+console
ExecStart=/usr/bin/env LD_LIBRARY_PATH=${LIBRARIES} ${FOLDER}/node --version
${programs.map((name) => `ExecStart=/lib64/ld-linux-x86-64.so.2 --list ${FOLDER}/${name}\n`).join('')}`

const METADATA_NAT_UNIT = 'setup-nat-for-imds.service'
const NO_METADATA_NAT = `\
# With Cloud DNS, a pod's resolver is 169.254.169.254, which this unit would divert to the podVM's own
# metadata server. The unit is not masked, because it also starts the forwarder.
[Service]
ExecStart=
ExecStart=/bin/true
`

export type CloudNetwork = Pick<CloudProfile, 'hasDnsAtMetadata'>

/** @returns Contents by path in the guest. */
export function guestFiles(
  programs: Programs,
  network?: CloudNetwork,
): Record<string, Buffer | string> {
  const { node, attestationAgent, nitroTpmAttest } = programs
  const guestNode = { path: `${FOLDER}/node`, version: versionIn(node) }
  const helper = helperCommand(guestNode, `${FOLDER}/helper.mjs`)
  const attesters = {
    ...(attestationAgent && { 'attestation-agent': attestationAgent }),
    ...(nitroTpmAttest && { 'nitro-tpm-attest': nitroTpmAttest }),
  }
  const dynamic = Object.entries(attesters).filter(([, bytes]) => parseElf(bytes)?.interpreter)
  const volume = volumeUnits('podvm', helper)
  const units = {
    ...podVmUnits(helper),
    [VOLUME_PATH_UNIT]: volume.path,
    [SELF_TEST_UNIT]: selfTest(dynamic.map(([name]) => name)),
    ...(nitroTpmAttest && { [PCR_UNIT]: PCR_UNIT_TEXT.replace(PCR_SCRIPT, `${FOLDER}/pcr8.sh`) }),
  }
  const guard = unitGuardFiles(`${FOLDER}/guard`, { helper, libraries: [LIBRARIES] }, AGENT_PROGRAM)
  return {
    ...below(FOLDER, {
      node,
      'helper.mjs': programs.helper,
      'agent-config.toml': AGENT_CONFIG,
      ...attesters,
      ...(nitroTpmAttest && { 'pcr8.sh': PCR_SCRIPT_TEXT }),
      ...below('guard', guard),
    }),
    ...below(LIBRARIES, Object.fromEntries(programs.libraries)),
    ...below(RUNTIME_UNITS, { ...units, [VOLUME_UNIT]: volume.service }),
    ...below(RUNTIME_UNITS, dropIns(programs, helper), `.d/${DROP_IN}`),
    ...(network?.hasDnsAtMetadata && {
      [`${RUNTIME_UNITS}/${METADATA_NAT_UNIT}.d/${DROP_IN}`]: NO_METADATA_NAT,
    }),
    [`${RUNTIME_UNITS}/${PODVM_TARGET}`]: `[Unit]\nRequires=${BOOT_TARGET.podvm}\nWants=${Object.keys(units).join(' ')}\nAllowIsolate=yes\n`,
    [`/run/${VOLUME_RULES_FILE}`]: VOLUME_RULES,
    [`/run/${SYSCTL_FILE}`]: SYSCTL_TEXT,
    // The base copies its own default policy here only if the file is absent.
    [POLICY_FILE]: NO_INITDATA_POLICY,
  }
}

/** Each sets whole commands, so that a later base cannot extend PCR 8 a second time. */
function dropIns(
  { attestationAgent, nitroTpmAttest }: Programs,
  helper: string,
): Record<string, string> {
  const hasNitroTpm = nitroTpmAttest !== undefined
  return composeDropIns(hasNitroTpm, {
    [PROVISION_UNIT]: `[Unit]
Requires=${SELF_TEST_UNIT}
After=${SELF_TEST_UNIT}
${expandsInitdata(`/usr/bin/env LD_LIBRARY_PATH=${LIBRARIES} ${helper}`)}ExecStartPre=
${hasNitroTpm ? 'ExecStartPost=\n' : requirePcr8([])}`,
    [AA_UNIT]: `[Service]
ExecStart=
ExecStart=${attestationAgent ? FOLDER : '/usr/local/bin'}/attestation-agent -c /run/peerpod/aa.toml
`,
    [CDH_UNIT]: registryRoots(helper),
    [AGENT_UNIT]: `${POWER_OFF}[Service]
ExecStartPre=${FOLDER}/guard/install
ExecStart=
ExecStart=${AGENT_PROGRAM} --config ${FOLDER}/agent-config.toml
`,
    [VOLUME_UNIT]: `[Service]\nEnvironment=LD_LIBRARY_PATH=${LIBRARIES}\n`,
    [HELPER_UNIT]: `${needsInitdata(hasNitroTpm)}[Service]
Environment=LD_LIBRARY_PATH=${LIBRARIES} ${NITRO_TPM_VARIABLE}=${FOLDER}/nitro-tpm-attest
${attestationAgent ? '' : REPORTS_FROM_KERNEL}`,
  })
}

function below<T>(folder: string, files: Record<string, T>, suffix = ''): Record<string, T> {
  return Object.fromEntries(
    Object.entries(files).map(([name, content]) => [`${folder}/${name}${suffix}`, content]),
  )
}
