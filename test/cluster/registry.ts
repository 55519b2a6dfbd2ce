/** A registry that serves images from memory, with uncompressed layers. @module */
import { createHash } from 'node:crypto'
import { createServer, type Server } from 'node:http'
import type { Network } from './network.ts'

/** On the node's loopback interface, where containerd and `release prepare` need no TLS. */
export const REGISTRY = '127.0.0.1:5000'
const OCI = 'application/vnd.oci.image'

export type Image = {
  /** The `config` object of an OCI image configuration: Entrypoint, Env, User and so on. */
  config: Readonly<Record<string, unknown>>
  /** Tar archives, lowest first. */
  layers: readonly Buffer[]
}

export type Registry = {
  /** @returns The image's reference by digest. It also has the tag `latest`. */
  push: (name: string, image: Image) => string
}

export async function startRegistry(network: Network): Promise<Registry> {
  const { server, push } = createRegistry()
  const { hostname, port } = new URL(`http://${REGISTRY}`)
  await network.listen(hostname, Number(port), (socket) => server.emit('connection', socket))
  return { push }
}

/** The server does not listen yet. */
export function createRegistry(): Registry & { server: Server } {
  const contents = new Map<string, { mediaType: string; digest: string; bytes: Buffer }>()
  const keep = (type: string, bytes: Buffer) => {
    const digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`
    const mediaType = `${OCI}.${type}`
    contents.set(digest, { mediaType, digest, bytes })
    return { mediaType, digest, size: bytes.length }
  }
  const json = (value: object) => Buffer.from(JSON.stringify(value))
  const tags = new Map<string, string>()
  const server = createServer(({ url = '' }, response) => {
    const [, name, reference = ''] = /^\/v2\/(.+)\/(?:manifests|blobs)\/([^?]+)/.exec(url) ?? []
    const found = contents.get(tags.get(`${name}:${reference}`) ?? reference)
    if (found === undefined) return void response.writeHead(url === '/v2/' ? 200 : 404).end()
    response.writeHead(200, {
      'content-type': found.mediaType,
      'content-length': found.bytes.length,
      'docker-content-digest': found.digest,
    })
    response.end(found.bytes)
  })
  return {
    server,
    push: (name, image) => {
      const layers = image.layers.map((layer) => keep('layer.v1.tar', layer))
      const rootfs = { type: 'layers', diff_ids: layers.map(({ digest }) => digest) }
      const platform = { architecture: 'amd64', os: 'linux' }
      const config = keep('config.v1+json', json({ ...platform, config: image.config, rootfs }))
      const manifest = { schemaVersion: 2, mediaType: `${OCI}.manifest.v1+json`, config, layers }
      const { digest } = keep('manifest.v1+json', json(manifest))
      tags.set(`${name}:latest`, digest)
      return `${REGISTRY}/${name}@${digest}`
    },
  }
}
