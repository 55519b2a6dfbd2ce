/** Runs the script of a podVM's preflight on the real doctor's findings about simulated evidence. @module */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { parseAgentEvidence } from '../../../certs/agent/evidence.ts'
import { AMD_ANCHORS, parseSnpRoots } from '../../../certs/amd/anchors.ts'
import { parseAwsRoots } from '../../../certs/aws/anchors.ts'
import { awsUserData } from '../../../certs/aws/binding.ts'
import { SEV_SNP_PCR0 } from '../../../certs/gcp/firmware.ts'
import { GCP_METHOD, gcpExtraData } from '../../../certs/gcp/wire.ts'
import { INTEL_ANCHORS } from '../../../certs/intel/anchors.ts'
import { AWS_METHOD } from '../../../certs/platforms.ts'
import { diagnoseEvidence } from '../../../helper/doctor/evidence.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { CLOUDS, type Cloud } from '../../../toolkit/image/podvm/clouds.ts'
import { launchPcrs } from '../../../toolkit/sim/pcrs.ts'
import { createVendor } from '../../../toolkit/sim/vendor.ts'
import { writeFiles } from './kit.ts'

/**
 * @param guest - The output of `image podvm`.
 * @param changed - A PCR that differs in the VM, `roots` for evidence that the doctor refuses, or `dns`.
 */
export async function runPreflight(
  cloud: Cloud,
  guest: string,
  changed?: number | 'roots' | 'dns',
) {
  const read = (name: string): string => readFileSync(join(guest, name), 'utf8')
  const { metadata, spec } = parse(read('preflight/templates/pods.yaml'))
  const initdata = parseInitdata(
    Buffer.from(metadata.annotations['io.katacontainers.config.hypervisor.cc_init_data']),
  )
  const computed = JSON.parse(read('recipe.json')).pcrs
  const pcrs = launchPcrs(CLOUDS[cloud].bank, initdata).map((value, index) => {
    if (index === changed) return Buffer.alloc(value.length, 1)
    if (index === 0 && cloud === 'gcp') return SEV_SNP_PCR0
    return computed[`pcr${index}`] ? Buffer.from(computed[`pcr${index}`], 'hex') : value
  })
  const launch = { digest: new Uint8Array(), debug: false, pcrs }
  const vendor = await createVendor(cloud)
  await vendor.equip(guest)
  let evidence = parseAgentEvidence(vendor.attest(launch, Buffer.alloc(64).fill('a', 0, 43)))
  if (vendor.nitroTpm && evidence.tee === 'snp')
    evidence = {
      ...evidence,
      tee: AWS_METHOD,
      nitroTpm: await vendor.nitroTpm(launch, awsUserData(evidence.report)),
    }
  if (vendor.google && evidence.tee === 'snp')
    evidence = {
      ...evidence,
      tee: GCP_METHOD,
      gcpTpm: vendor.google.quote(pcrs, gcpExtraData(evidence.report)),
    }
  const findings = diagnoseEvidence(evidence, initdata, Math.floor(Date.now() / 1000), {
    snp: changed === 'roots' ? AMD_ANCHORS : parseSnpRoots(read('snp-roots.json')),
    tdx: INTEL_ANCHORS,
    gcp: vendor.google?.anchors,
    ...(vendor.nitroTpm && { aws: parseAwsRoots(read('aws-roots.pem')) }),
  })
  // As BusyBox prints them.
  const lookup =
    changed === 'dns'
      ? "echo ';; connection timed out; no servers could be reached'; exit 1"
      : String.raw`printf 'Server:\t\t10.96.0.10\n\nName:\t%s\nAddress: 10.96.0.1\n' "$1"`
  writeFiles(guest, {
    '/bin/nslookup': `#!/bin/sh\n${lookup}\n`,
    '/bin/wget': `#!/bin/sh\ncat <<'END'\n${JSON.stringify({ findings })}\nEND\n`,
  })
  const { command, env }: { command: string[]; env: { name: string; value: string }[] } =
    spec.containers[0]
  return spawnSync('/bin/sh', command.slice(1), {
    env: {
      ...Object.fromEntries(env.map(({ name, value }) => [name, value])),
      PATH: `${guest}/bin:/usr/bin:/bin`,
    },
    encoding: 'utf8',
  })
}
