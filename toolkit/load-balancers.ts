/**
 * The Services that publish an app's ports. Pure. Sources: cloud-provider-aws, which is the default
 * controller of EKS, and the AWS Load Balancer Controller. Other clouds ignore AWS's annotations.
 * @module
 */
import { asRecord } from '../policy/prepare/resources.ts'

/** Without this annotation, the AWS Load Balancer Controller gives a new Service a private address. */
export const AWS_SCHEME = 'service.beta.kubernetes.io/aws-load-balancer-scheme'
export const PUBLIC_SCHEME = 'internet-facing'
/** The default controller otherwise creates a Classic Load Balancer, which has no UDP. */
const AWS_NLB = { 'service.beta.kubernetes.io/aws-load-balancer-type': 'nlb' }
const UDP_SUFFIX = '-udp'
export const MAX_SERVICE_NAME = 63

type Fields = Readonly<Record<string, unknown>>
type Port = { name: string; port: number; targetPort: number; protocol?: string }
type Containers = { containers: readonly object[]; initContainers?: readonly object[] | undefined }

type Published = {
  name: string
  namespace?: unknown
  selector: Fields
  ports: readonly Port[]
  /** The app's own containers. */
  pod: Containers
  /** `false` leaves the choice between a public and a private address to the controller. */
  isPublic: boolean
}

export const nameUdpService = (name: string): string =>
  name.slice(0, MAX_SERVICE_NAME - UDP_SUFFIX.length) + UDP_SUFFIX

/** One Service for each protocol, because the default controller of EKS refuses a Service with both. */
export function makeLoadBalancers(published: Published): Fields[] {
  const { name, namespace, selector, pod, isPublic } = published
  const scheme = isPublic ? { [AWS_SCHEME]: PUBLIC_SCHEME } : undefined
  return ['TCP', 'UDP'].flatMap((protocol) => {
    const ports = published.ports.filter((one) => (one.protocol ?? 'TCP') === protocol)
    if (ports.length === 0) return []
    const isUdp = protocol === 'UDP'
    return {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: {
        name: isUdp ? nameUdpService(name) : name,
        namespace,
        annotations: isUdp ? { ...scheme, ...AWS_NLB } : scheme,
      },
      spec: {
        type: 'LoadBalancer',
        // AWS cannot check the health of a UDP port. With this policy, AWS checks kube-proxy instead.
        externalTrafficPolicy: isUdp ? 'Local' : undefined,
        publishNotReadyAddresses: ignoresReadiness(pod) || undefined,
        selector,
        ports,
      },
    }
  })
}

/**
 * One crashed container makes the whole pod unready, which would close the other containers' ports.
 * A readiness probe shows that the user wants readiness to count.
 */
function ignoresReadiness({ containers, initContainers = [] }: Containers): boolean {
  const sidecars = initContainers.filter((one) => asRecord(one).restartPolicy === 'Always')
  const running = [...containers, ...sidecars]
  return running.length > 1 && running.every((one) => asRecord(one).readinessProbe == null)
}
