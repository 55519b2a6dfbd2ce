/** The keys of a service in the Compose specification, by what becomes of them. @module */
import { type Fields, type Reader, show } from './reader.ts'
import { MERGE_FIRST, type Node } from './yaml.ts'

const CONVERTED = [
  'image',
  'build',
  'platform',
  'entrypoint',
  'command',
  'working_dir',
  'post_start',
  'pre_stop',
  'environment',
  'env_file',
  'healthcheck',
  'depends_on',
  'profiles',
  'restart',
  'ports',
  'expose',
  'networks',
  'network_mode',
  'links',
  'extra_hosts',
  'container_name',
  'hostname',
  'volumes',
  'volumes_from',
  'tmpfs',
  'configs',
  'secrets',
  'user',
  'group_add',
  'cap_add',
  'cap_drop',
  'read_only',
  'security_opt',
  'sysctls',
  'stop_grace_period',
  'deploy',
  'scale',
  'mem_limit',
  'mem_reservation',
  'privileged',
  'use_api_socket',
  'pid',
  'ipc',
  'uts',
  'cgroup',
  'userns_mode',
  'runtime',
] as const

/** The pod runs without them, and `init` says so. A CPU limit would change the guest's measurement. */
const IGNORED = [
  'annotations',
  'attach',
  'blkio_config',
  'cgroup_parent',
  'cpu_count',
  'cpu_percent',
  'cpu_period',
  'cpu_quota',
  'cpu_rt_period',
  'cpu_rt_runtime',
  'cpu_shares',
  'cpus',
  'cpuset',
  'develop',
  'dns',
  'dns_opt',
  'dns_search',
  'isolation',
  'label_file',
  'labels',
  'mac_address',
  'mem_swappiness',
  'memswap_limit',
  'oom_score_adj',
  'pids_limit',
  'pull_policy',
  'pull_refresh_after',
  'shm_size',
  'stdin_open',
  'storage_opt',
  'tty',
  'ulimits',
] as const

/** Not applied either: see data-keys.ts. */
const DATA_KEYS = ['stop_signal', 'init', 'domainname', 'oom_kill_disable', 'logging'] as const

export const NO_DEVICES = 'A pod gets no GPU, and no other device of the host.'
const REFUSED = {
  extends: MERGE_FIRST,
  gpus: NO_DEVICES,
  devices: NO_DEVICES,
  device_cgroup_rules: NO_DEVICES,
  credential_spec: 'It is for Windows containers.',
  external_links: 'The pod reaches no container of Docker. Use the other service’s address.',
  models: 'The pod has no Docker Model Runner. Use a model server’s address.',
  provider: 'The pod has no plugins of Compose. Use the service’s address.',
  pre_start:
    'Make each step a service, and depend on it with the condition service_completed_successfully.',
}

export type ServiceFields = Fields<(typeof CONVERTED | typeof DATA_KEYS)[number]>

/** Reports the keys that are not converted. */
export function readServiceFields(reader: Reader, service: Node): ServiceFields {
  const refused = Object.keys(REFUSED) as (keyof typeof REFUSED)[]
  const fields = reader.fields(service, [...CONVERTED, ...DATA_KEYS, ...IGNORED, ...refused])
  const ifUsed = (node: Node | undefined): Node | undefined =>
    node?.items?.length === 0 || node?.text === 'false' ? undefined : node
  reader.ignore(...IGNORED.map((key) => ifUsed(fields[key])))
  for (const key of refused) {
    const node = ifUsed(fields[key])
    if (node) reader.refuse(node, `${show(key)} is not supported. ${REFUSED[key]}`)
  }
  return fields
}
