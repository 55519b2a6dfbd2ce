/**
 * Images from a registry on loopback that wants a token, with the account where Docker keeps it.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { readImage } from '../../../helper/release/registry.ts'

const folder = mkdtempSync(join(tmpdir(), 'registry-'))
const blobs = new Map<string, Buffer>()
let server: Server
let domain = ''
/** Where the registry sends its callers for a token. */
let realm = ''
/** Some registries name none, and mean the usual one. */
let scope: string | undefined
/** How many answers each token still gets. */
const tokens = new Map<string, number>()

function keep(content: Buffer | object): string {
  const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content))
  const digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`
  blobs.set(digest, bytes)
  return digest
}

/** @param files - Path to content. */
function layer(files: Readonly<Record<string, string>>): { digest: string } {
  const root = mkdtempSync(join(folder, 'layer-'))
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(join(root, path, '..'), { recursive: true })
    writeFileSync(join(root, path), content)
  }
  return { digest: keep(execFileSync('tar', ['-czf', '-', '-C', root, '.'])) }
}

beforeAll(async () => {
  server = createServer((request, response) => {
    const url = new URL(request.url ?? '', `http://${domain}`)
    const { authorization } = request.headers
    if (url.pathname === '/garbage') {
      response.end('<html>')
      return
    }
    if (url.pathname === '/token') {
      const isUser = authorization === `Basic ${Buffer.from('me:s3:cret').toString('base64')}`
      const isWanted = url.searchParams.get('scope') === (scope ?? 'repository:acme/app:pull')
      const token = isUser && isWanted ? `t${tokens.size}` : ''
      tokens.set(`Bearer ${token}`, token === '' ? 0 : 2)
      response.end(JSON.stringify({ token }))
      return
    }
    const left = tokens.get(authorization ?? '') ?? 0
    tokens.set(authorization ?? '', left - 1)
    if (left < 1) {
      const named = scope === undefined ? '' : `,scope="${scope}"`
      const challenge = `Bearer realm="${realm}",service="r"${named}`
      response.writeHead(401, { 'www-authenticate': challenge }).end()
      return
    }
    const found = blobs.get(url.pathname.split('/').at(-1) ?? '')
    response.writeHead(found === undefined ? 404 : 200).end(found)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  domain = `127.0.0.1:${typeof address === 'object' ? address?.port : ''}`
  realm = `http://${domain}/token`
  const auth = Buffer.from('me:s3:cret').toString('base64')
  writeFileSync(join(folder, 'config.json'), JSON.stringify({ auths: { [domain]: { auth } } }))
  vi.stubEnv('DOCKER_CONFIG', folder)
})

afterAll(async () => {
  vi.unstubAllEnvs()
  rmSync(folder, { recursive: true })
  await new Promise((resolve) => server.close(resolve))
})

function image(layers: readonly { digest: string; mediaType?: string }[]): string {
  const settings = { Entrypoint: ['/app'], User: 'app', Volumes: { '/data': {}, '/seed': {} } }
  const config = { digest: keep({ config: settings }) }
  const manifest = keep({ config, layers })
  const platform = { os: 'linux', architecture: 'amd64' }
  return keep({
    manifests: [
      { digest: keep({}), platform: { os: 'linux', architecture: 'arm64' } },
      { digest: manifest, platform },
    ],
  })
}

describe('an image in a registry', () => {
  it('tells its settings, and its files as the topmost layer has them', async () => {
    const digest = image([
      layer({ 'etc/passwd': 'old', 'etc/group': 'root:x:0:', 'seed/a': '1' }),
      layer({ 'etc/passwd': 'app:x:7:9::/:' }),
    ])
    expect(await readImage({ domain, path: 'acme/app', digest })).toEqual({
      digest,
      config: {
        entrypoint: ['/app'],
        cmd: [],
        env: [],
        workingDir: '',
        user: 'app',
        volumes: ['/data', '/seed'],
        passwd: 'app:x:7:9::/:',
        group: 'root:x:0:',
        filledVolumes: ['/seed'],
      },
    })
  })

  it('tells nothing of its files where its layers are encrypted', async () => {
    scope = 'pull'
    const noise = { digest: keep(Buffer.alloc(2048, 0xa5)) }
    const mediaType = 'application/vnd.oci.image.layer.v1.tar+gzip+encrypted'
    const digest = image([{ ...noise, mediaType }])
    const found = await readImage({ domain, path: 'acme/app', digest })
    const volumes = ['/data', '/seed']
    expect(found?.config).toMatchObject({ isEncrypted: true, volumes, filledVolumes: volumes })
    expect(found?.config).not.toHaveProperty('passwd')
    scope = undefined
    const unreadable = { domain, path: 'acme/app', digest: image([noise]) }
    await expect(readImage(unreadable)).rejects.toThrow('tar cannot read')
  })

  it('tells the digest that a tag stands for, without its layers', async () => {
    const digest = image([{ digest: `sha256:${'ab'.repeat(32)}` }])
    blobs.set('v1', blobs.get(digest) ?? Buffer.from(''))
    expect(await readImage({ domain, path: 'acme/app', tag: 'v1' })).toMatchObject({ digest })
  })

  it('is refused where it has another digest, is malformed, or is not there', async () => {
    const forged = `sha256:${'cd'.repeat(32)}`
    blobs.set(forged, Buffer.from('{}'))
    const missing = `sha256:${'ef'.repeat(32)}`
    for (const [digest, reason] of [
      [forged, 'another digest'],
      [keep({ x: 1 }), 'malformed'],
      [missing, 'no such image'],
    ] as const)
      await expect(readImage({ domain, path: 'acme/app', digest })).rejects.toThrow(reason)
  })

  it('does not get the password sent to where others can read it', async () => {
    const [digest, honest] = [image([]), realm]
    for (realm of ['http://tokens.example/', 'ftp://127.0.0.1/', 'nowhere', ''])
      await expect(readImage({ domain, path: 'acme/app', digest })).rejects.toThrow('without TLS')
    realm = `http://${domain}/garbage`
    expect(await readImage({ domain, path: 'acme/app', digest })).toBeUndefined()
    realm = honest
  })

  it('is refused where its description has no end', async () => {
    const digest = keep(Buffer.alloc(4 * 1024 * 1024 + 1, 0x20))
    await expect(readImage({ domain, path: 'acme/app', digest })).rejects.toThrow('is larger than')
  })

  it('is unknown where nobody listens, or the account does not count', async () => {
    const digest = image([])
    vi.stubEnv('DOCKER_CONFIG', join(folder, 'none'))
    expect(await readImage({ domain, path: 'acme/app', digest })).toBeUndefined()
    vi.stubEnv('DOCKER_CONFIG', folder)
    const reference = { domain: '127.0.0.1:1', path: 'a', digest: `sha256:${'00'.repeat(32)}` }
    expect(await readImage(reference)).toBeUndefined()
  })
})
