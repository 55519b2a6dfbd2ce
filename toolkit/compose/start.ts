/**
 * How the services start and end in a pod. Compose starts independent services at once. kubelet starts
 * init containers and sidecars one after the other, and restarts every other container that ends.
 * @module
 */
import type { ImageConfig } from '../../policy/prepare/container.ts'
import type { Service } from './services.ts'

/** kubelet starts no later container until this one is healthy or complete. */
const isBlocking = ({ role, mustBeHealthy }: Service): boolean => role === 'init' || mustBeHealthy

/**
 * The pod's init containers and sidecars. One that blocks comes as late as its dependents allow,
 * because it may need a service that its `depends_on` does not name.
 * @param services - Each after its dependencies.
 */
export function orderDependencies(services: readonly Service[]): Service[] {
  const waiting = new Set(services.filter(({ role }) => role !== 'main'))
  const ordered: Service[] = []
  for (;;) {
    const ready = [...waiting].filter((one) => !one.dependencies.some((on) => waiting.has(on)))
    const next = ready.find((one) => !isBlocking(one)) ?? ready[0]
    if (next === undefined) return ordered
    waiting.delete(next)
    ordered.push(next)
  }
}

/**
 * Tells the user which services start first, and which wait in the pod although they did not in Compose.
 * @param services - Each after its dependencies.
 */
export function reportOrder(services: readonly Service[]): void {
  const first = orderDependencies(services)
  for (const { reader } of first) reader.reportDifference('order')
  const blocking = first.filter(isBlocking).map(({ reader }) => reader.service)
  const waitInCompose = new Set<Service>()
  for (const service of services) {
    const { reader, role, dependencies } = service
    if (dependencies.some((one) => isBlocking(one) || waitInCompose.has(one)))
      waitInCompose.add(service)
    else if (role === 'main' && blocking.length > 0)
      reader.reportDifference('held-up', `${reader.service} waits for ${blocking.join(' and ')}`)
  }
}

/**
 * A pod restarts a job for ever, unless another service waits for the job to complete. A Compose file
 * does not mark its jobs, so this guesses. A service that is probably a job, such as one with
 * `restart: "no"` and no ports, gets a warning. A service that only might be one gets a note.
 */
export function reportRestarts(service: Service, image: ImageConfig | undefined): void {
  const { reader, fields, role } = service
  const condition = fields.deploy?.entries?.get('restart_policy')?.entries?.get('condition')
  const policy = reader.forDecision(condition) || reader.forDecision(fields.restart)
  if (role === 'init' || /^(?:always|unless-stopped|any)$/.test(policy)) return
  const publishesPorts = reader.list(fields.ports).length > 0
  const runsImageServer = !fields.command && !fields.entrypoint && image?.exposedPorts?.length
  const isServer = [publishesPorts, fields.expose, fields.healthcheck, runsImageServer].some(
    Boolean,
  )
  const isProbablyJob = policy.startsWith('on-failure')
    ? !isServer
    : policy !== '' && !publishesPorts
  const mightBeJob = policy !== '' || !isServer
  if (isProbablyJob) reader.reportDifference('job-restarts')
  else if (mightBeJob) reader.reportDifference('restart')
}
