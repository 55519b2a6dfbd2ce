/**
 * Everything that the host may change in a request that our rules admit, with the reason why that is
 * acceptable. The review is model-labelled: a language model read kata-agent 4.1 for each entry.
 *
 * Add an entry only if no rule can tell the change from what a genuine node sends, and bound it as
 * closely as you can. If the app can notice the change, the entry belongs under a row of `HOST_CAN`.
 */

export type Choice = {
  /** The requests, as `Admitted` names them. */
  of: readonly string[]
  /** Each `*` stands for any text, and `|` separates fields. */
  field: string
  /** Without it, any change. See `Change`. */
  change?: RegExp
  reason: string
}

const APP = ['CreateContainer']
const CREATE = ['CreateContainer', 'pause']
const EXEC = ['ExecProcess']
const PROCESS = [...CREATE, ...EXEC]
const COPY = ['CopyFile', 'link']

const POD_FILES = ['hosts', 'hostname', 'resolv.conf']
  .map((name) => `/etc/${name}`)
  .concat('/dev/termination-log', '/run/.containerenv')
const mounts = (labels: readonly string[], field: string): string =>
  labels.map((label) => `OCI.Mounts[${label}].${field}`).join('|')
const VOLUMES = ['scratch', 'memory', 'persistent']
const COPIES = [...POD_FILES, 'files', 'file', 'token', 'image_volume']

const SHARED = '/run/kata-containers/shared/containers'
const COPY_PATH = `${SHARED}/[a-z0-9]+-[0-9a-f]{16}-[\\w.-]+`
const IN_MEMORY = `(/run/kata-containers/sandbox/ephemeral|${SHARED}/(passthrough/)?\\w+/rootfs/local)/[a-z0-9-]+`
const ON_DISK = '/run/kata-containers/sandbox/storage/[\\w=-]+'
const setTo = (pattern: string): RegExp => new RegExp(`^=(${pattern})$`)

/**
 * The rows of the table "The host can" in docs/reference/manifests-and-agent-policy.md. A row without
 * choices is about the order of requests, which `state.test.ts` covers.
 */
export const HOST_CAN: Readonly<Record<string, readonly Choice[]>> = {
  'choose how often containers start, and skip or reorder init containers': [
    {
      of: ['StartContainer'],
      field: 'container_id',
      reason: 'It names a container whose creation was admitted, and whose turn it is.',
    },
  ],
  'up to Kata 4.2, start a container beside one whose removal it has interrupted': [],
  'swap the images of a pod, with `--allow-image-swap`': [],
  'stop any container, with SIGTERM, SIGKILL, SIGINT, SIGQUIT or SIGWINCH': [
    {
      of: ['SignalProcess'],
      field: 'signal',
      change: /^=(2|3|9|15|28)$/,
      reason: 'Images name these as their stop signal.',
    },
    {
      of: ['SignalProcess', 'RemoveContainer'],
      field: 'container_id|exec_id|timeout',
      reason: 'The host can also stop the whole VM.',
    },
  ],
  'read exit codes and resource usage, all output with `--allow-logs`, and its ciphertext with `--logs-to`':
    [
      {
        of: ['WaitProcess', 'StatsContainer', 'ReadStream'],
        field: 'container_id|exec_id|len',
        reason:
          'kubelet needs them of every container. The data decides whether output is readable.',
      },
    ],
  'set CPU, memory and huge page limits, the OOM score and the size of `/dev/shm`': [
    {
      of: CREATE,
      field:
        'OCI.Linux.Resources.CPU.*|OCI.Linux.Resources.Memory.*|OCI.Linux.Resources.HugepageLimits',
      reason: 'Resources are no part of a release, and the host already sizes the VM.',
    },
    {
      of: PROCESS,
      field: '*rocess.OOMScoreAdj',
      reason: "kubelet computes it from the node's memory. It only selects what is killed.",
    },
    {
      of: ['CreateSandbox'],
      field: 'storages[shm].options',
      change: /^[+-]size=\d+k?$/,
      reason: 'The size of /dev/shm is a setting of the node.',
    },
    { of: ['OnlineCPUMem'], field: '*', reason: 'The runtime adds CPUs and memory with it.' },
  ],
  'set the rlimits `NOFILE` and `NPROC` from 1,024 and `MEMLOCK` from 64 KiB, and a PID limit from 1,024':
    [
      {
        of: PROCESS,
        field: '*rocess.Rlimits',
        change: /^([+-]RLIMIT_(NOFILE|NPROC|MEMLOCK)|repeated)$/,
        reason: 'Nodes differ in which of the three they set.',
      },
      {
        of: PROCESS,
        field: '*rocess.Rlimits[*].Soft|OCI.Linux.Resources.Pids.Limit',
        change: /^=(102[4-9]|\d{5,})$/,
        reason: 'Nodes differ, and ordinary programs work from this floor.',
      },
      {
        of: PROCESS,
        field: '*rocess.Rlimits[*].Hard',
        reason: 'Below the soft limit, the kernel refuses it and the process does not start.',
      },
    ],
  'omit capabilities and supplementary groups, and add groups to a container that runs as root': [
    {
      of: APP,
      field: ['Bounding', 'Effective', 'Permitted'].map((set) => `*.Capabilities.${set}`).join('|'),
      change:
        /^(-.*|\+(CAP_)?(CHOWN|DAC_OVERRIDE|FSETID|FOWNER|MKNOD|NET_RAW|SET[GU]ID|SET[FP]CAP|NET_BIND_SERVICE|SYS_CHROOT|KILL|AUDIT_WRITE))$/,
      reason:
        'CRI-O grants fewer than containerd. An added one is a released one, spelt the other way.',
    },
    {
      of: [...APP, ...EXEC],
      field: '*rocess.User.AdditionalGids',
      change: /^(-\d+|\+\d+ as root)$/,
      reason: "They come from the image's /etc/group, which a node may or may not have read.",
    },
  ],
  'turn `allowPrivilegeEscalation: false` off for exec probes and hooks': [
    {
      of: EXEC,
      field: 'process.NoNewPrivileges',
      reason: 'The runtimes do not pass on the setting of the container.',
    },
  ],
  'choose the host name, the variables of Services and the values that the cluster fills, and add `TERM=xterm` and `GOMAXPROCS`':
    [
      {
        of: [...CREATE, 'CreateSandbox'],
        field: 'OCI.Hostname|hostname',
        reason: 'A controller names the pod after the release was made.',
      },
      {
        of: PROCESS,
        field: '*rocess.Env',
        change:
          /^[+-](HOSTNAME=(?!sealed\.)[\w.-]*|TERM=xterm|GOMAXPROCS=\d+|\w+_(SERVICE_HOST|SERVICE_PORT\w*|PORT\w*)=((tcp|udp)(:\/\/[\da-f.:]+)?|[\da-f.:]+))$/,
        reason: 'kubelet and CRI-O add these. No value can be a path, an option or a sealed value.',
      },
      {
        of: [...APP, ...EXEC],
        field: '*rocess.Env',
        change: /^[+-]\w+=(?!sealed\.)([A-Za-z0-9][\w.:,-]*)? \(filled\)$/,
        reason: 'The downward API fills them, and the rules hold each to its shape.',
      },
    ],
  'control the network and DNS, and write or omit `/etc/hosts`, `/etc/hostname` and `/etc/resolv.conf`':
    [
      { of: ['CreateSandbox'], field: 'dns', reason: 'The host carries every DNS packet anyway.' },
      {
        of: ['UpdateInterface', 'UpdateRoutes', 'AddARPNeighbors'],
        field: '*.name|*.device',
        change: /^=(?!lo$)[\w.-]*$/,
        reason: 'CNI plugins name the devices. The loopback device is out of reach.',
      },
      {
        of: ['UpdateInterface', 'UpdateRoutes', 'AddARPNeighbors'],
        field: '*.address|*.dest|*.source|*.hwAddr',
        change: /^=(?!127\.|[0:]+1(\/|$)|[0:]+:0+$)/,
        reason: "CNI plugins choose the addresses. None is the loopback device's.",
      },
      {
        of: ['UpdateInterface', 'UpdateRoutes', 'AddARPNeighbors'],
        field:
          '*.IPAddresses|*.Routes|*.ARPNeighbors|*.family|*.mask|*.mtu|*flags|*.devicePath|*.type_|*.gateway|*.scope|*.lladdr|*.state',
        reason: 'They affect only devices whose other end the host holds.',
      },
      {
        of: CREATE,
        field: 'OCI.Linux.Namespaces',
        change: /^[+-]network$/,
        reason: "Peer pods name the pod's network namespace, and other guests have none.",
      },
      {
        of: CREATE,
        field: 'OCI.Mounts',
        change: new RegExp(`^[+-](${POD_FILES.join('|')})$`),
        reason: 'Engines differ in which they mount, and the host writes their content anyway.',
      },
      {
        of: CREATE,
        field: mounts(POD_FILES, 'options'),
        change: /^[+-](ro|nosuid|noexec|nodev)$/,
        reason: 'Engines differ, and these files hold no programs or data of the app.',
      },
    ],
  "omit the manifest's sysctls, and allow low ports and `ping` for all users": [
    {
      of: CREATE,
      field: 'OCI.Linux.Sysctl',
      change: /^(-.*|\+net\.ipv4\.(ip_unprivileged_port_start=0|ping_group_range=0 2147483647))$/,
      reason:
        'Engines set sysctls on the pause container, whose creation the host can make fail. containerd adds these two.',
    },
  ],
  'write the files of unpinned ConfigMap and Secret volumes at any time, and choose their owners and modes, and those of an image’s `VOLUME`':
    [
      {
        of: COPY,
        field: 'path',
        change: setTo(`${COPY_PATH}(/(?!\\.\\.?(/|$))[^/]+)*`),
        reason: 'The host has the content. The path stays inside a copy.',
      },
      {
        of: ['CopyFile'],
        field: 'data|file_size|offset|dir_mode|uid|gid',
        reason: 'The host has the content, and `fsGroup` sets the owner.',
      },
      {
        of: ['link'],
        field: 'symlink_target|data',
        change: /^=\.\.[^/](?!(.*\/)?(?<=\/)\.\.(\/|$))/s,
        reason: 'kubelet updates a volume through links. They stay inside it.',
      },
      {
        of: COPY,
        field: 'file_mode',
        change: /^=0(4[0-7]{4}|100[0-7]{3}|12[0-7]{4})$/,
        reason:
          '`defaultMode` sets it. It is a folder, a link or a file without the setuid and setgid bits.',
      },
    ],
  "omit the service account token, an image's empty `VOLUME`, `/dev/mqueue` and `/sys/fs/cgroup`": [
    {
      of: CREATE,
      field: 'OCI.Mounts',
      change: /^[+-](token|image_volume|\/dev\/mqueue|\/sys\/fs\/cgroup)$/,
      reason: 'A service account can turn its token off, and engines differ in the others.',
    },
  ],
  'cover a mount with an outer volume whose path is spelled differently, such as `/run/app/a` with `/var/run/app`. `release prepare` warns of such paths, and refuses them for pinned files':
    [
      {
        of: CREATE,
        field: 'OCI.Mounts',
        change: /^reordered$/,
        reason:
          'The rules compare paths as text. In that sense no later mount covers a required one.',
      },
    ],
  'give a container a `/dev/shm` of its own': [
    {
      of: CREATE,
      field: 'OCI.Mounts[/dev/shm].*',
      change: /^(=shm|=tmpfs|-rbind|\+(noexec|nosuid|nodev|mode=1777|size=\d+))$/,
      reason: "The Go runtime does so where the pod's shared memory has no size.",
    },
  ],
  'choose the group of an `emptyDir`, and keep one without `medium: Memory` in memory or on an encrypted disk':
    [
      {
        of: APP,
        field: 'storages[ephemeral].options|storages[local].options',
        change: /^[+-]fsgid=\d+$/,
        reason: 'It is the `fsGroup`. Every user can write the folder with any group.',
      },
      {
        of: APP,
        field: 'storages[scsi].fs_group.*',
        reason: "It is the `fsGroup`, and one of the container's groups unless that runs as root.",
      },
      {
        of: APP,
        field: `${mounts(['scratch'], 'source')}|storages[scsi].mount_point`,
        change: setTo(`${IN_MEMORY}|${ON_DISK}`),
        reason: "The runtime's `emptydir_mode` decides. All containers get the same place.",
      },
      {
        of: APP,
        field: 'storages',
        change: /^[+-](ephemeral|local|scsi)$/,
        reason: 'A storage comes and goes with the source of a mount, which has its own entry.',
      },
      {
        of: APP,
        field: 'storages[scsi].source|storages[scsi].driver_options',
        change: /^(=\d+:\d+|-create_filesystem)$/,
        reason:
          'The agent encrypts and formats whichever disk it gets. Older runtimes omit the option.',
      },
    ],
  'choose the disk of a persistent volume, and who in the container can open it, still encrypted': [
    {
      of: APP,
      field:
        'devices[].id|devices[].type_|devices[].vm_path|*.Devices[].FileMode|*.Devices[].UID|*.Devices[].GID',
      reason: 'The node attaches the disk, and the host reads and writes its ciphertext anyway.',
    },
  ],
  'hide or write-protect further files in `/proc` and `/sys`, and show those that kubelet hides, except `kcore` and `keys`':
    [
      {
        of: CREATE,
        field: 'OCI.Linux.MaskedPaths',
        change: /^(-(?!\/proc\/(kcore|keys)$).*|\+\/(proc\/(?!(self|sys)$)[a-z_-]+|sys\/[\w/-]+))$/,
        reason: 'The list grows with Kubernetes versions, and depends on the CPUs of the node.',
      },
      {
        of: CREATE,
        field: 'OCI.Linux.ReadonlyPaths',
        change: /^\+\/(proc\/[a-z_-]+|sys\/[\w/-]+)$/,
        reason: 'A later kubelet may protect more. No file of the image is among them.',
      },
    ],
}

/** Changes that no program of the release can notice, or that only make the request fail. */
export const WITHOUT_EFFECT: readonly Choice[] = [
  {
    of: [...PROCESS, 'CreateSandbox', 'UpdateInterface', 'UpdateRoutes', 'AddARPNeighbors'],
    field:
      '*.options|*.driver_options|*Paths|*.Capabilities.*|*.AdditionalGids|*.Namespaces|storages|*.Rlimits',
    change: /^(reordered|repeated)$/,
    reason: 'These lists are sets, and no two admitted options contradict each other.',
  },
  {
    of: PROCESS,
    field: '*rocess.Env',
    change: /^reordered$/,
    reason: 'Each name counts once.',
  },
  {
    of: [...APP, ...EXEC],
    field: '*rocess.Env',
    change: /^(repeated|[+-].* \(overridden\))$/,
    reason: "containerd sends the image's value before the manifest's, which replaces it.",
  },
  {
    of: ['pause'],
    field: 'OCI.Process.*',
    reason: 'The agent replaces the whole process with that of its own pause bundle.',
  },
  {
    of: ['pause'],
    field: 'OCI.Root.Readonly|OCI.Mounts|OCI.Linux.MaskedPaths|OCI.Linux.ReadonlyPaths',
    change: /^(=false|-.*)$/,
    reason: 'The pause program opens no file, and CRI-O protects no paths for it.',
  },
  {
    of: [...PROCESS, 'CreateSandbox'],
    field: 'container_id|exec_id|sandbox_id|OCI.Root.Path|storages[image_guest_pull].mount_point',
    reason: 'Engines choose random ids. The root is named after the id, which is used once.',
  },
  {
    of: CREATE,
    field: 'OCI.Linux.CgroupsPath',
    change: /^=(|[\w/.:-]*[0-9a-f]{63}\w*)$/,
    reason: "It ends with the container's id, so no other process is in that cgroup.",
  },
  {
    of: CREATE,
    field: mounts(COPIES, 'source'),
    change: setTo(COPY_PATH),
    reason: 'The runtime gives each copy a random name.',
  },
  {
    of: APP,
    field: mounts(['memory', 'persistent'], 'source'),
    change: setTo(IN_MEMORY),
    reason: "Both places are in the guest's memory.",
  },
  {
    of: CREATE,
    field: `${mounts([...COPIES, ...VOLUMES], 'options')}|${mounts(VOLUMES, 'type_')}`,
    change: /^([+-](r?bind|r?private|rw)|=bind|=local)$/,
    reason:
      'Engines spell a private bind mount differently. No source has mounts below it, and a mount is writable without `rw`.',
  },
  {
    of: CREATE,
    field: 'OCI.Mounts[/sys/fs/cgroup].*',
    change: /^(=cgroup2|[+-](relatime|nsdelegate|memory_recursiveprot))$/,
    reason: 'The mount stays read-only, and the guest has mounted the hierarchy before.',
  },
  {
    of: CREATE,
    field: 'OCI.Mounts[/dev].options',
    change: /^\+noexec$/,
    reason: 'Some engines set it, and /dev holds no programs.',
  },
  {
    of: CREATE,
    field: 'OCI.Linux.Namespaces',
    change: /^[+-](pid|cgroup|mount|mnt)$/,
    reason: 'The agent adds the first two itself, and the last two are one namespace.',
  },
  {
    of: CREATE,
    field: 'OCI.Annotations|storages[image_guest_pull].metadata',
    change: /^(-|reordered|\+(?!cdi\.k8s\.io\/))/,
    reason:
      'Of annotations the agent acts only on CDI requests and the container type, which the rules compare.',
  },
  {
    of: CREATE,
    field: 'storages[image_guest_pull].metadata',
    change: /^\+cdi\.k8s\.io\//,
    reason: 'Of the metadata the agent reads only the container type.',
  },
  {
    of: PROCESS,
    field: 'OCI.Version|*rocess.ApparmorProfile|*rocess.ConsoleSize.*',
    reason: 'The agent does not read them.',
  },
  {
    of: APP,
    field: 'OCI.Linux.Devices[].Major|OCI.Linux.Devices[].Minor',
    reason: 'The agent replaces them with the numbers of the attached disk.',
  },
  {
    of: ['CreateSandbox'],
    field: 'storages',
    change: /^[+-]shm$/,
    reason: 'Without this storage, no container that shares /dev/shm starts.',
  },
  {
    of: ['CopyFile'],
    field: 'file_type|symlink_target',
    reason: 'The agent derives both from the mode, so the host cannot set them.',
  },
  {
    of: ['link'],
    field: 'file_type|file_size|offset|dir_mode|uid|gid',
    reason: 'They do not change where a link leads.',
  },
  {
    of: ['GuestDetails'],
    field: '*',
    reason: "They select facts about the guest's memory blocks.",
  },
]
