/**
 * The systemd units that run the helper.
 * @module
 */
import { POD_NETWORK } from '../../helper/volume/network/locate.ts'
import {
  AA_UNIT,
  AGENT_UNIT,
  BOOT_TARGET,
  CDH_UNIT,
  type Layout,
  PROVISION_UNIT,
} from './layout.ts'
import { MALLOC_SETTINGS, nodeFlags } from './node-settings.ts'

export const HELPER_PROGRAM = '/usr/local/lib/eigenx-tee/helper.mjs'
export const HELPER_UNIT = 'eigenx-helper.service'
export const HELPER_PORT_UNIT = 'eigenx-helper.socket'
export const VOLUME_UNIT = 'eigenx-volume.service'
export const VOLUME_PATH_UNIT = 'eigenx-volume.path'
/** Where the volume's unit looks for programs; on an extension disk also in `eigenx/bin`. */
export const PROGRAM_FOLDERS = [
  '/usr/local/sbin',
  '/usr/local/bin',
  '/usr/sbin',
  '/usr/bin',
  '/sbin',
  '/bin',
]
const VOLUME_SOCKET = '/run/eigenx/volume.sock'

/** The guest's Node.js. Its version is unknown if the file is a launcher or a script. */
export type GuestNode = { path: string; version?: string | undefined }

const NODE_SERVICE = `Type=exec
Environment=${MALLOC_SETTINGS.join(' ')}
Restart=always
RestartSec=1
LimitCORE=0
NoNewPrivileges=yes`

/**
 * By default, systemd would stop the helper if the kernel killed the doctor's child process.
 * The runtime folder outlives the helper, because containers mount a part of it. The helper's own
 * sockets do not: other units take their existence to mean that the helper listens.
 */
const SERVICE = `${NODE_SERVICE}
OOMPolicy=continue
RuntimeDirectory=eigenx
RuntimeDirectoryMode=0700
RuntimeDirectoryPreserve=yes
ExecStopPost=/bin/sh -c 'rm -f /run/eigenx/*.sock'
ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes`

/** Kata has one proxy parameter. The helper also uses it for `http:` URLs. */
const KATA_PROXY = `\
ExecStartPre=/bin/sh -c 'for word in $$(cat /proc/cmdline); do case $$word in \
agent.https_proxy=*) echo "https_proxy=$\${word#*=}"; echo "http_proxy=$\${word#*=}";; \
agent.no_proxy=*) echo "no_proxy=$\${word#*=}";; esac; done > /run/eigenx/proxy.env'
EnvironmentFile=-/run/eigenx/proxy.env`

const kataService = (command: string): string => `\
# kata-agent writes the initdata and configures the network, so the helper starts beside it.
[Unit]
Description=eigenx-tee helper

[Service]
ExecStart=${command} --wait-for-initdata --volume-socket ${VOLUME_SOCKET}
${KATA_PROXY}
${SERVICE}

[Install]
WantedBy=kata-containers.target
`

const podVmService = (command: string): string => `\
# The CDH fetches some secrets as it starts, so it waits until the helper listens.
[Unit]
Description=eigenx-tee helper
After=${PROVISION_UNIT} ${AA_UNIT}
Before=${CDH_UNIT} ${AGENT_UNIT}

[Service]
ExecStart=${command} --volume-socket ${VOLUME_SOCKET}
ExecStartPost=/bin/sh -c 'until [ -S /run/eigenx/eigenx.sock ]; do kill -0 "$$MAINPID" || exit; sleep 0.1; done'
TimeoutStartSec=30
# /tmp can be part of the read-only root file system.
Environment=TMPDIR=/run/eigenx
${SERVICE}

[Install]
WantedBy=multi-user.target
`

const PODVM_PORT = `\
# A peer pod's containers have a network namespace of their own. The helper's port must be in it.
[Unit]
Description=eigenx-tee helper port in the pod network
DefaultDependencies=no
BindsTo=netns@podns.service
After=netns@podns.service
Conflicts=shutdown.target
Before=shutdown.target

[Socket]
ListenStream=127.0.0.1:8010
NetworkNamespacePath=/run/netns/podns

[Install]
WantedBy=multi-user.target
`

const volumePath = (layout: Layout): string => `\
# The helper opens this socket only in a pod with a volume. Other pods run no second Node.js.
[Unit]
Description=eigenx-tee volume trigger

[Path]
PathExists=${VOLUME_SOCKET}

[Install]
WantedBy=${BOOT_TARGET[layout]}
`

const volumeService = (command: string, folders: readonly string[]): string => `\
# kata-agent must see the mount, so no setting here may create a mount namespace.
[Unit]
Description=eigenx-tee volume

[Service]
ExecStart=${command} volume --socket ${VOLUME_SOCKET}
Environment=PATH=${folders.join(':')}
# Kata's image has no journald.
StandardOutput=tty
${NODE_SERVICE}
`

const podVmVolumeService = (command: string): string => `\
# Only the pod's network namespace reaches the disk server. kata-agent must see the mount, so no
# setting here may create a mount namespace, as NetworkNamespacePath= would.
[Unit]
Description=eigenx-tee volume
# The containers wait for their disk while this unit is down.
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/bin/env nsenter --net=${POD_NETWORK} ${command} volume --socket ${VOLUME_SOCKET}
TimeoutStopSec=5
# The guest cannot free unwritten pages until this unit has reconnected.
OOMScoreAdjust=-1000
Slice=-.slice
MemoryMin=128M
${NODE_SERVICE}
`

/** After the rules of device-mapper, and before those that probe a disk. */
export const VOLUME_RULES_FILE = 'udev/rules.d/56-eigenx-volume.rules'
export const VOLUME_RULES = `\
# udev must not parse the host's disk, or read sectors of the volume that were never written.
SUBSYSTEM!="block", GOTO="eigenx_end"
KERNEL!="nbd*|dm-*", GOTO="eigenx_end"
KERNEL=="dm-*", ATTR{dm/name}!="eigenx-volume*", GOTO="eigenx_end"
ENV{UDEV_DISABLE_PERSISTENT_STORAGE_RULES_FLAG}="1", OPTIONS:="nowatch"
ENV{DM_UDEV_DISABLE_DISK_RULES_FLAG}="1", ENV{DM_UDEV_DISABLE_OTHER_RULES_FLAG}="1"
LABEL="eigenx_end"
`

export const helperCommand = ({ path, version }: GuestNode, program: string): string =>
  `${path} ${nodeFlags(version).join(' ')} ${program}`
const serve = (command: string): string => `${command} serve --port 8010`

/**
 * The units on an extension disk, by name.
 * @param folder - The guest's folder with Node.js and the helper.
 * @param libraries - Further folders for the dynamic loader.
 */
export function extensionUnits(
  folder: string,
  libraries: readonly string[],
  version: GuestNode['version'],
): Record<string, string> {
  const command = helperCommand({ path: `${folder}/node`, version }, `${folder}/helper.mjs`)
  const withLibraries = (unit: string): string =>
    libraries.length === 0
      ? unit
      : unit.replace('[Service]\n', `$&Environment=LD_LIBRARY_PATH=${libraries.join(':')}\n`)
  return {
    [HELPER_UNIT]: withLibraries(kataService(serve(command))),
    [VOLUME_UNIT]: withLibraries(volumeService(command, [`${folder}/bin`, ...PROGRAM_FOLDERS])),
    [VOLUME_PATH_UNIT]: volumePath('kata'),
  }
}

/** @returns Unit files by name. */
export function helperUnits(layout: Layout, node: GuestNode): Record<string, string> {
  const command = helperCommand(node, HELPER_PROGRAM)
  return layout === 'kata' ? { [HELPER_UNIT]: kataService(serve(command)) } : podVmUnits(command)
}

/** @param command - Node.js with its flags, and the helper's file. */
export function podVmUnits(command: string): Record<string, string> {
  return { [HELPER_UNIT]: podVmService(serve(command)), [HELPER_PORT_UNIT]: PODVM_PORT }
}

/** Only the path unit is to be enabled. @param command - Node.js with its flags, and the helper's file. */
export function volumeUnits(layout: Layout, command: string): { path: string; service: string } {
  const service =
    layout === 'kata' ? volumeService(command, PROGRAM_FOLDERS) : podVmVolumeService(command)
  return { path: volumePath(layout), service }
}
