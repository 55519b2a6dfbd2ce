/** Configuration files and command lines of Kubernetes and containerd on the test node. @module */
import { stringify } from 'smol-toml'
import { PROGRAMS } from './namespaces.ts'
import { REGISTRY } from './registry.ts'

/** As in node.sh. */
export const NODE_ADDRESS = '10.200.0.1'
const POD_RANGE = '10.88.0.0/24'
const CONTAINERD = '/run/containerd/containerd.sock'
export const CTR: readonly string[] = ['ctr', '--address', CONTAINERD, '--namespace', 'k8s.io']

/** By handler name, the settings of containerd's `runtimes` table. */
export type Runtimes = Readonly<Record<string, Readonly<Record<string, unknown>>>>

const words = (text: string): string[] => text.trim().split(/\s+/)

/** One certificate is the CA and serves all addresses. */
export const MAKE_KEYS: readonly string[][] = [
  words(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=node
    -addext subjectAltName=IP:${NODE_ADDRESS},IP:10.96.0.1 -keyout tls.key -out tls.crt`),
  words('openssl ecparam -genkey -name prime256v1 -noout -out service-accounts.key'),
]

type Daemon =
  'etcd' | 'containerd' | 'apiserver' | 'controllers' | 'scheduler' | 'kubelet' | 'proxy'

export const DAEMONS: Readonly<Record<Daemon, string[]>> = {
  etcd: words(`etcd --data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379
    --advertise-client-urls http://127.0.0.1:2379`),
  containerd: words('containerd --config containerd.toml'),
  // The watch cache needs progress notifications, which conda-forge's etcd 3.4 does not send.
  apiserver: words(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --watch-cache=false
    --advertise-address ${NODE_ADDRESS} --service-cluster-ip-range 10.96.0.0/16
    --tls-cert-file tls.crt --tls-private-key-file tls.key --token-auth-file tokens.csv
    --authorization-mode RBAC --kubelet-preferred-address-types InternalIP
    --service-account-key-file service-accounts.key
    --service-account-signing-key-file service-accounts.key
    --service-account-issuer https://kubernetes.default.svc`),
  controllers: words(`kube-controller-manager --kubeconfig kubeconfig --leader-elect=false
    --secure-port 0 --root-ca-file tls.crt --service-account-private-key-file service-accounts.key
    --flex-volume-plugin-dir /run/flex --node-monitor-period 1s --node-monitor-grace-period 300s`),
  scheduler: words('kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0'),
  kubelet: words(`kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip ${NODE_ADDRESS}`),
  // The conntrack limits are the machine's, and stay as they are.
  proxy: words(`kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --cluster-cidr ${POD_RANGE}
    --oom-score-adj 0 --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0
    --conntrack-tcp-timeout-close-wait 0`),
}

const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  containerRuntimeEndpoint: `unix://${CONTAINERD}`,
  cgroupDriver: 'cgroupfs',
  failCgroupV1: false,
  failSwapOn: false,
  oomScoreAdj: 0,
  maxOpenFiles: 4096,
  makeIPTablesUtilChains: false,
  volumePluginDir: '/run/flex',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  clusterDNS: ['10.96.0.10'],
  clusterDomain: 'cluster.local',
  evictionHard: {
    'memory.available': '1Mi',
    'nodefs.available': '1Mi',
    'imagefs.available': '1Mi',
  },
  imageGCHighThresholdPercent: 100,
  // By default, pulls beyond a burst of ten fail and are repeated after ten seconds.
  registryPullQPS: 0,
}

const POD_NETWORK = {
  cniVersion: '1.0.0',
  name: 'pods',
  plugins: [
    {
      type: 'bridge',
      bridge: 'cni0',
      isDefaultGateway: true,
      hairpinMode: true,
      ipMasq: false,
      ipam: { type: 'host-local', subnet: POD_RANGE, dataDir: '/run/cni-ipam' },
    },
  ],
}

/** By name in `folder`. Every component acts as one administrator. */
export function configFiles(
  folder: string,
  token: string,
  runtimes: Runtimes,
): Record<string, string> {
  const server = { server: `https://${NODE_ADDRESS}:6443`, 'certificate-authority': 'tls.crt' }
  return {
    'tokens.csv': `${token},admin,admin,system:masters\n`,
    kubeconfig: JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: server }],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    }),
    'kubelet.yaml': JSON.stringify(KUBELET),
    'pods.conflist': JSON.stringify(POD_NETWORK),
    'containerd.toml': stringify({
      version: 3,
      plugins: {
        'io.containerd.cri.v1.images': { pinned_images: { sandbox: `${REGISTRY}/pause:latest` } },
        'io.containerd.cri.v1.runtime': {
          disable_apparmor: true,
          restrict_oom_score_adj: true,
          disable_hugetlb_controller: true,
          cni: { bin_dirs: [`${PROGRAMS}/conda/lib/cni`], conf_dir: folder },
          containerd: {
            runtimes: { runc: { runtime_type: 'io.containerd.runc.v2' }, ...runtimes },
          },
        },
      },
    }),
  }
}
