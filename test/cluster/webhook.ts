/** A mutating admission webhook that the test cluster's API server calls. @module */
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:https'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { Cluster } from './cluster.ts'
import { NODE_ADDRESS } from './components.ts'

const PORT = 9443

/** Applies a JSON patch to every new pod of the namespace. */
export async function addWebhook(
  cluster: Cluster,
  namespace: string,
  patch: readonly object[],
): Promise<void> {
  const read = (name: string): Promise<Buffer> => readFile(join(cluster.folder, name))
  const [cert, key] = [await read('tls.crt'), await read('tls.key')]
  const server = createServer({ cert, key }, async (incoming, outgoing) => {
    const { apiVersion, kind, request } = Object(await json(incoming))
    const response = {
      uid: request.uid,
      allowed: true,
      patchType: 'JSONPatch',
      patch: btoa(JSON.stringify(patch)),
    }
    outgoing
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify({ apiVersion, kind, response }))
  })
  await cluster.network.listen(NODE_ADDRESS, PORT, (socket) => server.emit('connection', socket))
  await cluster.apply({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'MutatingWebhookConfiguration',
    metadata: { name: namespace },
    webhooks: [
      {
        name: 'inject.example.com',
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
        timeoutSeconds: 30,
        clientConfig: { url: `https://${NODE_ADDRESS}:${PORT}`, caBundle: cert.toString('base64') },
        namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
        rules: [
          { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] },
        ],
      },
    ],
  })
}
