/** A service's user, privileges and resources. @module */
import { planCapabilities } from '../../policy/prepare/capabilities.ts'
import { checkPod } from '../../policy/prepare/check-pod.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { canRemoveFilter } from '../../policy/prepare/ports.ts'
import { type Refuse, textOf } from '../../policy/prepare/refusals.ts'
import { NO_DEVICES, type ServiceFields } from './keys.ts'
import { type Reader, show } from './reader.ts'
import type { Node } from './yaml.ts'

/** What Kubernetes sets only for a whole pod. */
export type PodSettings = {
  sysctls: Map<string, string>
  groups: Set<number>
  graceSeconds?: number
}

const ID = /^\d{1,9}$/

/** The refusals of `release prepare`, at a line of the Compose file. */
const refuseAt =
  (reader: Reader, node: Node): Refuse =>
  (kind, _path, ...values) => {
    const { message, hint } = textOf(kind, values)
    reader.refuse(node, `${node.key}: ${message} ${hint}`)
  }

export function refuseHostAccess(reader: Reader, fields: ServiceFields): void {
  const { privileged, use_api_socket, pid, ipc, uts, cgroup, userns_mode, runtime } = fields
  if (privileged && reader.flag(privileged))
    reader.refuse(privileged, 'A privileged container would control the guest. Remove privileged.')
  if (use_api_socket && reader.flag(use_api_socket))
    reader.refuse(use_api_socket, 'use_api_socket needs Docker’s socket, and a pod has no Docker.')
  for (const node of [pid, ipc, uts, cgroup, userns_mode]) {
    const mode = reader.forDecision(node)
    // The containers of a pod share their IPC namespace in any case.
    if (node === undefined || (node === ipc && /^(?:shareable$|service:)/.test(mode))) continue
    if (/^(?:host$|service:|container:)/.test(mode))
      reader.refuse(
        node,
        `${node.key} would share a namespace with the host or another container. Remove it.`,
      )
    else reader.ignore(node)
  }
  if (runtime && /nvidia|amd|rocm|habana/i.test(reader.forDecision(runtime)))
    reader.refuse(runtime, `This runtime is for GPUs. ${NO_DEVICES}`)
  else reader.ignore(runtime)
}

/** @returns The container's `securityContext`. */
export function convertSecurity(
  reader: Reader,
  { user, cap_add, cap_drop, read_only, security_opt }: ServiceFields,
  image: ImageConfig | undefined,
): object | undefined {
  const namesIn = (node: Node | undefined): string[] =>
    reader.list(node).map((item) => reader.forManifest(item).toUpperCase().replace(/^CAP_/, ''))
  const [add, drop] = [namesIn(cap_add), namesIn(cap_drop)]
  if (cap_add) {
    const container = { name: '', image: '', securityContext: { capabilities: { add } } }
    const refuse = refuseAt(reader, cap_add)
    const strong = planCapabilities(container, false, refuse).granted.filter(canRemoveFilter)
    if (strong.length > 0)
      reader.refuse(
        cap_add,
        `With ${strong.join(', ')}, the container could open the pod’s closed ports. Remove it from cap_add.`,
      )
  }
  let isConfined = false
  for (const option of reader.list(security_opt))
    if (/^no-new-privileges(?:[:=]true)?$/.test(reader.forDecision(option))) isConfined = true
    else reader.reportDifference('ignored', `${reader.place(option.key)} ${show(option.text)}`)
  const context = {
    ...(user && convertUser(reader, user, image)),
    ...(reader.flag(read_only) && { readOnlyRootFilesystem: true }),
    ...(isConfined && { allowPrivilegeEscalation: false }),
    ...(add.length + drop.length > 0 && {
      capabilities: { ...(add.length > 0 && { add }), ...(drop.length > 0 && { drop }) },
    }),
  }
  return Object.keys(context).length > 0 ? context : undefined
}

/** Kubernetes takes only numbers, so names are looked up in the image, as Docker does. */
function convertUser(reader: Reader, node: Node, image: ImageConfig = {}): object | undefined {
  const [user = '', group = ''] = reader.forManifest(node).split(':')
  if (user === '' && group === '') return undefined
  const find = (file: string | undefined, who: string): string[] | undefined =>
    `${file ?? ''}\nroot:x:0:0`
      .split('\n')
      .map((line) => line.split(':'))
      .find(([name, , id]) => (ID.test(who) ? id : name) === who)
  const account = find(image.passwd, user || 'root')
  const uid = ID.test(user) ? user : account?.[2]
  const gid = ID.test(group) ? group : group ? find(image.group, group)?.[2] : account?.[3]
  // `release prepare` looks up the group in the image that is deployed, which may not exist yet.
  if (ID.test(user) && group === '' && account === undefined) return { runAsUser: Number(user) }
  if (ID.test(uid ?? '') && ID.test(gid ?? ''))
    return { runAsUser: Number(uid), runAsGroup: Number(gid) }
  const missing = ID.test(uid ?? '') ? `group ${show(group)}` : `user ${show(user)}`
  const cause = image.passwd
    ? `The image has no ${missing}. Correct the name`
    : `The image’s /etc/passwd cannot be read, so the ${missing} is unknown. Push the image, log in to its registry`
  return reader.refuse(node, `${cause}, or write numbers, such as "1000:1000".`)
}

export function addPodSettings(
  reader: Reader,
  { sysctls, group_add, stop_grace_period }: ServiceFields,
  pod: PodSettings,
): void {
  for (const { node: item, name, template = '' } of reader.pairs(sysctls)) {
    const node = { ...item, key: show(name) }
    const value = reader.forManifest(node, template)
    const securityContext = { sysctls: [{ name, value }] }
    checkPod({ containers: [], securityContext }, refuseAt(reader, node))
    if ((pod.sysctls.get(name) ?? value) !== value)
      reader.refuse(node, `Another service gives ${node.key} another value, and a pod has one.`)
    pod.sysctls.set(name, value)
    reader.reportDifference(
      'shared-settings',
      `${reader.place('sysctls')} (which the nodes must allow)`,
    )
  }
  for (const node of reader.list(group_add)) {
    pod.groups.add(reader.count(node))
    reader.reportDifference('shared-settings', reader.place(node.key))
  }
  if (stop_grace_period)
    pod.graceSeconds = Math.max(pod.graceSeconds ?? 0, reader.seconds(stop_grace_period))
}

const DEPLOY_KEYS = [
  'replicas',
  'resources',
  'mode',
  'endpoint_mode',
  'labels',
  'placement',
  'restart_policy',
  'rollback_config',
  'update_config',
] as const

/** @returns The container's `resources`. */
export function convertResources(
  reader: Reader,
  { deploy, scale, mem_limit, mem_reservation }: ServiceFields,
): object | undefined {
  const { replicas = scale, resources, ...others } = reader.fields(deploy, DEPLOY_KEYS)
  reader.ignore(...Object.values(others).map((one) => ({ ...one, key: `deploy.${one.key}` })))
  if (Number(reader.forDecision(replicas)) > 1) reader.reportDifference('replicas')
  const { limits, reservations } = reader.fields(resources, ['limits', 'reservations'])
  const memoryOf = (node: Node | undefined, otherwise: Node | undefined): object | undefined => {
    const keys = ['memory', 'cpus', 'pids', 'devices', 'generic_resources'] as const
    const { memory = otherwise, cpus, pids, ...devices } = reader.fields(node, keys)
    reader.ignore(cpus, pids)
    for (const one of Object.values(devices)) reader.refuse(one, `${one.key}: ${NO_DEVICES}`)
    const size = memory && reader.size(memory)
    return size ? { memory: size } : undefined
  }
  const [most, least] = [memoryOf(limits, mem_limit), memoryOf(reservations, mem_reservation)]
  return (most || least) && { ...(most && { limits: most }), ...(least && { requests: least }) }
}
