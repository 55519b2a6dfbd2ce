/** The pods whose requests are mutated: all recordings, and the forms that no recording has. */
import type { JsonObject } from '../../../../policy/json.ts'
import { dataOf } from '../../prepare/kit.ts'
import { asFromKata43, type Fields } from '../agent-requests.ts'
import { PODS, release, requestsOf } from '../kubelet-pods.ts'
import { RECORDED, recordedPolicyData } from '../recorded-pods.ts'
import { underCrio } from '../under-crio.ts'
import { device, released } from '../volume-device.ts'
import type { Label } from './mutants.ts'
import { blank, REQUEST_KINDS } from './protocol.ts'

type Request = { kind: string; request: Fields }
export type Pod = {
  /** Within one group, each change is tried only on the first request that it fits. */
  group: string
  /** The fields in which the group differs from the recordings. */
  only?: RegExp
  data: JsonObject
  requests: readonly Request[]
  kata?: '4.3'
}

function recorded(name: string, convert = (_: string, request: Fields) => request) {
  const lines = RECORDED.filter(({ recording }) => recording === name)
  const requests = lines.map(({ kind, request }) => ({ kind, request: convert(kind, request) }))
  return { data: recordedPolicyData(lines[0]?.pod ?? ''), requests }
}

/** Before Kata 3.29, the target of a link is in `data`. */
function withBytes(kind: string, request: Fields): Fields {
  const { file_type: _, symlink_target: target, ...rest } = request
  return kind === 'CopyFileRequest'
    ? { ...rest, data: [...Buffer.from(`${target ?? ''}`)] }
    : request
}

const NEIGHBOR = { ...blank('ARPNeighbor'), device: 'eth0', toIPAddress: { address: '10.88.0.1' } }

export function listPods(): Pod[] {
  const volume = released('go', device('scsi', '0:0', ''))
  const recordings = [...new Set(RECORDED.map(({ recording }) => recording))]
  const old = recorded('go-local-files', withBytes)
  return [
    ...recordings.map((name) => ({ group: 'containerd', ...recorded(name) })),
    ...PODS.map((pod) => ({
      group: 'containerd',
      data: dataOf(release(pod).policyRego),
      requests: requestsOf(pod),
    })),
    {
      group: 'containerd',
      data: volume.data,
      requests: [{ kind: 'CreateContainerRequest', request: volume.request }],
    },
    {
      group: 'CRI-O',
      only: /Annotations|pull\]\.(meta|source)|everywhere|containerenv/,
      ...recorded('rs-enc-scratch', underCrio),
    },
    {
      group: '4.3',
      only: /Annotations|pull\]\.(meta|source|driver)|everywhere/,
      kata: '4.3',
      ...recorded('rs-enc-secure', (_, one) => asFromKata43(one)),
    },
    { ...old, group: '3.28', requests: old.requests.filter(({ request }) => 'data' in request) },
    {
      group: 'containerd',
      data: { ...old.data, request_defaults: { ReadStreamRequest: true } },
      requests: [
        { kind: 'AddARPNeighborsRequest', request: { neighbors: { ARPNeighbors: [NEIGHBOR] } } },
        ...REQUEST_KINDS.map((kind) => ({ kind, request: blank(kind) })),
      ],
    },
  ]
}

const TOKEN = '/var/run/secrets/kubernetes.io/serviceaccount'
const KEYS: Readonly<Record<string, string>> = {
  Mount: 'destination',
  Storage: 'driver',
  Namespace: 'Type',
  Rlimit: 'Type',
}

/** A mount that the release lists goes by its kind; any other by its destination. */
export function labelFor(data: JsonObject): Label {
  const listed: Fields[] = Object(data.containers).flatMap(({ mounts }: Fields) => mounts)
  return (type, item) => {
    if (type === 'Storage' && item.source === 'shm') return 'shm'
    const key = String(item[KEYS[type] ?? ''] ?? '')
    const mount = listed.find(({ destination }) => type === 'Mount' && destination === key)
    if (mount === undefined) return key
    if (key === TOKEN) return 'token'
    return mount.kind === 'scratch' && mount.medium === 'Memory' ? 'memory' : String(mount.kind)
  }
}
