/**
 * What keeps a podVM's launcher out of it. The launcher chooses the UEFI variables, SMBIOS tables, disks
 * and user data, and has the serial console. No listed PCR covers any of those.
 * See docs/reference/podvm.md.
 * @module
 */

export const FORWARDER_UNIT = 'agent-protocol-forwarder.service'

const SHELLS = ['emergency.service', 'rescue.service']
/** systemd reads its options and credentials before any file of the image can forbid that. */
export const REQUIRED_PARAMETERS: readonly string[] = [
  'efi=noruntime',
  'systemd.import_credentials=no',
  'systemd.gpt_auto=no',
  'systemd.getty_auto=no',
  'sysctl.kernel.sysrq=0',
  'nohibernate',
  ...[...SHELLS, 'getty.target'].map((unit) => `systemd.mask=${unit}`),
  ...SHELLS.map((unit) => `rd.systemd.mask=${unit}`),
]

/** The Adaptor's parameters, and others that neither start a program nor name an input. */
const KNOWN_PARAMETERS = [
  /^roothash=[0-9a-f]{64}$/,
  /^console=(?:ttyS|tty|hvc)\d(?:,\w+)?$/,
  /^systemd\.(?:firstboot=(?:off|no)|volatile=state|verity_root_options=panic-on-corruption)$/,
  /^(?:selinux|enforcing|audit|net\.ifnames)=0$/,
  /^initcall_blacklist=vmgenid_\w+$/,
  /^(?:ro|quiet|no_timer_check|cryptomgr\.notests|panic=-?\d+|reboot=\w+)$/,
]

export const splitParameters = (cmdline: string): string[] => cmdline.match(/[^ \t\r\n]+/g) ?? []

export const isKnownParameter = (parameter: string): boolean =>
  REQUIRED_PARAMETERS.includes(parameter) || KNOWN_PARAMETERS.some((one) => one.test(parameter))

/** These read only the kernel command line and the image. Others search disks, SMBIOS or the console. */
export const ALLOWED_GENERATORS: readonly string[] = ['fstab', 'veritysetup', 'debug'].map(
  (name) => `systemd-${name}-generator`,
)

/** The types of unit that act. Targets and slices only group other units. */
export const UNIT_TYPES = ['service', 'socket', 'path', 'timer', 'mount', 'automount', 'swap']

/** The Adaptor's programs, each a service and perhaps a path unit. */
export const ADAPTOR_UNITS: readonly string[] = [
  'process-user-data',
  'attestation-agent',
  'confidential-data-hub',
  'api-server-rest',
  'kata-agent',
  'agent-protocol-forwarder',
]

/** What a peer pod needs, as shell patterns. */
export const ALLOWED_UNITS: readonly string[] = [
  ...ADAPTOR_UNITS.map((name) => `${name}.*`),
  'netns@*',
  'setup-nat-for-imds.service',
  'azure-ready.service',
  'afterburn-checkin.service',
  'initrd-*',
  'eigenx-*',
  'dbus.*',
  'dbus-broker.*',
  'modprobe@*',
  'kmod-static-nodes.service',
  ...[
    'tmp.mount',
    'run-lock.mount',
    'dev-mqueue.mount',
    'dev-hugepages.mount',
    'sys-kernel-config.mount',
  ],
  ...['journald', 'udev', 'networkd', 'resolved', 'tmpfiles-setup', 'fsck'].map(
    (name) => `systemd-${name}*`,
  ),
  ...['sysctl', 'modules-load', 'poweroff', 'reboot'].map((name) => `systemd-${name}.service`),
]

/** Distributions turn SysRq on again in `sysctl.d`, where the last file name wins. */
export const SYSCTL_FILE = 'sysctl.d/zz-eigenx.conf'
export const SYSCTL_TEXT = 'kernel.sysrq = 0\n'

const AGENT_SOCKET = '/run/kata-containers/agent.sock'

const FORWARDER_LIMITS = `\
# The forwarder handles the host's requests before the agent policy sees them. A request may configure
# the network, but cannot make the forwarder mount, create folders, or open a disk, the TPM or the CDH.
# This does not contain a compromised forwarder: it enters the pod's network, where the helper listens.
[Service]
CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW CAP_NET_BIND_SERVICE CAP_SYS_ADMIN
NoNewPrivileges=yes
PrivateDevices=yes
ProtectSystem=strict
SystemCallFilter=@system-service
SystemCallFilter=~@mount mkdir mkdirat
SystemCallErrorNumber=EPERM
Environment=XTABLES_LOCKFILE=/dev/shm/xtables.lock
`

export const FORWARDER_SANDBOX = `${FORWARDER_LIMITS}\
TemporaryFileSystem=/run:ro
BindReadOnlyPaths=/run/peerpod/apf.json /run/netns/podns ${AGENT_SOCKET} /run/systemd/notify
# Other units want the forwarder before those paths exist. Its path unit starts it later.
[Unit]
ConditionPathExists=${AGENT_SOCKET}
`

/** For a forwarder without a path unit, as in the Adaptor's v0.18. Images of eigenx-tee 0.5.0 have it too. */
export const EARLY_FORWARDER_SANDBOX = `${FORWARDER_LIMITS}\
InaccessiblePaths=/run/confidential-containers -/run/eigenx -/run/eigenx-guard -/run/dbus -/run/systemd/private
`

export const AGENT_WITHOUT_DISKS = `\
# A podVM's only initdata is the one in its user data, so kata-agent gets no block device. The nodes
# are removed because the agent exits if it cannot open one.
[Service]
DevicePolicy=closed
DeviceAllow=char-* rwm
ExecStartPre=/bin/sh -ec 'for node in /dev/*; do if [ -b "$$node" ]; then rm -f "$$node"; fi; done'
`
