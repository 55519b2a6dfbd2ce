/**
 * The archive that `image podvm` appends to the base's initrd. It has the guest's files and three scripts:
 * `init` runs before systemd, `verity` before the root is mounted, and `install` before the switch to
 * the root. If one fails, the guest stops.
 * @module
 */
import { DEFAULT_POLICY } from '../agent-config.ts'
import { VERITY_OPTIONS } from '../extension/hardening.ts'
import { sha256 } from '../extension/tree.ts'
import { DROP_IN } from '../podvm-drop-ins.ts'
import { AGENT_PROGRAM, POLICY_FILE, RUNTIME_UNITS } from './guest-files.ts'
import {
  ADAPTOR_UNITS,
  ALLOWED_GENERATORS,
  ALLOWED_UNITS,
  SYSCTL_FILE,
  SYSCTL_TEXT,
  UNIT_TYPES,
} from './launcher.ts'

const FOLDER = '/eigenx'
export const INIT = `${FOLDER}/init`
const INITRD_UNITS = '/etc/systemd/system.control'
const VERITY_UNIT = 'eigenx-verity.service'
const OPENS_ROOT = 'systemd-veritysetup@root.service'

export type RootVerity = {
  /** The fields of the device-mapper table that follow the two devices. */
  table: string
  /** The kernel knows dm-verity's `panic_on_error`. */
  stopsOnFailedRead: boolean
}

const PREAMBLE = `\
#!/bin/sh
set -eu
PATH=/usr/sbin:/usr/bin:/sbin:/bin
trap 'echo "eigenx-tee stops the guest: $problem" >&2; sleep 1' EXIT
`

const MASK_UNKNOWN = `\
# Masks the unknown units and generators of the root $1, with empty files below $2.
mask_unknown() {
  mkdir -p "$2/system.control" "$2/system-generators"
  for folder in "$1/etc/systemd" "$1/usr/local/lib/systemd" "$1/usr/lib/systemd"; do
    for path in "$folder"/system/*; do
      case \${path##*/} in
        ${ALLOWED_UNITS.join(' | ')}) ;;
        ${UNIT_TYPES.map((type) => `*.${type}`).join(' | ')}) : > "$2/system.control/\${path##*/}" ;;
      esac
    done
    for path in "$folder"/system-generators/*; do
      case \${path##*/} in
        ${ALLOWED_GENERATORS.join(' | ')} | '*') ;;
        *) : > "$2/system-generators/\${path##*/}" ;;
      esac
    done
  done
}
`

const initScript = (sums: string): string => `${PREAMBLE}${MASK_UNKNOWN}
# The launcher chooses the memory size, and a kernel that cannot unpack the whole initrd boots anyway.
problem='the initrd is incomplete; the VM may have too little memory'
mount -t proc -o nosuid,nodev,noexec proc /proc
echo '${sums}' | sha256sum --check --quiet --strict

problem='cannot mask the unknown units of the initrd'
mask_unknown '' /etc/systemd
exec /init
`

const verityScript = ({ table, stopsOnFailedRead }: RootVerity): string => `${PREAMBLE}
# systemd took all but the root hash from the disk's superblock, which nothing measures.
problem='the dm-verity parameters of the root partition are not those of the base image'
set -- $(dmsetup table root)
[ "$3 $4 $7 $8 $9 \${10} \${11} \${12} \${13}" = 'verity 1 ${table}' ]
${
  stopsOnFailedRead
    ? `problem='cannot make read errors on the root partition fatal'
dmsetup reload root --readonly --table "$1 $2 verity 1 $5 $6 ${table} ${VERITY_OPTIONS}"
dmsetup resume root`
    : ''
}
trap - EXIT
`

const INSTALL_SCRIPT = `${PREAMBLE}${MASK_UNKNOWN}
for unit in ${ADAPTOR_UNITS.join(' ')}; do
  problem="the base image has no $unit.service"
  [ -s /sysroot/etc/systemd/system/$unit.service ] || [ -s /sysroot/usr/lib/systemd/system/$unit.service ]
done
problem='the kata-agent of the base image does not enforce ${POLICY_FILE}'
[ "$(readlink /sysroot${DEFAULT_POLICY})" = ${POLICY_FILE} ]
grep -qF ${DEFAULT_POLICY} /sysroot${AGENT_PROGRAM}

# Images are unpacked in /run, which systemd limits to 20 % of the memory.
problem='cannot copy the helper to /run'
mount -o remount,exec,size=80% /run
cp -R ${FOLDER}/run/. /run

problem='cannot mask the unknown units of the base image'
mask_unknown /sysroot /run/systemd
for unit in ${ADAPTOR_UNITS.join(' ')}; do
  for path in /sysroot/etc/systemd/system/$unit.service.d/* /sysroot/usr/lib/systemd/system/$unit.service.d/*; do
    case \${path##*/} in
      ${DROP_IN}) problem='the base image already has the helper'; exit 1 ;;
      *.conf) : > "${RUNTIME_UNITS}/$unit.service.d/\${path##*/}" ;;
    esac
  done
done
trap - EXIT
`

const STOPS_GUEST = 'FailureAction=poweroff-immediate\n[Service]\nStandardError=journal+console'
const UNITS = {
  [VERITY_UNIT]: `[Unit]
DefaultDependencies=no
IgnoreOnIsolate=yes
Requires=${OPENS_ROOT}
After=${OPENS_ROOT}
${STOPS_GUEST}
Type=oneshot
RemainAfterExit=yes
ExecStart=${FOLDER}/verity
`,
  [`sysroot.mount.d/${DROP_IN}`]: `[Unit]\nRequires=${VERITY_UNIT}\nAfter=${VERITY_UNIT}\n`,
  [`initrd-switch-root.service.d/${DROP_IN}`]: `[Unit]\n${STOPS_GUEST}\nExecStartPre=${FOLDER}/install\n`,
}

/** @param guest - Files below /run, by path. @returns The archive's files, by path. */
export function initrdFiles(
  guest: Readonly<Record<string, Buffer | string>>,
  verity: RootVerity,
): Map<string, Buffer> {
  const files = new Map<string, Buffer>()
  const add = (path: string, content: Buffer | string): void => {
    files.set(path, typeof content === 'string' ? Buffer.from(content) : content)
  }
  for (const [path, content] of Object.entries(guest)) add(`${FOLDER}${path}`, content)
  for (const [name, text] of Object.entries(UNITS)) add(`${INITRD_UNITS}/${name}`, text)
  add(`/etc/${SYSCTL_FILE}`, SYSCTL_TEXT)
  add(`${FOLDER}/verity`, verityScript(verity))
  add(`${FOLDER}/install`, INSTALL_SCRIPT)
  add(INIT, initScript([...files].map(([path, bytes]) => `${sha256(bytes)}  ${path}`).join('\n')))
  return files
}
