/**
 * Images from a registry on loopback that wants a token, with the account where Docker keeps it.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import tar from 'tar-stream'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { readImage } from '../../../toolkit/oci/image.ts'
import { parseImageConfig } from '../../../toolkit/oci/image-config.ts'
import { certify, serverUnder } from '../../kit/extra-roots.ts'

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
/** Responds in the registry's place if it returns something. */
let intercept: ((request: IncomingMessage, response: ServerResponse) => unknown) | undefined
afterEach(() => {
  intercept = undefined
})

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
    if (intercept?.(request, response)) return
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
  writeFileSync(
    join(folder, 'config.json'),
    JSON.stringify({ auths: { [`https://${domain}/v1/`]: { auth } } }),
  )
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
  it('reads an image’s configuration, and each file from the topmost layer that has it', async () => {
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

  it('reads no files from encrypted layers', async () => {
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
    await expect(readImage(unreadable)).rejects.toThrow('not a tar archive')
  })

  it('resolves a tag to its digest without the layers', async () => {
    const digest = image([{ digest: `sha256:${'ab'.repeat(32)}` }])
    blobs.set('v1', blobs.get(digest) ?? Buffer.from(''))
    expect(await readImage({ domain, path: 'acme/app', tag: 'v1' })).toMatchObject({ digest })
  })

  it('refuses an image that has another digest, is malformed or is missing', async () => {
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

  it('refuses a token realm without TLS, and a response without a token', async () => {
    const [digest, honest] = [image([]), realm]
    for (realm of ['http://tokens.example/', 'ftp://127.0.0.1/', 'nowhere', ''])
      await expect(readImage({ domain, path: 'acme/app', digest })).rejects.toThrow('without TLS')
    realm = `http://${domain}/garbage`
    await expect(readImage({ domain, path: 'acme/app', digest })).rejects.toThrow('no token')
    realm = honest
  })

  it('refuses a manifest above 4 MiB', async () => {
    const digest = keep(Buffer.alloc(4 * 1024 * 1024 + 1, 0x20))
    await expect(readImage({ domain, path: 'acme/app', digest })).rejects.toMatchObject({
      code: 'INPUT_TOO_LARGE',
    })
  })

  it('reports HTTP 401 without a login, and returns nothing for an unreachable registry', async () => {
    const digest = image([])
    vi.stubEnv('DOCKER_CONFIG', join(folder, 'none'))
    await expect(readImage({ domain, path: 'acme/app', digest })).rejects.toThrow('HTTP 401')
    vi.stubEnv('DOCKER_CONFIG', folder)
    const reference = { domain: '127.0.0.1:1', path: 'a', digest: `sha256:${'00'.repeat(32)}` }
    expect(await readImage(reference)).toBeUndefined()
  })
})

/** `-> x` is a symbolic link and `=> x` a hard link. */
async function linkedLayer(files: Readonly<Record<string, string>>): Promise<{ digest: string }> {
  const archive = tar.pack()
  for (const [name, content] of Object.entries(files)) {
    const [, arrow, linkname] = /^([-=])> (.*)/.exec(content) ?? []
    if (arrow) archive.entry({ name, linkname, type: arrow === '-' ? 'symlink' : 'link' })
    else archive.entry({ name }, content)
  }
  archive.finalize()
  return { digest: keep(await buffer(archive)) }
}

const passwdOf = async (...layers: { digest: string }[]) =>
  (await readImage({ domain, path: 'acme/app', digest: image(layers) }))?.config.passwd

it.each<[string, Record<string, string>[], string]>([
  ['a link into a lower layer', [{ 'nix/p': 'users' }, { 'etc/passwd': '-> /nix/p' }], 'users'],
  ['a linked directory', [{ etc: '-> a/b', 'a/b/passwd': '-> ../p', 'a/p': 'users' }], 'users'],
  ['a hard link', [{ p: 'users', 'etc/passwd': '=> p' }, { p: 'later' }], 'users'],
  ['an opaque directory', [{ 'etc/passwd': 'users' }, { 'etc/.wh..wh..opq': '' }], ''],
  ['a removed directory', [{ 'etc/passwd': 'users' }, { '.wh.etc': '' }, { 'etc/a': '' }], ''],
])('reads /etc/passwd through %s', async (_, layers, passwd) => {
  expect(await passwdOf(...(await Promise.all(layers.map(linkedLayer))))).toBe(passwd)
})

it('refuses a link that loops', async () => {
  await expect(passwdOf(await linkedLayer({ 'etc/passwd': '-> passwd' }))).rejects.toThrow('loops')
})

it('reads a zstd layer of two frames from the zstd program and a skippable frame', async () => {
  const frames =
    'KLUv/QRYNQIA5AJldGMvcGFzc3dkADAwMDA2NDQwMDAwMDA1AAAwMDc3MzcAIDAAdXN0YXIAMHVzCAAQoIB4Q2oASA5EAIMGOFYuYxPwAmmV3kYotS/9BFhdAAAgZXJzAAEA94UHRKlj8k9QKk0YAgAAAHh4'
  expect(await passwdOf({ digest: keep(Buffer.from(frames, 'base64')) })).toBe('users')
})

it('retries a truncated layer and a 429, and names a rate limit that lasts', async () => {
  const own = await linkedLayer({ 'etc/passwd': 'users' })
  const troubles: ((response: ServerResponse) => unknown)[] = [
    (response) =>
      response.writeHead(200, { 'content-length': 999 }).write('x', () => response.destroy()),
    (response) => response.writeHead(429).end(),
  ]
  intercept = ({ url }, response) => url?.endsWith(own.digest) && troubles.shift()?.(response)
  expect([await passwdOf(own), troubles]).toEqual(['users', []])
  intercept = (_, response) => response.writeHead(429, { 'retry-after': '3600' }).end()
  await expect(passwdOf(own)).rejects.toThrow('HTTP 429')
})

it('responds to a Basic challenge, and does not forward the login on a redirect', async () => {
  const logins = new Set<unknown>()
  const storage = createServer(({ url = '', headers }, response) => {
    logins.add(headers.authorization)
    response.end(blobs.get(url.split('/').at(-1) ?? ''))
  }).listen(0, '127.0.0.1')
  await once(storage, 'listening')
  intercept = ({ url, headers }, response) =>
    headers.authorization === `Basic ${btoa('me:s3:cret')}`
      ? response
          .writeHead(307, { location: `http://127.0.0.1:${Object(storage.address()).port}${url}` })
          .end()
      : response.writeHead(401, { 'www-authenticate': 'Basic realm="r"' }).end()
  const passwd = await passwdOf(await linkedLayer({ 'etc/passwd': 'users' })).finally(() =>
    storage.close(),
  )
  expect([passwd, [...logins]]).toEqual(['users', [undefined]])
})

it('refuses a zstd layer that does not match its diff_id, or has a window of 1 GiB', async () => {
  /** A frame of one block with 1024 zero bytes, which is an empty archive. */
  const frame = (window: number) => Buffer.from([0x28, 0xb5, 0x2f, 0xfd, 0, window, 3, 32, 0, 0])
  const read = (window: number, diffId: string) => {
    const config = { digest: keep({ rootfs: { diff_ids: [diffId] } }) }
    const digest = keep({ config, layers: [{ digest: keep(frame(window)) }] })
    return readImage({ domain, path: 'acme/app', digest })
  }
  const right = keep(Buffer.alloc(1024))
  expect((await read(0, right))?.config.passwd).toBe('')
  await expect(read(0, keep({}))).rejects.toThrow('zstd layer is damaged')
  await expect(read(20 << 3, right)).rejects.toThrow('too large a window')
})

it('takes the baseline of amd64 before a variant', async () => {
  const manifests = ['v3', undefined].map((variant) => ({
    digest: keep({ config: { digest: keep({ config: { User: variant } }) }, layers: [] }),
    platform: { os: 'linux', architecture: 'amd64', variant },
  }))
  const found = await readImage({ domain, path: 'acme/app', digest: keep({ manifests }) })
  expect(found?.config.user).toBe('')
})

describe('the login', () => {
  const read = () => readImage({ domain, path: 'acme/app', digest: image([]) })
  const auths = () => JSON.stringify({ auths: { [domain]: { auth: btoa('me:s3:cret') } } })
  /** With a credential helper that runs `script`, and a registry that answers as ECR does. */
  function configure(script: string | undefined, config?: string): string {
    const own = mkdtempSync(join(folder, 'docker-'))
    const helpers = JSON.stringify({ credHelpers: { [domain]: 'ecr-login' } })
    writeFileSync(join(own, 'config.json'), config ?? helpers)
    if (script !== undefined)
      writeFileSync(join(own, 'docker-credential-ecr-login'), `#!/bin/sh\n${script}`, {
        mode: 0o700,
      })
    vi.stubEnv('PATH', own)
    vi.stubEnv('DOCKER_CONFIG', own)
    intercept = ({ url = '', headers }, response) =>
      headers.authorization === `Basic ${btoa('me:s3:cret')}`
        ? response.end(blobs.get(url.split('/').at(-1) ?? ''))
        : response
            .writeHead(401, {
              'www-authenticate': 'Basic realm="https://ecr/",service="ecr.amazonaws.com"',
            })
            .end()
    return own
  }
  afterEach(() => {
    vi.unstubAllEnvs()
    vi.stubEnv('DOCKER_CONFIG', folder)
  })

  it('the login comes from a credential helper, which is queried for the host', async () => {
    configure(
      `read -r host; [ "$1 $host" = "get ${domain}" ] && echo '{"Username":"me","Secret":"s3:cret"}'`,
    )
    expect(await read()).toBeDefined()
  })

  it('the login comes from DOCKER_AUTH_CONFIG or from the file of Podman', async () => {
    const path = join(configure(undefined, ''), 'auth.json')
    vi.stubEnv('DOCKER_AUTH_CONFIG', auths())
    expect(await read()).toBeDefined()
    vi.stubEnv('DOCKER_AUTH_CONFIG', '')
    writeFileSync(path, auths())
    vi.stubEnv('REGISTRY_AUTH_FILE', path)
    expect(await read()).toBeDefined()
  })

  it.each([
    [undefined, undefined, 'docker-credential-ecr-login is not on PATH'],
    ['echo credentials not found in native keychain; exit 1', undefined, 'AWS credentials'],
    [`echo '{"Username":"","Secret":""}'`, undefined, 'has no login'],
    ['echo s3:cret; exit 3', undefined, /401\); "docker-credential-ecr-login get" failed$/],
    [undefined, '{"auths":', 'config.json is not the JSON'],
  ])('the error says why the login is missing (%#)', async (script, config, cause) => {
    configure(script, config)
    await expect(read()).rejects.toThrow(cause)
  })

  it('responds to an unquoted Bearer challenge that follows a Basic one', async () => {
    intercept = ({ headers }, response) =>
      headers.authorization === undefined &&
      response
        .writeHead(401, {
          'www-authenticate': ['Basic realm="r"', `Bearer realm=${realm},service=r`],
        })
        .end()
    expect(await read()).toBeDefined()
  })

  it('the login is not sent in response to a challenge from a redirect target', async () => {
    const storage = createServer((_, response) =>
      response.writeHead(401, { 'www-authenticate': `Bearer realm="${realm}"` }).end(),
    ).listen(0, '127.0.0.1')
    await once(storage, 'listening')
    const logins: unknown[] = []
    intercept = ({ headers }, response) => {
      logins.push(headers.authorization)
      return response
        .writeHead(307, { location: `http://127.0.0.1:${Object(storage.address()).port}/` })
        .end()
    }
    await expect(read().finally(() => storage.close())).rejects.toThrow('HTTP 401')
    expect(logins).toEqual([undefined])
  })
})

describe('an image configuration', () => {
  const config = { Entrypoint: ['/entry'] }
  it.each([[{ config }], [config], [{ Config: config }], [[{ Id: 'x', Config: config }]]])(
    'an image configuration is read from %j',
    (json) => {
      expect(parseImageConfig(json, 'file').entrypoint).toEqual(['/entry'])
    },
  )

  it.each([
    [{ Name: 'app', Env: [] }, 'not the JSON'],
    [{ config: { digest: 'sha256:0' }, layers: [] }, 'not the JSON'],
    [{ config, architecture: 'arm64' }, 'linux/arm64'],
    [{ Config: config, Os: 'windows' }, 'windows/amd64'],
  ])('%j is refused as an image configuration', (json, cause) => {
    expect(() => parseImageConfig(json, 'file')).toThrow(cause)
  })
})

it('lists the symbolic links that the upper layers leave', async () => {
  const digest = image([
    await linkedLayer({
      lib: '-> usr/lib',
      gone: '-> a',
      folder: '-> a',
      moved: '-> a',
      twin: '=> lib',
    }),
    await linkedLayer({ '.wh.gone': '', 'folder/file': '', moved: '-> b' }),
  ])
  const found = await readImage({ domain, path: 'acme/app', digest }, undefined, { links: true })
  expect(found?.config.links).toEqual({ '/lib': 'usr/lib', '/twin': 'usr/lib', '/moved': 'b' })
})

it('an image is private only if the registry denies an anonymous pull', async () => {
  const reference = { domain, path: 'acme/app', digest: image([]) }
  const isPrivate = async () =>
    (await readImage(reference, undefined, { access: true }))?.config.isPrivate
  expect(await isPrivate()).toBe(true)
  tokens.set('Bearer anybody', 1)
  for (const status of [200, 400]) {
    intercept = ({ url, headers }, response) =>
      url?.startsWith('/token') &&
      !headers.authorization &&
      response.writeHead(status).end('{"token":"anybody"}')
    expect(await isPrivate()).toBeUndefined()
  }
})

it.each([
  ['', true, '/lib'],
  ['', false, undefined],
  ['y', true, undefined],
])(
  'finds an empty PAX value only in a layer that it reads anyway (value %j, read: %s)',
  async (value, links, path) => {
    const archive = tar.pack()
    const header = { name: 'lib', pax: { 'SCHILY.xattr.user.overlay.origin': value } }
    archive.entry(header, '')
    archive.finalize()
    const lower = { digest: keep(await buffer(archive)) }
    const upper = await linkedLayer({
      'etc/passwd': 'a',
      'etc/group': 'a',
      'data/a': 'a',
      'seed/a': 'a',
    })
    const reference = { domain, path: 'acme/app', digest: image([lower, upper]) }
    expect((await readImage(reference, undefined, { links }))?.config.emptyPaxPath).toBe(path)
  },
)

it('names NODE_EXTRA_CA_CERTS for a certificate of an unknown CA', async () => {
  const storage = createTlsServer(await serverUnder(await certify('Company CA')))
  await once(storage.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void storage.close())
  const location = `https://127.0.0.1:${Object(storage.address()).port}/`
  const redirect = (part: string): void => {
    intercept = ({ url }, response) =>
      url?.includes(part) && response.writeHead(307, { location }).end()
  }
  const reference = { domain, path: 'acme/app', digest: image([]) }
  const hint = expect.stringContaining('NODE_EXTRA_CA_CERTS')

  redirect('/blobs/')
  await expect(readImage(reference)).rejects.toMatchObject({ hint })

  redirect('/manifests/')
  const warn = vi.fn()
  expect(await readImage(reference, warn)).toBeUndefined()
  expect(warn).toHaveBeenCalledWith(hint)
})
