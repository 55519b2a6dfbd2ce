/**
 * `eigenx/start`, which kata-agent launches from the extension disk. The agent serves no request until
 * the script has created `GATE`. Its output goes to the console, as the agent's does.
 * @module
 */
import { HELPER_SOCKET } from '../../../sdk/client/endpoint.ts'
import { HELPER_UNIT, VOLUME_PATH_UNIT } from '../helper-units.ts'
import { VERITY_OPTIONS } from './hardening.ts'

export const MOUNT_POINT = '/run/kata-extensions/coco'
export const GATE = '/run/eigenx-extension-verified'
export const DMSETUP = 'eigenx/bin/dmsetup'
const INITDATA = '/run/confidential-containers/initdata/initdata.toml'

/**
 * @param units - The names of the units in the folder `eigenx`.
 * @param libraries - Further folders for the dynamic loader.
 */
export function startScript(units: readonly string[], libraries: readonly string[]): string {
  return `\
#!/bin/sh
set -eu
# Without ACPI the guest cannot power off. A reboot ends it, since Kata runs QEMU with -no-reboot.
trap 'echo "eigenx-tee stops the guest: $problem"; sleep 1; systemctl --force --force reboot' EXIT
run() { LD_LIBRARY_PATH=${libraries.join(':')} "$@"; }

problem='the kernel ignored initcall_blacklist and loaded the ACPI bytecode'
if grep -q 'initcall_blacklist=[^ ]*acpi_init' /proc/cmdline; then [ ! -e /sys/firmware/acpi ]; fi

problem='cannot make read errors on the extension disk fatal; that needs dmsetup and Linux 6.12'
while read -r device target _; do
  if [ "$target" = ${MOUNT_POINT} ]; then disk=$device; fi
done < /proc/mounts
table=$(run ${MOUNT_POINT}/${DMSETUP} table "$disk")
run ${MOUNT_POINT}/${DMSETUP} reload "$disk" --readonly --table "$(echo "$table" | cut -d' ' -f1-13) ${VERITY_OPTIONS}"
run ${MOUNT_POINT}/${DMSETUP} resume "$disk" --nolockfs --noudevsync

problem='Node.js does not run'
run ${MOUNT_POINT}/eigenx/node --version > /dev/null

# Images are unpacked in /run, which systemd limits to 20 % of the memory.
problem='cannot enlarge /run'
mount -o remount,size=80% /run

problem='cannot install the container guard'
${MOUNT_POINT}/eigenx/guard/install

problem='cannot start the units of the extension disk'
mkdir -p /run/systemd/system
for unit in ${units.join(' ')}; do
  cat ${MOUNT_POINT}/eigenx/$unit > /run/systemd/system/$unit
done
systemctl start --no-block ${HELPER_UNIT} ${VOLUME_PATH_UNIT}

# dm-verity checks a block only when it is read, and has forgiven errors until now.
problem='cannot read the extension disk'
cat "$disk" > /dev/null

# A pod without eigenx.toml does not use the helper.
problem='the helper does not start'
if grep -qs "^[[:blank:]]*[\\"']eigenx\\.toml[\\"'][[:blank:]]*=" ${INITDATA}; then
  until [ -S ${HELPER_SOCKET} ]; do
    if [ "$(systemctl show -P SubState ${HELPER_UNIT})" = auto-restart ]; then
      systemctl show -p Result,ExecMainStatus ${HELPER_UNIT}
      # The unit's output goes nowhere. Fail once more here, and leave out the JSON log.
      systemctl stop ${HELPER_UNIT}
      run timeout 20 ${MOUNT_POINT}/eigenx/node ${MOUNT_POINT}/eigenx/helper.mjs serve 2>&1 | grep -v '^{'
      exit 1
    fi
    sleep 0.2
  done
fi

: > ${GATE}
trap - EXIT
`
}
