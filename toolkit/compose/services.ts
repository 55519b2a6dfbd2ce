/** Which services run, under which names, and in which order. @module */
import { readServiceFields, type ServiceFields } from './keys.ts'
import { type Reader, show } from './reader.ts'
import type { Node } from './yaml.ts'

const MAX_SERVICES = 32
const MAX_LABEL = 60
const CONDITIONS = ['service_started', 'service_healthy', 'service_completed_successfully']

export type Service = {
  name: string
  /** A DNS label. */
  container: string
  node: Node
  fields: ServiceFields
  reader: Reader
  /** A dependency is a native sidecar, or an init container if it must complete. */
  role: 'main' | 'sidecar' | 'init'
  /** A service waits until this one is healthy. */
  mustBeHealthy: boolean
  dependencies: Service[]
}

type Dependency = { node: Node; name: string; condition: string; isRequired: boolean }

/** @returns Each service after its dependencies, and otherwise in the file's order. */
export function listServices(root: Reader, nodes: readonly Node[]): Service[] {
  const labels = new Set<string>()
  const services = new Map<string, Service>()
  for (const node of nodes.filter((one) => isActive(root.forService(one.key), one))) {
    const reader = root.forService(node.key)
    if (services.size === MAX_SERVICES) {
      reader.refuse(node, `A pod has at most ${MAX_SERVICES} containers.`)
      break
    }
    if (!/^[\w.-]+$/.test(node.key))
      reader.refuse(node, 'A service’s name has only letters, digits and ._-')
    const container = uniqueName(toLabel(node.key), labels)
    if (container !== node.key)
      reader.reportDifference('renamed', `${container} for ${reader.service}`)
    const fields = readServiceFields(reader, node)
    const service = { name: node.key, container, node, fields, reader }
    services.set(node.key, { ...service, role: 'main', mustBeHealthy: false, dependencies: [] })
  }
  const ordered = new Set<Service>()
  const visit = (service: Service, path: readonly Service[]): void => {
    if (ordered.has(service)) return
    const { reader } = service
    for (const { node, name, condition, isRequired } of listDependencies(service)) {
      const other = services.get(name)
      if (other === undefined) {
        if (isRequired)
          reader.refuse(node, `It depends on ${show(name)}, which is no service that runs.`)
      } else if (other === service || path.includes(other))
        reader.refuse(node, `It depends on ${show(name)} in a circle.`)
      else {
        if (other.role !== 'init') other.role = condition === CONDITIONS[2] ? 'init' : 'sidecar'
        other.mustBeHealthy ||= condition === CONDITIONS[1]
        service.dependencies.push(other)
        visit(other, [...path, service])
      }
    }
    ordered.add(service)
  }
  for (const service of services.values()) visit(service, [])
  return [...ordered]
}

function isActive(reader: Reader, { entries }: Node): boolean {
  const profiles = reader.list(entries?.get('profiles')).map((one) => reader.forDecision(one))
  const { marker = '' } = (profiles.length > 0 && reader.lookUp('COMPOSE_PROFILES')) || {}
  const wanted = reader.secrets
    .forDecision(marker)
    .split(',')
    .map((one) => one.trim())
  const replicas = entries?.get('deploy')?.entries?.get('replicas') ?? entries?.get('scale')
  const isChosen = profiles.length === 0 || [...profiles, '*'].some((one) => wanted.includes(one))
  if (isChosen && (replicas?.text === undefined || reader.forDecision(replicas) !== '0'))
    return true
  reader.reportDifference('profiles')
  return false
}

/** As in Compose, a link, and a service's network or volumes, are dependencies too. */
function listDependencies({ reader, fields }: Service): Dependency[] {
  const { depends_on, links, volumes_from, network_mode } = fields
  const started = (node: Node, name: string): Dependency => ({
    node,
    name,
    condition: 'service_started',
    isRequired: true,
  })
  const stated = depends_on?.entries
    ? reader.entries(depends_on).map((node) => {
        const { condition, required, restart } = reader.fields(node, [
          'condition',
          'required',
          'restart',
        ])
        if (reader.flag(restart))
          reader.reportDifference('ignored', reader.place('depends_on.restart'))
        const text = condition ? reader.forDecision(condition) : 'service_started'
        if (!CONDITIONS.includes(text))
          reader.refuse(node, `condition must be one of ${CONDITIONS.join(', ')}.`)
        return { node, name: node.key, condition: text, isRequired: reader.flag(required, true) }
      })
    : reader.list(depends_on).map((node) => started(node, reader.forManifest(node)))
  const implied = [...reader.list(links), ...reader.list(volumes_from)].flatMap((node) => {
    const [name = ''] = reader.forManifest(node).split(':')
    return name === 'container' ? [] : started(node, name)
  })
  const mode = reader.forDecision(network_mode)
  const shared = network_mode && mode.startsWith('service:') ? network_mode : undefined
  return [
    ...stated,
    ...implied,
    ...(shared ? [started(shared, reader.forManifest(shared).slice(8))] : []),
  ]
}

export const toLabel = (text: string): string =>
  text
    .slice(0, MAX_LABEL)
    .toLowerCase()
    .match(/[a-z0-9]+/g)
    ?.join('-') ?? 'app'

/** Adds the result to `taken`. */
export function uniqueName(wanted: string, taken: Set<string>): string {
  let name = wanted
  for (let count = 2; taken.has(name); count++) name = `${wanted}-${count}`
  taken.add(name)
  return name
}
