/** The app's port behind the HTTPS sidecar: which port it is, and how to close it. Pure. @module */
import { makeFinding } from '../../../policy/findings.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import {
  allContainers,
  HOOKS,
  mapContainers,
  type Pod,
  type PodContainer,
  PROBES,
} from '../../../policy/prepare/pod-spec.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Finding } from '../../../policy/types.ts'
import { SIDECAR_PORTS } from '../../built/https-sidecar.ts'

/** The guest serves attestation evidence, secrets and keys on these ports. */
const GUEST_PORTS: readonly number[] = [8006, 8009, 8010]

type Fields = Readonly<Record<string, unknown>>

const portsOf = ({ ports }: PodContainer): Fields[] => [ports ?? []].flat().map(asRecord)
const isTcp = ({ protocol }: Fields): boolean => (protocol || 'TCP') === 'TCP'

const tcpPortsOf = (pod: Pod): Fields[] => allContainers(pod).flatMap(portsOf).filter(isTcp)

export const listTcpPorts = (pod: Pod): number[] => [
  ...new Set(tcpPortsOf(pod).map(({ containerPort }) => Number(containerPort))),
]

/** @returns 3000 for port 80, if a Service publishes the pod's port 3000 as 80, and the pod declares no port 80. */
export function findPublishedTarget(
  { pod, neighbours }: Manifest,
  port: number,
): number | undefined {
  if (listTcpPorts(pod).includes(port)) return undefined
  const targets = neighbours
    .filter(({ value }) => value.kind === 'Service')
    .flatMap(({ value }) => [asRecord(value.spec).ports ?? []].flat().map(asRecord))
    .flatMap((one): unknown[] => (isTcp(one) && one.port === port ? [one.targetPort ?? port] : []))
  const target = tcpPortsOf(pod).find(
    ({ name, containerPort }) => targets.includes(containerPort) || targets.includes(name),
  )
  return target && Number(target.containerPort)
}

/**
 * @param example - How the user names the port, in the place where the domain was given.
 * @returns The port, or why there is none.
 */
export function chooseAppPort(
  pod: Pod,
  named: number | undefined,
  example: (port: number) => string,
): number | string {
  const declared = listTcpPorts(pod)
  const [first] = declared
  const port = named ?? (declared.length === 1 ? first : undefined)
  if (port === undefined)
    return `the pod declares ${first === undefined ? 'no TCP port' : `the ports ${declared.join(', ')}`}, so name the port on which the app serves HTTP: ${example(first ?? 3000)}`
  if (GUEST_PORTS.includes(port))
    return `port ${port} belongs to the guest, and would publish the app’s keys: let the app listen on another port`
  const taken = Object.values(SIDECAR_PORTS).find((one) => [port, ...declared].includes(one))
  return taken ? `the sidecar needs port ${taken}: let the app listen on another port` : port
}

/** The packet filter opens every port that a container declares, or that kubelet connects to. */
export function closePort(pod: Pod, port: number): { pod: Pod; findings: Finding[] } {
  const findings: Finding[] = []
  const closed = mapContainers(pod, (container) => {
    const ports = portsOf(container)
    const isApp = (one: Fields): boolean => isTcp(one) && one.containerPort === port
    const names = [port, ...ports.filter(isApp).flatMap(({ name }) => name ?? [])]
    const connects = (field: string, actions: unknown): boolean => {
      const opens = ['httpGet', 'tcpSocket', 'grpc']
        .map((kind) => asRecord(asRecord(actions)[kind]))
        .some((action) => !action.host && names.some((name) => name === action.port))
      const message = `Left out, because it would open port ${port}, where the host reaches the app without TLS. Delete it, or give it a port that serves nothing private.`
      const path = `pod.yaml#${container.name}.${field}`
      if (opens) findings.push(makeFinding('warn', 'PORT_WITHOUT_TLS', path, message))
      return opens
    }
    const { lifecycle } = container
    const probes = PROBES.filter((field) => connects(field, container[field]))
    const hooks = HOOKS.filter((hook) => connects(`lifecycle.${hook}`, lifecycle?.[hook]))
    const others = ports.filter((one) => !isApp(one))
    return {
      ...without(container, [...probes, ...(others.length === 0 ? ['ports'] : [])]),
      ...(others.length > 0 && { ports: others }),
      ...(lifecycle && { lifecycle: without(lifecycle, hooks) }),
    }
  })
  return { pod: closed, findings }
}

/** @param keys - Of optional fields. */
const without = <T extends object>(value: T, keys: readonly string[]): T =>
  Object.fromEntries(Object.entries(value).filter(([key]) => !keys.includes(key))) as T
