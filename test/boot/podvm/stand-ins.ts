/**
 * Stand-ins for the programs of a podVM, on the Adaptor's unit graph. kata-agent and the forwarder
 * each give the test a shell, which has exactly the rights of that unit.
 * @module
 */
import { GCP_VARIABLES } from '../../../certs/agent/gcp-tpm.ts'
import { REPORT_SIZE } from '../../../certs/amd/report.ts'
import {
  AA_SOCKET,
  BIN,
  CDH_SOCKET,
  enable,
  type Files,
  FULL_PODVM,
  service,
  UNITS,
} from '../../toolkit/image/kit.ts'
import { GATEWAY } from '../qemu.ts'
import { script } from '../stand-ins.ts'

/** Ports of GATEWAY. */
export const PORT = {
  attester: 1,
  agent: 2,
  forwarder: 3,
  userData: 4,
  cloudTpm: 5,
  report: 6,
} as const
/** Below /run: the simulated CAs, which replace Google's root and the helper's download. */
export const GOOGLE_CHAIN = '/test/google-chain.pem'
/** Part of a file that no program of the guest reads. */
export const UNUSED = 'an unused block of the root partition'

const openShell = (port: number): string => `exec socat TCP:${GATEWAY}:${port},nodelay EXEC:sh`
/** Sends the 24 PCRs of the TPM's one active bank, and then the words of `more`. */
const callCloud = (more: string): string =>
  `echo $(cd /sys/class/tpm/tpm0/pcr-*; cat $(seq 0 23)) ${more} | socat -t 600 - TCP:${GATEWAY}:${PORT.cloudTpm},shut-none`

export const NITRO_TPM_ATTEST = script(`exec 3<> /dev/tpm0\n${callCloud('$(base64 -w0 "$2")')}`)

export const ATTESTATION_AGENT = script(`\
if [ "$1" = connection ]; then
  ${callCloud('')}
  exec socat - TCP:${GATEWAY}:${PORT.attester}
fi
mkdir -p "$(dirname ${AA_SOCKET})"
exec socat UNIX-LISTEN:${AA_SOCKET},fork "EXEC:$0 connection"`)

export const STAND_INS: Files = {
  ...FULL_PODVM,
  // As in the published image, these units start without waiting for their path units.
  ...enable('agent-protocol-forwarder.service'),
  ...enable('api-server-rest.service'),
  ...service(
    'api-server-rest',
    '',
    `ExecStart=${BIN}/api-server-rest --features all`,
    'Restart=always\nRestartSec=1',
  ),
  [`${BIN}/api-server-rest`]: script(
    `[ -S ${CDH_SOCKET} ] || exit 1\necho "$@" > /run/rest-options\nexec sleep infinity`,
  ),
  // sev-guest.c runs this.
  [`${BIN}/make-report`]: script(`\
cd /run/test
echo $1 | socat -t 600 - TCP:${GATEWAY}:${PORT.report},shut-none > blobs
head -c ${REPORT_SIZE} blobs > outblob
tail -c +${REPORT_SIZE + 1} blobs > auxblob`),
  '/unused': `${' '.repeat(8 << 20)}${UNUSED}${' '.repeat(8 << 20)}`,
  // The emulator can then reuse its translation of each library.
  '/etc/sysctl.d/emulator.conf': 'kernel.randomize_va_space = 0\n',
  [`${UNITS}/eigenx-helper.service.d/simulator.conf`]: `[Service]\nEnvironment=${GCP_VARIABLES.chain}=/run${GOOGLE_CHAIN}\n`,
  '/media/cidata/.keep': '',
  '/usr/lib/systemd/network/20-wired.network': '[Match]\nName=en*\n[Network]\nDHCP=ipv4\n',
  '/usr/lib/repart.d/30-scratch.conf': '[Partition]\nType=linux-generic\nLabel=trusted_store\n',
  // A later base may have any further unit.
  [`${UNITS}/unknown.service`]: '[Service]\nExecStart=touch /run/marker-unit\n',
  [`${UNITS}/multi-user.target.wants/unknown.service`]: { link: '../unknown.service' },
  [`${BIN}/setup-scratch-storage`]: script('touch /run/marker-scratch'),
  [`${BIN}/process-user-data`]: script(`\
# The genuine program does not wait. The test's control has no drop-in, and still needs its user data.
until [ -n "$(ip -4 route)" ]; do : > /run/asked-before-network; sleep 0.5; done
: > /run/peerpod/apf.json
cp /run/peerpod/policy.rego /run/default-policy
socat -u TCP:${GATEWAY}:${PORT.userData} - | tar -xmC /run`),
  // The published agent has no attester for a cloud.
  [`${BIN}/attestation-agent`]: script(
    `mkdir -p "$(dirname ${AA_SOCKET})"\nexec socat UNIX-LISTEN:${AA_SOCKET},fork /dev/null`,
  ),
  [`${BIN}/confidential-data-hub`]: script(`exec socat UNIX-LISTEN:${CDH_SOCKET},fork /dev/null`),
  [`${BIN}/agent-protocol-forwarder`]: script(
    `until [ -S /run/kata-containers/agent.sock ]; do sleep 1; done\n${openShell(PORT.forwarder)}`,
  ),
  // A shell keeps its script open as descriptor 10, whose link is what /proc/self/exe is to the agent.
  [`${BIN}/kata-agent`]: script(`\
# Policy support is recognised by this path: /etc/kata-opa/default-policy.rego
if [ "$1" = init ]; then . /run/test/init; fi
export AGENT="$(readlink /proc/$$/fd/10)"
mkdir -p /run/kata-containers
socat UNIX-LISTEN:/run/kata-containers/agent.sock,fork /dev/null &
${openShell(PORT.agent)}`),
}
