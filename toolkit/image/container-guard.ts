/**
 * The container guard of a Kata guest.
 *
 * kata-agent starts each process of a container by running its own path again, as `kata-agent init`,
 * with the process's pipes as standard streams and, for a new container, in its bundle. The guard is
 * a script that is mounted over that path. So it runs for every container, whatever the host sends
 * and whenever the pod was released, and if it fails there is no container. An OCI hook could do
 * neither: it needs a CDI device in the release, and the agent ignores its exit code.
 * Source: kata-agent 4.1, `rustjail/src/container.rs` (`start`) and `src/rpc.rs` (`setup_bundle`).
 * @module
 */
import {
  GUARD_FOLDER,
  NETWORK_FILE,
  PLAIN_OUTPUT_FILE,
  RELAY_FILE,
} from '../../helper/containers/paths.ts'
import { LOG_SOCKET } from '../../helper/logs/paths.ts'
import { AGENT_UNIT, findAgent } from './layout.ts'
import { MALLOC_SETTINGS } from './node-settings.ts'
import type { Rootfs } from './rootfs.ts'
import { UNIT_FOLDER } from './systemd.ts'

export const LOG_UNIT = 'eigenx-logs.service'
const LOG_SOCKET_UNIT = 'eigenx-logs.socket'
const AGENT_PATH = '/usr/bin/kata-agent'
const GENUINE_AGENT = `${GUARD_FOLDER}/kata-agent`
const ROOTFS_FOLDER = '/usr/local/lib/eigenx-tee/guard'

export type GuardSetting = {
  /** Node.js with its flags, and the helper's file. */
  helper: string
  /** Further folders for the dynamic loader. */
  libraries: readonly string[]
}

const variables = ({ libraries }: GuardSetting): string[] => [
  ...MALLOC_SETTINGS,
  ...(libraries.length === 0 ? [] : [`LD_LIBRARY_PATH=${libraries.join(':')}`]),
]

/**
 * @param agent - The genuine kata-agent.
 * @param options - Of `helper guard`, for other paths than the guest's.
 * @param relayOptions - The same for `helper relay`.
 */
export const guardScript = (
  setting: GuardSetting,
  agent: string,
  folder = GUARD_FOLDER,
  options = '',
  relayOptions = '',
): string => `\
#!/bin/sh
set -eu
[ "\${1-}" = init ] || exec ${agent} "$@"
if [ -e ${folder}/${RELAY_FILE} ]; then
  output=relay
elif [ "\${INIT-}" = false ]; then
  # A probe or a lifecycle hook.
  output=/dev/null
  if [ -e ${folder}/${PLAIN_OUTPUT_FILE} ]; then output=plain; fi
else
  output=$(PATH=/usr/bin:/bin ${variables(setting).join(' ')} \\
    ${setting.helper} guard --pid $$ --reason-fd "$CWFD_FD" ${options} </dev/null 2>/dev/null)
fi
if [ "$output" = relay ]; then
  # Node.js raises its limit of open files, which the container must not inherit.
  init="ulimit -Sn $(ulimit -Sn); unset LD_LIBRARY_PATH; exec ${agent} init"
  export PATH=/usr/bin:/bin ${variables(setting).join(' ')}
  exec ${setting.helper} relay ${relayOptions} -- /bin/sh -c "$init"
fi
if [ "$output" = plain ]; then exec ${agent} "$@"; fi
# A FIFO is opened for reading too, so that the container outlives the log unit without SIGPIPE.
[ -p "$output" ] || [ -c "$output" ]
exec ${agent} "$@" 1<>"$output" 2>&1
`

const LOG_SOCKET_TEXT = `\
# Only a pod with --logs-to connects here. Other pods run no log unit.
[Unit]
Description=eigenx-tee log socket
DefaultDependencies=no

[Socket]
ListenStream=${GUARD_FOLDER}/${LOG_SOCKET}
SocketMode=0600
DirectoryMode=0700
`

const logService = (setting: GuardSetting): string => `\
# A container whose FIFO is full waits for this unit, so it is restarted without a limit.
[Unit]
Description=eigenx-tee log encryption
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart=${setting.helper} logs
Environment=${variables(setting).join(' ')}
Restart=always
OOMScoreAdjust=-900
LimitCORE=0
NoNewPrivileges=yes
`

/**
 * The files of the guard's folder in the image, by name. Those that begin with `#!` are executable.
 * @param cover - What is mounted over the agent's path.
 */
function guardFiles(
  folder: string,
  setting: GuardSetting,
  agent: string,
  cover: 'kata-agent' | 'launch',
): Record<string, string> {
  return {
    'kata-agent': guardScript(setting, GENUINE_AGENT),
    install: `\
#!/bin/sh
set -eu
# No -p: this must fail if systemd starts kata-agent again, which would reset the policy's state.
mkdir -m 700 ${GUARD_FOLDER}
: > ${GENUINE_AGENT}
# Private, or the next mount would cover this one too.
mount -n --bind --make-private ${agent} ${GENUINE_AGENT}
mount -n --bind ${folder}/${cover} ${agent}
# A peer pod has a network namespace of its own. The mount keeps it from being replaced.
network=/run/netns/podns
[ -e $network ] || network=/proc/$$/ns/net
: > ${GUARD_FOLDER}/${NETWORK_FILE}
mount -n --bind $network ${GUARD_FOLDER}/${NETWORK_FILE}
mkdir -p /run/systemd/system
for unit in ${LOG_UNIT} ${LOG_SOCKET_UNIT}; do
  cat ${folder}/$unit > /run/systemd/system/$unit
done
systemctl start ${LOG_SOCKET_UNIT}
`,
    [LOG_UNIT]: logService(setting),
    [LOG_SOCKET_UNIT]: LOG_SOCKET_TEXT,
  }
}

/** On an extension disk, kata-agent already runs. It must wait until `install` has ended. */
export const extensionGuardFiles = (
  folder: string,
  setting: GuardSetting,
): Record<string, string> => guardFiles(folder, setting, AGENT_PATH, 'kata-agent')

/**
 * In a root file system, `install` runs before the agent. So `launch` takes the agent's place, and
 * starts it from a folder that the guard's folder already covers.
 */
export function unitGuardFiles(
  folder: string,
  setting: GuardSetting,
  agent: string,
): Record<string, string> {
  const launched = `${GUARD_FOLDER}/launched`
  const launch = `\
#!/bin/sh
set -eu
mkdir ${launched}
cd ${launched}
: > kata-agent
mount -n --bind ${GENUINE_AGENT} kata-agent
mount -n --bind ${folder} ${launched}
exec ./kata-agent "$@"
`
  return { ...guardFiles(folder, setting, agent, 'launch'), launch }
}

export function installGuard(root: Rootfs, helper: string): string {
  const agent = findAgent(root) ?? AGENT_PATH
  const files = unitGuardFiles(ROOTFS_FOLDER, { helper, libraries: [] }, agent)
  for (const [name, text] of Object.entries(files))
    root.write(`${ROOTFS_FOLDER}/${name}`, text, text.startsWith('#!') ? 0o755 : 0o644)
  root.write(
    `${UNIT_FOLDER}/${AGENT_UNIT}.d/eigenx-guard.conf`,
    `[Service]\nExecStartPre=${ROOTFS_FOLDER}/install\n`,
  )
  return `Added the container guard to ${AGENT_UNIT}`
}
