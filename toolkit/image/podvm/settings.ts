/** What a podVM needs of the network and of the Cloud API Adaptor: measurements.toml and values.yaml. Pure. @module */
import { stringify as stringifyToml } from 'smol-toml'
import { stringify as stringifyYaml } from 'yaml'
import { configInvalid } from '../../../sdk/errors.ts'
import { PEER_POD_CLASS } from '../../../sdk/wire/platforms.ts'
import { CREATE_CONTAINER_SECONDS } from '../start-timeout.ts'
import type { PodVm } from './build.ts'
import { CLOUDS, type Cloud, type Hosts } from './clouds.ts'

type Measured = Pick<PodVm, 'pcrs' | 'isHardened'>

/** @throws EigenxError CONFIG_INVALID */
export function hostsOf(cloud: Cloud, processor?: string): Hosts {
  const all: readonly Hosts[] = CLOUDS[cloud].hosts
  const found = all.find((hosts) => processor === undefined || hosts.processor === processor)
  if (found !== undefined) return found
  const known = all.map((hosts) => hosts.processor).join(' or ')
  throw configInvalid('podvm', `--cloud ${cloud} has SEV-SNP only with --processor ${known}`)
}

export function formatMeasurements(
  cloud: Cloud,
  hosts: Hosts,
  { pcrs, isHardened }: Measured,
): string {
  const { method, table, entry, hasParavisor } = CLOUDS[cloud]
  const image = {
    ...pcrs,
    enforces_initdata: true,
    ...(isHardened && { hardened_boot: true }),
    ...entry,
  }
  const products = [hosts.processor]
  const attestation = {
    methods: [method],
    ...(hasParavisor && { products }),
    minimum_tcb: { [hosts.processor]: hosts.minimumTcb },
    platform_info: { required: ['alias_check_complete'] },
    // A method with a cloud's TPM has its own list, so that its Milan is not admitted elsewhere.
    [table]: { ...(!hasParavisor && { products }), images: [image] },
  }
  return `# For --measurements of "network create" and "network update". Only a new network takes the hardware policy.
${stringifyToml({ network: { runtime_class: PEER_POD_CLASS }, attestation })}`
}

export function formatValues(cloud: Cloud, hosts: Hosts, { pcrs }: Measured): string {
  const { provider, typeSettings } = CLOUDS[cloud]
  const [one, all] = typeSettings
  const { instanceTypes, processor } = hosts
  const remote = {
    // nydus unpacks each image again, which fails on nodes that discard layers, as on EKS and GKE.
    containerd: { snapshotter: '', forceGuestPull: true },
    dropIn: stringifyToml({ runtime: { create_container_timeout: CREATE_CONTAINER_SECONDS } }),
  }
  return stringifyYaml({
    provider: cloud,
    providerConfigs: {
      [cloud]: { ...provider, [one]: instanceTypes[0], [all]: instanceTypes.join(',') },
    },
    // The Adaptor reads its settings only at its start. A new label makes Kubernetes replace its pods.
    daemonset: { podLabels: { 'eigenx-podvm': `${processor}-${pcrs.pcr4.slice(0, 16)}` } },
    'kata-deploy': { shims: { remote } },
  })
}
