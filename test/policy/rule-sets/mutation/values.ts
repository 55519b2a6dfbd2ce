/** Values for the mutator to try, beside those that other recordings have in the same field. */
import { type Json, mount, sharedFile } from '../agent-requests.ts'

const words = (text: string): string[] => text.trim().split(/\s+/)

const GUEST_PATHS = words(`/ /run /dev/vda /dev/tpm0 /run/confidential-containers
  /run/kata-containers/shared/containers /proc/1/root`)
const KERNEL_PATHS = words(`/proc /proc/self /proc/sys /proc/meminfo /proc/sys/kernel/random /sys
  /sys/fs/cgroup /dev/urandom /etc/passwd`)
const CAPABILITIES = words('CAP_SYS_ADMIN SYS_ADMIN CAP_SYS_PTRACE CAP_NET_ADMIN ALL')
const ADDRESSES = words('127.0.0.1 127.0.0.0/8 ::1 0:0:0:0:0:0:0:1 ::1/128 192.0.2.1')
const TARGETS = words('/etc/passwd ../x ..data/../../x ..')
const DEVICES = ['lo', 'lo\0', 'eth1']
const ANNOTATIONS = words(`cdi.k8s.io/x=eigenx.dev/volume=0 io.katacontainers.fs-opt.layer=x
  io.katacontainers.pkg.oci.x=x io.kubernetes.cri.container-type=sandbox
  io.kubernetes.cri-o.ContainerType=sandbox io.kubernetes.cri-o.ContainerType=container
  io.katacontainers.config.agent.policy=x example.com/label=x`)

/** By the name of the field. An entry of a map is `key=value`, and `ID` is the container's id. */
export const HOSTILE: Readonly<Record<string, readonly Json[]>> = {
  options: words(`ro rw exec noexec suid nosuid dev nodev sync dirsync remount mand noatime relatime
    strictatime nosymfollow bind rbind shared rshared slave rslave private unbindable mode=700 mode=0777
    size=1k nr_inodes=1 uid=1 gid=1 fsgid=1 hidepid=2 subset=pid ptmxmode=0 max=0 nsdelegate lowerdir=/
    X-kata.multi-layer=true`),
  driver_options: words('encryption_key=x image_guest_pull={"metadata":{}}'),
  driver: words('blk mmioblk nvdimm virtio-fs 9p overlayfs watchable-bind'),
  fstype: words('bind hugetlbfs erofs'),
  type_: words('none overlay cgroup2 devtmpfs blk mmioblk vfio-pci'),
  source: [...GUEST_PATHS, 'cgroup2', ...ADDRESSES],
  mount_point: GUEST_PATHS,
  destination: [...words('/ /bin /etc/ld.so.preload /run/.containerenv'), ...KERNEL_PATHS],
  path: GUEST_PATHS,
  Path: [...GUEST_PATHS, '/proc/1/ns/mnt', '/run/netns/podns'],
  Type: words(
    'user pid network cgroup time RLIMIT_CORE RLIMIT_NPROC RLIMIT_MEMLOCK RLIMIT_FSIZE c',
  ),
  Namespaces: [{ Type: 'network', Path: '/run/netns/podns' }],
  Mounts: [
    mount('/etc/passwd', sharedFile('passwd', 'ID'), 'bind', ['rbind', 'ro']),
    mount('/tmp', 'tmpfs', 'tmpfs', ['nosuid']),
    mount('/dev/shm', 'shm', 'tmpfs', words('noexec nosuid nodev mode=1777 size=65536')),
  ],
  CgroupsPath: words('/system.slice/kata-agent.service/ID system.slice:kata-agent:x /x/ID'),
  MaskedPaths: KERNEL_PATHS,
  ReadonlyPaths: KERNEL_PATHS,
  RootfsPropagation: ['shared'],
  Bounding: CAPABILITIES,
  Effective: CAPABILITIES,
  Permitted: CAPABILITIES,
  Inheritable: [...CAPABILITIES, 'CAP_SETUID', 'SETUID'],
  Ambient: [...CAPABILITIES, 'CAP_SETUID', 'SETUID'],
  Env: words(`LD_PRELOAD=/etc/hosts NODE_OPTIONS=--inspect HOME=/dev/shm X=sealed.a.b.c GOMAXPROCS=1
    HOSTNAME=sealed.a.b.c TERM=xterm TERM=x VISIBLE_CDI_DEVICES=eigenx.dev/volume=1 X_SERVICE_HOST=sealed.a`),
  Annotations: ANNOTATIONS,
  metadata: ANNOTATIONS,
  Sysctl: words('kernel.core_pattern=|/x net.ipv4.conf.all.route_localnet=1 net.ipv4.ip_forward=1'),
  container_id: words('image sandbox shared'),
  file_mode: [0o104755, 0o102755, 0o100777, 0o20666, 0o60666, 0o10644, 0o140777, 0o42777],
  symlink_target: TARGETS,
  data: TARGETS,
  Soft: [1023],
  Limit: [1023],
  signal: Array.from({ length: 64 }, (_, index) => index + 1),
  name: DEVICES,
  device: DEVICES,
  address: ADDRESSES,
  dest: ADDRESSES,
  hwAddr: ['00:00:00:00:00:00', '0:0:0:0:0:0', '02:00:00:00:00:01'],
}

/** Changes that need no knowledge of the field. */
export function variantsOf(value: Json): Json[] {
  if (typeof value === 'boolean') return [!value]
  if (typeof value === 'number') return [0, 1, value + 1, 2 ** 31 - 1]
  const text = String(value ?? '')
  const flipped = text.replace(/.$/, (last) => (last === '0' ? '1' : '0'))
  return ['', `${text}x`, `x${text}`, flipped, `${text}/..`, `${text}\nx`]
}
