/**
 * A Helm chart that boots a guest, and compares its evidence with the computed measurements: on bare
 * metal once for each number of vCPUs, and a podVM once. Its pods belong to no app, and contact no operator. Pure.
 * @module
 */
import { stringify as stringifyToml } from 'smol-toml'
import { stringify as stringifyYaml } from 'yaml'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { prepareRelease } from '../../policy/prepare/prepare.ts'
import { VERSION } from '../../sdk/version.ts'
import type { Hosts } from './podvm/clouds.ts'

type PodInput = {
  runtimeClass: string
  /** With its digest. It needs BusyBox's `sh`, `wget`, `sed`, `grep`, `cat` and `nslookup`. */
  image: string
  imageConfig: ImageConfig
}

export type PodVmPreflightInput = PodInput & {
  method: string
  hasParavisor: boolean
  hosts: Hosts
  /** In hex, by names such as `pcr4`. */
  pcrs: Readonly<Record<string, string>>
}

export type PreflightInput = PodInput & {
  cmdline: string
  /** The guest features with DebugSwap inverted, which depends on the host's KVM. */
  otherFeatures: string
  guests: readonly { vcpus: number; measurement: string; withOtherFeatures: string }[]
}

const NO_ADDRESS = `0x${'0'.repeat(39)}1`
/** The helper starts only with an app. Nothing listens at this one's only RPC provider. */
const CONFIG = {
  app_id: NO_ADDRESS,
  test: true,
  chain: { chain_id: 1, rpc_urls: ['http://127.0.0.1:1'] },
  operators: {
    avs_address: NO_ADDRESS,
    allocation_manager: NO_ADDRESS,
    key_registrar: NO_ADDRESS,
    epoch_log: NO_ADDRESS,
  },
}

/** It prints the findings without their hints, because one of those names the chip id. A proxy's
 * URL may hold a password. */
const checkEvidence = (guest: string): string => String.raw`
failed=0
check() { if [ "$2" = 0 ]; then echo "ok    $1"; else echo "FAIL  $1"; failed=1; fi; }
compare() {
  [ "$2" = "$3" ]
  check "the $1 is the computed one" $?
  show "real:     $2"
  [ "$2" = "$3" ] || show "computed: $3"
}
show() { echo "      $1" | sed 's/_proxy=[^ ]*/_proxy=HIDDEN/g'; }
found() { echo "$findings" | grep -q "^$1"; }
echo "eigenx-tee ${VERSION} preflight for ${guest}. This report holds no secret."
echo "      $(grep -c ^processor /proc/cpuinfo) vCPUs, $(cat /proc/version)"

report=$(wget -q -O - --header 'eigenx-request: true' --post-data '{}' http://127.0.0.1:8010/Doctor)
check 'the helper runs' $?
findings=$(echo "$report" | sed 's/{"subject":"/\n/g' |
  sed -n 's/^\([a-z]*\)","state":"\([a-z]*\)","text":"\([^"]*\)".*/\2 \1: \3/p' |
  grep -E '^[a-z]* (source|agent|method|evidence|appraisal|binding|[a-z]*tpm):' |
  sed 's/ of instance [^:]*:/:/')
echo "$findings" | sed 's/^/      /'
found 'ok appraisal:' && ! found 'bad '
check 'the evidence passes the default policy of operators' $?
# The doctor appraises only evidence that it could verify. Other evidence has no values to compare.
found '[a-z]* appraisal:' || { show 'Without verified evidence, nothing else was checked.'; return 1; }
found 'ok binding:'
check 'the hardware binds the initdata' $?
`

/** The report can be appended to measurements.toml: all but the settings of a passed check is a comment. */
const asToml = (checks: string): string => String.raw`
run() {${checks}return $failed
}
output=$(run 2>&1)
status=$?
echo "$output" | sed -E '/^(\[attestation|[A-Za-z_.]+ = )/!s/^/# /'
exit $status
`

/** Sets $1 to the processor, and $2 and $3 to its levels `snp` and `microcode`. */
const READ_HOST = String.raw`set -- $(echo "$findings" | sed -n 's/^[a-z]* evidence: .*SNP (\([A-Za-z]*\)), TCB [^ ]*snp\([0-9]*\).uc\([0-9]*\).*/\1 \2 \3/p')`
const LACKS_ALIAS_CHECK = `found 'warn evidence: advisory CVE-2024-21944'`

const SCRIPT = asToml(String.raw`${checkEvidence('$VCPUS vCPUs')}
compare 'kernel command line' "$(cat /proc/cmdline)" "$CMDLINE"
real=$(echo "$findings" | sed -n 's/^[a-z]* evidence: .*, measurement \([0-9a-f]*\)$/\1/p')
compare measurement "$real" "$MEASUREMENT"
[ "$real" != "$OTHER_MEASUREMENT" ] || echo "      Build the guest again with --features $OTHER_FEATURES."
${READ_HOST}
if [ $failed = 0 ] && [ $# = 3 ]; then
  printf '[attestation]\nproducts = ["%s"]\nminimum_tcb.%s = { snp = %s, microcode = %s }\n' $1 $1 $2 $3
  ${LACKS_ALIAS_CHECK} || echo 'platform_info.required = ["alias_check_complete"]'
fi
`)

const PODVM_SCRIPT = asToml(String.raw`${checkEvidence('a podVM')}
registers=$(echo "$findings" | grep '^ok [a-z]*tpm:')
for pair in $PCRS; do
  index=$(echo "$pair" | sed 's/=.*//')
  real=$(echo "$registers" | sed -n "s/.* PCR$index \([0-9a-f]*\).*/\1/p")
  # The helper can leave out a register that is zero.
  [ -n "$real" ] || [ -z "$registers" ] || real=$ZERO
  compare "value of PCR $index" "$real" "$(echo "$pair" | sed 's/.*=//')"
done
${READ_HOST}
if [ $# = 3 ] && { [ $1 != $PROCESSOR ] || [ $2 -lt $SNP ] || [ $3 -lt $MICROCODE ] || ${LACKS_ALIAS_CHECK}; }; then
  echo "WARN  a new network refuses this host: measurements.toml requires $PROCESSOR, snp $SNP, microcode $MICROCODE and the alias check"
fi
# Only an app with a volume needs these, so their absence fails nothing.
echo "$report" | sed 's/{"subject":"/\n/g' |
  sed -n 's/^volumes","state":"ok","text":"\([^"]*\)".*/ok    \1/p; s/^volumes","state":"warn","text":"\([^"]*\)".*/WARN  \1/p'
domain=$(sed -n 's/^search [^. ]*\.svc\.\([^ ]*\).*/\1/p' /etc/resolv.conf)
[ -n "$domain" ] || domain=cluster.local
if nslookup "kubernetes.default.svc.$domain." 2>&1 | grep -q '^Name:'; then
  echo 'ok    the cluster DNS resolves kubernetes.default.svc'
else
  echo 'WARN  the cluster DNS does not resolve kubernetes.default.svc in a podVM, so an app finds no Service and no disk server'
  show 'See docs/how-to/use-a-persistent-volume.md#the-disk-server.'
fi
if [ "$PARAVISOR" = true ]; then
  key=$(echo "$findings" | sed -n 's/^ok evidence: .*, id key \([0-9a-f]*\)$/\1/p')
  [ -n "$key" ]
  check 'the evidence names the ID key of the paravisor' $?
  [ $failed = 1 ] || printf '[attestation.azure]\nid_key_digests = ["%s"]\n' "$key"
fi
`)

/** @returns The files of the chart, by relative path. @throws EigenxError CONFIG_INVALID */
export function preflightChart(input: PreflightInput): Record<string, string> {
  return chartOf(
    input,
    CONFIG,
    input.guests.map((guest) => bareMetalPod(input, guest)),
  )
}

/** @returns The files of the chart, by relative path. @throws EigenxError CONFIG_INVALID */
export function podVmPreflightChart(input: PodVmPreflightInput): Record<string, string> {
  const zero = '0'.repeat(input.pcrs.pcr4?.length ?? 0)
  const pcrs = Object.entries({ ...input.pcrs, pcr13: zero })
  const variables = {
    PCRS: pcrs.map(([name, value]) => `${name.replace('pcr', '')}=${value}`).join(' '),
    ZERO: zero,
    PROCESSOR: input.hosts.processor,
    SNP: String(input.hosts.minimumTcb.snp),
    MICROCODE: String(input.hosts.minimumTcb.microcode),
    PARAVISOR: String(input.hasParavisor),
  }
  const pod = podOf(input, { name: 'eigenx-preflight', script: PODVM_SCRIPT, variables })
  return chartOf(input, { ...CONFIG, attestation: { method: input.method } }, [pod])
}

function chartOf(input: PodInput, config: object, pods: readonly object[]): Record<string, string> {
  const chart = { apiVersion: 'v2', name: 'eigenx-preflight', version: VERSION }
  const prepared = pods.map(
    (pod) =>
      prepareRelease({
        podYaml: stringifyYaml(pod, { lineWidth: 0 }),
        files: { 'eigenx.toml': stringifyToml(config) },
        imageConfigs: { [input.image]: input.imageConfig },
        allowLogs: true,
      }).podYaml,
  )
  return { 'Chart.yaml': stringifyYaml(chart), 'templates/pods.yaml': prepared.join('---\n') }
}

function bareMetalPod(
  input: PreflightInput,
  { vcpus, measurement, withOtherFeatures }: PreflightInput['guests'][number],
): object {
  const { cmdline, otherFeatures } = input
  const variables = {
    VCPUS: String(vcpus),
    CMDLINE: cmdline,
    MEASUREMENT: measurement,
    OTHER_MEASUREMENT: withOtherFeatures,
    OTHER_FEATURES: otherFeatures,
  }
  return podOf(input, {
    name: `eigenx-preflight-${vcpus}`,
    script: SCRIPT,
    variables,
    // The runtime adds 0.4 to the CPU limit, and rounds up. With any limit it also sizes the guest's
    // memory by the limits, and the doctor starts a second Node.js process.
    ...(vcpus > 1 && {
      resources: { requests: { cpu: '10m' }, limits: { cpu: vcpus - 1, memory: '512Mi' } },
    }),
  })
}

type Probe = { name: string; script: string; variables: Record<string, string>; resources?: object }

function podOf(
  { runtimeClass, image }: PodInput,
  { name, script, variables, resources }: Probe,
): object {
  const container = {
    name: 'preflight',
    image,
    command: ['sh', '-c', script],
    env: Object.entries(variables).map(([name, value]) => ({ name, value })),
    ...(resources && { resources }),
  }
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name,
      // Helm waits for a hook, fails with it, and from version 3.18 prints its output.
      annotations: {
        'helm.sh/hook': 'pre-install,pre-upgrade',
        'helm.sh/hook-output-log-policy': 'hook-succeeded,hook-failed',
      },
    },
    spec: {
      runtimeClassName: runtimeClass,
      restartPolicy: 'Never',
      automountServiceAccountToken: false,
      containers: [container],
    },
  }
}
