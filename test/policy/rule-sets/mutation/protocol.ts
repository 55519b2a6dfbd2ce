/**
 * The fields of every request that kata-agent 4.1 puts to its policy, as the policy sees them. A
 * field is a string unless it has a type: `int`, `bool`, `map`, a message, or a list of one (`[]`).
 * Source: `agent.proto`, `oci.proto` and `types.proto` in Kata's `src/libs/protocols/protos`.
 */
import type { Fields, Json } from '../agent-requests.ts'

const PORTS = 'stdin_port:int stdout_port:int stderr_port:int'
const IDS = 'container_id exec_id'
const NUMBERS = 'Major:int Minor:int'

const REQUESTS: Readonly<Record<string, string>> = {
  AddARPNeighborsRequest: 'neighbors:ARPNeighbors',
  AddSwapPathRequest: 'path',
  AddSwapRequest: 'PCIPath:int[]',
  AllowRequestsFailingPolicy: '',
  CloseStdinRequest: IDS,
  // Agents before Kata 3.29 have `data` in place of `file_type` and `symlink_target`; see `unpack`.
  CopyFileRequest:
    'path file_type symlink_target file_size:int file_mode:int dir_mode:int uid:int gid:int offset:int data',
  CreateContainerRequest: `${IDS} string_user:StringUser devices:Device[] storages:Storage[] OCI:Spec sandbox_pidns:bool shared_mounts:SharedMount[] ${PORTS}`,
  CreateSandboxRequest:
    'hostname dns:[] storages:Storage[] sandbox_pidns:bool sandbox_id guest_hook_path kernel_modules:KernelModule[]',
  DestroySandboxRequest: '',
  ExecProcessRequest: `${IDS} string_user:StringUser process:Process ${PORTS}`,
  GetDiagnosticDataRequest: 'log_type container_id',
  GetIPTablesRequest: 'is_ipv6:bool',
  GetMetricsRequest: '',
  GetOOMEventRequest: '',
  GetVolumeStatsRequest: 'volume_guest_path',
  GuestDetailsRequest: 'mem_block_size:bool mem_hotplug_probe:bool',
  ListInterfacesRequest: '',
  ListRoutesRequest: '',
  MemAgentCompactConfig:
    'disabled:bool period_secs:int period_psi_percent_limit:int compact_psi_percent_limit:int compact_sec_max:int compact_order:int compact_threshold:int compact_force_times:int',
  MemAgentMemcgConfig:
    'disabled:bool swap:bool swappiness_max:int period_secs:int period_psi_percent_limit:int eviction_psi_percent_limit:int eviction_run_aging_count_min:int',
  MemHotplugByProbeRequest: 'memHotplugProbeAddr:int[]',
  OnlineCPUMemRequest: 'wait:bool nb_cpus:int cpu_only:bool',
  PauseContainerRequest: 'container_id',
  // The next and the two for tracing are of earlier agents.
  PullImageRequest: 'image container_id',
  ReadStreamRequest: `${IDS} len:int`,
  RemoveContainerRequest: 'container_id timeout:int',
  RemoveStaleVirtiofsShareMountsRequest: '',
  ReseedRandomDevRequest: 'data:int[]',
  ResizeVolumeRequest: 'volume_guest_path size:int',
  ResumeContainerRequest: 'container_id',
  SetGuestDateTimeRequest: 'Sec:int Usec:int',
  SetIPTablesRequest: 'is_ipv6:bool data:int[]',
  SetPolicyRequest: 'policy',
  SignalProcessRequest: `${IDS} signal:int`,
  StartContainerRequest: 'container_id',
  StartTracingRequest: '',
  StatsContainerRequest: 'container_id',
  StopTracingRequest: '',
  TtyWinResizeRequest: `${IDS} row:int column:int`,
  UpdateContainerRequest: 'container_id resources:Resources',
  UpdateEphemeralMountsRequest: 'storages:Storage[]',
  UpdateInterfaceRequest: 'interface:Interface',
  UpdateRoutesRequest: 'routes:Routes',
  VolumeStatsRequest: 'volume_guest_path',
  WaitProcessRequest: IDS,
  WriteStreamRequest: `${IDS} data:int[]`,
}

const MESSAGES: Readonly<Record<string, string>> = {
  ...REQUESTS,
  StringUser: 'uid gid additionalGids:[]',
  Device: 'id type_ vm_path container_path options:[]',
  // `metadata` is the JSON in a pull's first driver option; see `unpack`.
  Storage:
    'driver driver_options:[] source fstype options:[] mount_point fs_group:FSGroup shared:bool metadata:map',
  FSGroup: 'group_id:int group_change_policy:int',
  SharedMount: 'name src_ctr src_path dst_ctr dst_path',
  KernelModule: 'name parameters:[]',
  Spec: 'Version Process:Process Root:Root Hostname Mounts:Mount[] Hooks:Hooks Annotations:map Linux:Linux Solaris:Dummy Windows:Dummy',
  Dummy: 'dummy',
  Process:
    'Terminal:bool ConsoleSize:Box User:User Args:[] Env:[] Cwd Capabilities:Capabilities Rlimits:Rlimit[] NoNewPrivileges:bool ApparmorProfile OOMScoreAdj:int SelinuxLabel',
  Box: 'Height:int Width:int',
  User: 'UID:int GID:int AdditionalGids:int[] Username',
  Capabilities: 'Bounding:[] Effective:[] Inheritable:[] Permitted:[] Ambient:[]',
  Rlimit: 'Type Hard:int Soft:int',
  Root: 'Path Readonly:bool',
  Mount: 'destination source type_ options:[]',
  Hooks:
    'Prestart:Hook[] Poststart:Hook[] Poststop:Hook[] CreateRuntime:Hook[] CreateContainer:Hook[] StartContainer:Hook[]',
  Hook: 'Path Args:[] Env:[] Timeout:int',
  Linux:
    'UIDMappings:IDMapping[] GIDMappings:IDMapping[] Sysctl:map Resources:Resources CgroupsPath Namespaces:Namespace[] Devices:Node[] Seccomp:Seccomp RootfsPropagation MaskedPaths:[] ReadonlyPaths:[] MountLabel IntelRdt:IntelRdt',
  IDMapping: 'HostID:int ContainerID:int Size:int',
  Namespace: 'Type Path',
  Node: `Path Type ${NUMBERS} FileMode:int UID:int GID:int`,
  IntelRdt: 'L3CacheSchema',
  Seccomp: 'DefaultAction Architectures:[] Flags:[] Syscalls:Syscall[]',
  Syscall: 'Names:[] Action ErrnoRet:int Args:SyscallArg[]',
  SyscallArg: 'Index:int Value:int ValueTwo:int Op',
  Resources:
    'Devices:DeviceRule[] Memory:Memory CPU:CPU Pids:Pids BlockIO:BlockIO HugepageLimits:Hugepages[] Network:Network',
  DeviceRule: `Allow:bool Type ${NUMBERS} Access`,
  Memory:
    'Limit:int Reservation:int Swap:int Kernel:int KernelTCP:int Swappiness:int DisableOOMKiller:bool',
  CPU: 'Shares:int Quota:int Period:int RealtimeRuntime:int RealtimePeriod:int Cpus Mems',
  Pids: 'Limit:int',
  BlockIO:
    'Weight:int LeafWeight:int WeightDevice:Weight[] ThrottleReadBpsDevice:Throttle[] ThrottleWriteBpsDevice:Throttle[] ThrottleReadIOPSDevice:Throttle[] ThrottleWriteIOPSDevice:Throttle[]',
  Weight: `${NUMBERS} Weight:int LeafWeight:int`,
  Throttle: `${NUMBERS} Rate:int`,
  Hugepages: 'Pagesize Limit:int',
  Network: 'ClassID:int Priorities:Priority[]',
  Priority: 'Name Priority:int',
  Interface: 'device name IPAddresses:IPAddress[] mtu:int hwAddr devicePath type_ raw_flags:int',
  IPAddress: 'family:int address mask',
  Routes: 'Routes:Route[]',
  Route: 'dest gateway device source scope:int family:int flags:int mtu:int',
  ARPNeighbors: 'ARPNeighbors:ARPNeighbor[]',
  ARPNeighbor: 'toIPAddress:IPAddress device lladdr state:int flags:int',
}

export const REQUEST_KINDS = Object.keys(REQUESTS)

export type Field = { name: string; type: string; isList: boolean }

export const isMessage = (type: string): boolean => type in MESSAGES

export function fieldsOf(message: string): Field[] {
  const text = MESSAGES[message]
  if (text === undefined) throw new Error(`the protocol has no message ${message}`)
  return (text.match(/\S+/g) ?? []).map((field) => {
    const [name = '', type = ''] = field.replace('[]', '').split(':')
    return { name, type: type || 'string', isList: field.endsWith('[]') }
  })
}

const ZERO: Readonly<Record<string, Json>> = { string: '', int: 0, bool: false, map: {} }

/** What the policy sees of a field that the host leaves out. */
export const zeroOf = ({ type, isList }: Field): Json => (isList ? [] : (ZERO[type] ?? null))

export const blank = (message: string): Fields =>
  Object.fromEntries(fieldsOf(message).map((field) => [field.name, zeroOf(field)]))

const PULL = 'image_guest_pull='

const mapData = (request: Fields, change: (data: Json) => Json): Fields =>
  'file_mode' in request && request.data !== undefined
    ? { ...request, data: change(request.data) }
    : request

function mapStorages(request: Fields, change: (storage: Fields) => Fields): Fields {
  const { storages } = request
  return Array.isArray(storages)
    ? { ...request, storages: storages.map(Object).map(change) }
    : request
}

/** Turns the metadata of a pull into a field, and bytes into text, so that mutations reach into them. */
export const unpack = (request: Fields): Fields =>
  mapStorages(
    mapData(request, (data) => String.fromCharCode(...Object(data))),
    (storage) => {
      const [first, ...driver_options]: string[] = Object(storage.driver_options)
      if (!first?.startsWith(PULL)) return storage
      return { ...storage, driver_options, metadata: JSON.parse(first.slice(PULL.length)).metadata }
    },
  )

export const pack = (request: Fields): Fields =>
  mapStorages(
    mapData(request, (data) => [...Buffer.from(String(data))]),
    ({ metadata = {}, ...storage }) => {
      if (Object.keys(Object(metadata)).length === 0) return storage
      const first = PULL + JSON.stringify({ metadata })
      return { ...storage, driver_options: [first, ...Object(storage.driver_options)] }
    },
  )
