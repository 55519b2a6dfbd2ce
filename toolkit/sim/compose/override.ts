/** The override file that gives each service of a local Compose run what its container has in the pod. Pure. @module */
import { SOCKET_MOUNT } from '../../../policy/helper-access.ts'
import { toLabel, uniqueName } from '../../compose/services.ts'
import { SIMULATOR_KEY } from '../../compose/sources.ts'
import { UsageError } from '../../io.ts'
import type { ContainerValues } from './pod-values.ts'

export type Override = {
  /** Has references in place of all values, so that no secret reaches the disk. */
  text: string
  /** For the environment of Compose, which fills in the references. */
  variables: Record<string, string>
}

/** @param services - Their names, in the order of the Compose file. @throws UsageError */
export function createOverride(
  services: readonly string[],
  containers: readonly ContainerValues[],
): Override {
  const variables = new Map<string, string>()
  const referTo = (value: string): string => {
    const name = `EIGENX_SIMULATOR_VALUE_${variables.size}`
    variables.set(name, value)
    return `\${${name}}`
  }

  const overrides = matchContainers(services, containers).map(([service, container]) => {
    const { secrets, socketFolder } = container
    const environment = Object.entries(secrets).map(([name, value]) => [name, referTo(value)])
    // A mount of the socket itself would die when `deploy` replaces the helper.
    const volumes = socketFolder && [
      { type: 'bind', source: referTo(socketFolder), target: SOCKET_MOUNT, read_only: true },
    ]
    return [service, { environment: Object.fromEntries(environment), volumes }]
  })

  const file = { [SIMULATOR_KEY]: true, services: Object.fromEntries(overrides) }
  return { text: JSON.stringify(file, null, 2), variables: Object.fromEntries(variables) }
}

/** Leaves out a service that the pod lacks, such as one whose profile is off. */
function matchContainers(
  services: readonly string[],
  containers: readonly ContainerValues[],
): [string, ContainerValues][] {
  const taken = new Set<string>()
  const find = (label: string) => containers.find(({ name }) => name === label)
  return services.flatMap((service): [string, ContainerValues][] => {
    const label = toLabel(service)
    const container = find(uniqueName(label, taken))
    if (container !== undefined) return [[service, container]]
    if (find(label) === undefined) return []
    throw new UsageError(
      `the pod’s container ${label} could belong to ${service} or to another service: rename one of those services`,
    )
  })
}
