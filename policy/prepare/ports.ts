/** The ports that a manifest opens, and those that its images or Services expect beside them. @module */
import { finding } from '../findings.ts'
import { describePorts, isPort, MAX_OPEN_PORTS } from '../open-ports.ts'
import { STRONG_CAPABILITIES } from '../read/eigenx-data.ts'
import type { Finding } from '../types.ts'
import { planCapabilities } from './capabilities.ts'
import type { ImageConfig } from './container.ts'
import type { Manifest } from './pod.ts'
import { allContainers, HOOKS, type Pod, type PodContainer, PROBES } from './pod-spec.ts'
import { type Refuse, WHOLE_FILE } from './refusals.ts'
import { asRecord } from './resources.ts'
import { findSharedPorts, listImagePorts } from './shared-ports.ts'

/** An image can expose a range of thousands. */
const MAX_NAMED = 16

/** `port` is not validated. `path` is as in a refusal. */
type PortUse = { port: string; path: string }
type ConfigOf = (container: PodContainer) => ImageConfig | undefined

export const canRemoveFilter = (capability: string): boolean =>
  capability === 'CAP_NET_ADMIN' || STRONG_CAPABILITIES.includes(capability)

/** @returns `toml` is the line for the guard's table; empty without the packet filter. */
export function planPorts(
  manifest: Manifest,
  input: { declaredPortsOnly?: boolean; guardedStart?: boolean; helperImage?: string },
  configOf: ConfigOf,
  refuse: Refuse,
): { toml: string; findings: Finding[] } {
  const containers = allContainers(manifest.pod)
  const declared = containers.flatMap(listDeclared).map(({ port }) => port)
  const shared = reportShared(manifest.pod, configOf)
  if (input.declaredPortsOnly !== true)
    return {
      toml: '',
      findings: [...shared, ...reportExposed('PORT_UNDECLARED', containers, declared, configOf)],
    }

  if (input.helperImage !== undefined) refuse('filter-unavailable', WHOLE_FILE)
  else if (input.guardedStart !== true) refuse('filter-unguarded', WHOLE_FILE)
  for (const container of containers) {
    const strong = planCapabilities(container, false, () => {}).granted.filter(canRemoveFilter)
    const path = `${container.name}.securityContext.capabilities.add`
    if (strong.length > 0) refuse('filter-removable', path, strong.join(', '))
  }
  const uses = listPortUses(manifest.pod)
  for (const { port, path } of uses) if (!isPort(port)) refuse('port-invalid', path)
  const open = [...new Set(uses.map(({ port }) => port))]
    .sort()
    .sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10))
  if (open.length > MAX_OPEN_PORTS) refuse('too-many-ports', 'spec.containers', MAX_OPEN_PORTS)
  const proxiedTo = (app: PodContainer): string[] =>
    containers.filter((one) => one !== app).flatMap((one) => proxiedPortOf(one) ?? [])
  return {
    toml: `open_ports = ${JSON.stringify(open)}\n`,
    findings: [
      ...shared,
      finding(
        'OPEN_PORTS',
        'pod.yaml#spec.containers',
        describePorts(open, listPortCauses(manifest.pod)),
      ),
      ...uses
        .filter(({ port }) => !declared.includes(port))
        .map(({ port, path }) => finding('PROBE_PORT_OPEN', `pod.yaml#${path}`, port)),
      ...containers.flatMap((one) => reportBypasses(one, uses)),
      ...containers.flatMap((one) =>
        reportExposed('PORT_CLOSED', [one], [...open, ...proxiedTo(one)], configOf),
      ),
      ...listServiceTargets(manifest)
        .filter(({ port }) => isPort(port) && !open.includes(port))
        .map(({ port, path }) => finding('SERVICE_PORT_CLOSED', `pod.yaml#${path}`, port)),
    ],
  }
}

/** Every port to which the pod expects connections from outside. */
export const listPortUses = (pod: Pod): PortUse[] =>
  allContainers(pod).flatMap((one) => [...listDeclared(one), ...listProbed(one)])

/** By port, such as `db` for a declared port, and `db.readinessProbe` for a probed one. */
export function listPortCauses(pod: Pod): Record<string, string> {
  const causes: Record<string, Set<string>> = {}
  for (const { port, path } of listPortUses(pod))
    causes[port] = (causes[port] ?? new Set()).add(path.replace(/\.ports\[\d+]$/, ''))
  return Object.fromEntries(
    Object.entries(causes).map(([port, paths]) => [port, [...paths].join(', ')]),
  )
}

const recordsOf = (list: unknown): Readonly<Record<string, unknown>>[] =>
  [list ?? []].flat().map(asRecord)

function portOf(number: unknown, protocol?: unknown): string {
  const name = protocol || 'TCP'
  return typeof number === 'number' && typeof name === 'string'
    ? `${number}/${name.toLowerCase()}`
    : ''
}

function listDeclared({ name, ports }: PodContainer): PortUse[] {
  return recordsOf(ports).map(({ containerPort, protocol }, index) => ({
    port: portOf(containerPort, protocol),
    path: `${name}.ports[${index}]`,
  }))
}

/** kubelet connects from the node, and always by TCP. With `host`, it connects to another machine. */
function listProbed(container: PodContainer): PortUse[] {
  const actions = [
    ...PROBES.flatMap((field) =>
      ['httpGet', 'tcpSocket', 'grpc'].map((kind) => [field, container[field]?.[kind]] as const),
    ),
    ...HOOKS.map((hook) => [`lifecycle.${hook}`, container.lifecycle?.[hook]?.httpGet] as const),
  ]
  return actions.flatMap(([field, action]) => {
    const { port, host } = asRecord(action)
    if (port === undefined || host) return []
    const named = recordsOf(container.ports).find(({ name }) => name === port)
    return { port: portOf(named?.containerPort ?? port), path: `${container.name}.${field}` }
  })
}

function listServiceTargets({ neighbours, template }: Manifest): PortUse[] {
  const labels = asRecord(asRecord(template.value.metadata).labels)
  return neighbours.flatMap(({ value: { kind, spec } }) => {
    const { selector, ports } = asRecord(spec)
    const wanted = Object.entries(asRecord(selector))
    const isOwn = wanted.length > 0 && wanted.every(([name, value]) => labels[name] === value)
    if (kind !== 'Service' || !isOwn) return []
    return recordsOf(ports).map(({ port, targetPort, protocol }, index) => ({
      port: portOf(targetPort || port, protocol),
      path: `Service.spec.ports[${index}]`,
    }))
  })
}

/** An init container that runs to its end has left its ports before the others start. */
function reportShared(pod: Pod, configOf: ConfigOf): Finding[] {
  const listeners = allContainers(pod)
    .filter((one) => pod.containers.includes(one) || one.restartPolicy === 'Always')
    .map((one) => ({
      name: one.name,
      ports: [
        ...listDeclared(one).map(({ port }) => port),
        ...listImagePorts(configOf(one), one.command?.[0]),
      ].filter(isPort),
    }))
  return findSharedPorts(listeners).map(({ port, names }) =>
    finding('PORT_SHARED', 'pod.yaml#spec.containers', port, names.join(' and ')),
  )
}

/** The HTTPS sidecar is known by its two required variables. */
function proxiedPortOf({ env = [] }: PodContainer): string | undefined {
  const values = new Map(env.map((variable) => [variable.name, variable.value]))
  return values.has('DOMAIN') ? `${values.get('APP_PORT')}/tcp` : undefined
}

function reportBypasses(container: PodContainer, uses: readonly PortUse[]): Finding[] {
  const proxied = proxiedPortOf(container)
  return uses
    .filter(({ port, path }) => port === proxied && !path.startsWith(`${container.name}.`))
    .map(({ port, path }) => finding('PORT_WITHOUT_TLS', `pod.yaml#${path}`, port))
}

function reportExposed(
  kind: 'PORT_UNDECLARED' | 'PORT_CLOSED',
  containers: readonly PodContainer[],
  known: readonly string[],
  configOf: ConfigOf,
): Finding[] {
  return containers.flatMap((container) => {
    const others = configOf(container)?.exposedPorts?.filter((port) => !known.includes(port)) ?? []
    if (others.length === 0) return []
    const more = others.length > MAX_NAMED ? ` and ${others.length - MAX_NAMED} more` : ''
    const named = others.slice(0, MAX_NAMED).join(', ') + more
    return finding(kind, `pod.yaml#${container.name}.ports`, named)
  })
}
