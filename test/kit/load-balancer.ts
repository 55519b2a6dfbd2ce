/**
 * The load balancer of a Service whose pod listens on 127.0.0.1. It passes a connection only if the
 * load balancer of every cloud would.
 * @module
 */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Cleanup } from '../../sdk/node/cleanup.ts'

type Port = { port: number; targetPort: number }
export type Service = { metadata: { annotations?: object }; spec: { ports: Port[] } }

const SCHEME = 'service.beta.kubernetes.io/aws-load-balancer-scheme'

async function accepts({ targetPort }: Port): Promise<boolean> {
  const socket = connect(targetPort, '127.0.0.1')
  const connected = await once(socket, 'connect').catch(() => undefined)
  socket.destroy()
  return connected !== undefined
}

/** Whether a client on the internet reaches the port, with `externalTrafficPolicy: Cluster`. */
const CLOUDS: Record<string, (service: Service, port: Port) => Promise<boolean>> = {
  // cloud-provider-aws: a Classic Load Balancer has one TCP check, of the first port.
  'EKS by default': async ({ spec: { ports } }) => ports[0] !== undefined && accepts(ports[0]),
  // A target group with a TCP check for each port, and a private address by default.
  'AWS Load Balancer Controller': async ({ metadata }, port) =>
    Object(metadata.annotations)[SCHEME] === 'internet-facing' && accepts(port),
  // cloud-provider-azure: a TCP probe for each port.
  AKS: (_, port) => accepts(port),
  // cloud-provider-gcp checks only kube-proxy.
  GKE: async () => true,
}

/** @returns By port, what clients have sent. The host can read this. */
export async function startLoadBalancer(service: Service, address: string, cleanup: Cleanup) {
  const seen = new Map<number, string>()
  for (const one of service.spec.ports) {
    const server = createServer(async (client) => {
      client.on('error', () => undefined)
      const checks = await Promise.all(Object.values(CLOUDS).map((passes) => passes(service, one)))
      if (checks.includes(false)) return void client.destroy()
      const pod = connect(one.targetPort, '127.0.0.1').on('error', () => client.destroy())
      client.on('data', (chunk) => seen.set(one.port, (seen.get(one.port) ?? '') + chunk))
      client
        .on('close', () => pod.destroy())
        .pipe(pod)
        .pipe(client)
    })
    await once(server.listen(one.port, address), 'listening')
    cleanup.add(async () => void server.close())
  }
  return seen
}
