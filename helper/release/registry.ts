/**
 * What an image says about itself, read from its registry: the configuration, and the files that
 * decide who a container runs as. Sources: OCI distribution specification 1.1 and image
 * specification 1.1; the token protocol of the distribution project
 * (`distribution/docs/content/spec/auth/token.md`); Docker's `config.json`.
 * @module
 */
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable, Transform } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import * as z from 'zod'
import type { ImageReference } from '../../policy/image.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { readEnvironment } from '../../sdk/client/node-http.ts'
import { configInvalid, type EigenxError } from '../../sdk/errors.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { collectBounded } from '../../sdk/node/files.ts'
import { parseImageConfig } from './registry/image-config.ts'

export type RegistryImage = {
  /** What the reference stands for now: `sha256:<hex>`. */
  digest: string
  config: ImageConfig
}

const TIMEOUT_MS = 10_000
const LAYER_TIMEOUT_MS = 600_000
const MAX_JSON = 4 * 1024 * 1024

const INDEXES = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
]
const MANIFESTS = [
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
]

const descriptor = z.looseObject({ digest: z.string().regex(/^sha256:[0-9a-f]{64}$/) })
const platform = z.looseObject({ os: z.string(), architecture: z.string() })
const Index = z.looseObject({
  manifests: z.array(descriptor.extend({ platform: platform.optional() })),
})
const Manifest = z.looseObject({
  config: descriptor,
  layers: z.array(descriptor.extend({ mediaType: z.string().optional() })).max(512),
})
const text = z.string().nullish()

/**
 * Also fetches layers, for /etc/passwd, /etc/group and what lies in the image's volumes, unless the
 * reference is a tag.
 * @returns `undefined` where the registry cannot be reached, or tells us nothing: nodes may have
 *   another account than we.
 * @throws EigenxError CONFIG_INVALID where it refuses, or says something else than the digest
 *   stands for
 */
export async function readImage(reference: ImageReference): Promise<RegistryImage | undefined> {
  const registry = openRegistry(reference)
  try {
    const top = await registry.json(`manifests/${reference.digest ?? reference.tag ?? 'latest'}`)
    const index = Index.safeParse(top.value)
    const own = index.data?.manifests.find(
      (item) => item.platform?.os === 'linux' && item.platform.architecture === 'amd64',
    )
    if (index.success && own === undefined)
      throw refused(reference, 'it has no image for linux/amd64')
    const manifest = Manifest.parse(
      own === undefined ? top.value : (await registry.json(`manifests/${own.digest}`)).value,
    )
    const config = parseImageConfig(
      (await registry.json(`blobs/${manifest.config.digest}`)).value,
      reference.path,
    )
    if (reference.digest === undefined) return { digest: top.digest, config }
    // What nobody can look into counts as filled: the guest would refuse the host's copies.
    if (manifest.layers.some(({ mediaType }) => mediaType?.endsWith('+encrypted')))
      return {
        digest: top.digest,
        config: { ...config, filledVolumes: config.volumes ?? [], isEncrypted: true },
      }
    const layers = manifest.layers.map((layer) => layer.digest)
    const files = await readFiles(registry, layers, config.volumes ?? [])
    return { digest: top.digest, config: { ...config, ...files } }
  } catch (error) {
    if (error instanceof SilentRegistry) return undefined
    if (error instanceof UnreadableLayer)
      throw refused(reference, 'tar cannot read what it sends as a layer')
    // undici's word for everything below HTTP.
    if (error instanceof TypeError && error.message === 'fetch failed') return undefined
    if (error instanceof DOMException && error.name === 'TimeoutError') return undefined
    if (error instanceof z.ZodError) throw refused(reference, 'its description is malformed')
    throw error
  }
}

class SilentRegistry extends Error {
  override readonly name = 'SilentRegistry'
}

type Registry = {
  json: (path: string) => Promise<{ digest: string; value: unknown }>
  /** Writes a blob into a file. */
  save: (digest: string, file: string) => Promise<void>
}

function openRegistry(reference: ImageReference): Registry {
  const named = reference.domain ?? 'docker.io'
  const isHub = named === 'docker.io' || named === 'index.docker.io'
  const host = isHub ? 'registry-1.docker.io' : named
  const name = isHub && !reference.path.includes('/') ? `library/${reference.path}` : reference.path
  // As Docker: a registry on this machine may do without TLS.
  const scheme = /^(?:localhost|127\.[0-9.]+)(?::|$)/.test(host) ? 'http' : 'https'
  let authorization: string | undefined
  const get = async (path: string, timeoutMs = TIMEOUT_MS): Promise<Response> => {
    const ask = () =>
      fetch(`${scheme}://${host}/v2/${name}/${path}`, {
        headers: {
          accept: [...INDEXES, ...MANIFESTS].join(', '),
          ...(authorization === undefined ? {} : { authorization }),
        },
        signal: AbortSignal.timeout(timeoutMs),
      })
    let answer = await ask()
    // Also while large layers are read: a token lasts some minutes.
    if (answer.status === 401) {
      const account = await findAccount(isHub ? 'https://index.docker.io/v1/' : named)
      authorization = await authorize(
        reference,
        answer.headers.get('www-authenticate') ?? '',
        account,
      )
      answer = await ask()
    }
    if (answer.ok) return answer
    if (answer.status === 404) throw refused(reference, 'it has no such image')
    throw new SilentRegistry(`status ${answer.status}`)
  }
  return {
    json: async (path) => {
      const bytes = await readBounded(await get(path))
      const digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`
      if (path.includes('sha256:') && !path.endsWith(digest))
        throw refused(reference, 'what it sends has another digest')
      return { digest, value: tryJson(bytes) }
    },
    save: async (digest, file) => {
      const answer = await get(`blobs/${digest}`, LAYER_TIMEOUT_MS)
      const hash = createHash('sha256')
      const measure = new Transform({
        transform: (chunk, _encoding, done) => {
          hash.update(chunk)
          done(null, chunk)
        },
      })
      if (answer.body === null) throw refused(reference, 'a layer is empty')
      await pipeline(Readable.from(answer.body), measure, createWriteStream(file))
      if (`sha256:${hash.digest('hex')}` !== digest)
        throw refused(reference, 'what it sends has another digest')
    },
  }
}

const readBounded = ({ body }: Response) =>
  collectBounded(body ?? Readable.from([]), {
    field: 'the description of an image',
    maxBytes: MAX_JSON,
  })

function refused(reference: ImageReference, reason: string): EigenxError<'CONFIG_INVALID'> {
  const name = [reference.domain, reference.path].filter(Boolean).join('/')
  return configInvalid(name, `The registry of the image ${name} does not help: ${reason}.`, {
    hint: 'Check the reference and `docker login`, or give the configuration with --image-config.',
  })
}

type Account = { user: string; secret: string }

/** @param challenge - `Bearer realm="…",service="…",scope="…"`, or `Basic …`. */
async function authorize(
  reference: ImageReference,
  challenge: string,
  account: Account | undefined,
) {
  const basic =
    account === undefined
      ? undefined
      : `Basic ${Buffer.from(`${account.user}:${account.secret}`).toString('base64')}`
  if (!/^bearer /i.test(challenge)) return basic
  const fields = new Map(
    [...challenge.matchAll(/([a-z]+)="([^"]*)"/g)].map(([, key = '', value = '']) => [key, value]),
  )
  // The registry names the server that gets the account's password.
  const named = fields.get('realm') ?? ''
  if (!URL.canParse(named) || !isSecureUrl(named))
    throw refused(reference, 'it wants the password sent to a place without TLS')
  const realm = new URL(named)
  const wanted = {
    service: fields.get('service') ?? '',
    scope: fields.get('scope') ?? `repository:${reference.path}:pull`,
  }
  for (const [key, value] of Object.entries(wanted)) realm.searchParams.set(key, value)
  const isToken = account?.user === '<token>'
  const answer = await fetch(isToken ? named : realm, {
    ...(isToken
      ? {
          method: 'POST',
          body: new URLSearchParams({
            grant_type: 'refresh_token',
            client_id: 'eigenx-tee',
            refresh_token: account.secret,
            ...wanted,
          }),
        }
      : { headers: basic === undefined ? {} : { authorization: basic } }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  })
  const tokens = z
    .looseObject({ token: text, access_token: text })
    .safeParse(tryJson(await readBounded(answer)))
  return `Bearer ${tokens.data?.token ?? tokens.data?.access_token ?? ''}`
}

const DockerConfig = z.looseObject({
  auths: z.record(z.string(), z.looseObject({ auth: text, identitytoken: text })).nullish(),
  credHelpers: z.record(z.string(), z.string()).nullish(),
  credsStore: text,
})

/** As `docker login` keeps it: in `config.json`, or with the program that it names. */
async function findAccount(registry: string): Promise<Account | undefined> {
  const folder = readEnvironment('DOCKER_CONFIG') ?? join(homedir(), '.docker')
  const file = await readFile(join(folder, 'config.json')).catch(() => undefined)
  const { data } = DockerConfig.safeParse(file === undefined ? {} : tryJson(file))
  const helper = data?.credHelpers?.[registry] ?? data?.credsStore
  if (helper != null && /^[A-Za-z0-9_-]+$/.test(helper)) return askHelper(helper, registry)
  const entry = data?.auths?.[registry]
  if (entry?.identitytoken) return { user: '<token>', secret: entry.identitytoken }
  const [user = '', ...secret] = Buffer.from(entry?.auth ?? '', 'base64')
    .toString()
    .split(':')
  return user === '' ? undefined : { user, secret: secret.join(':') }
}

async function askHelper(helper: string, registry: string): Promise<Account | undefined> {
  const asked = promisify(execFile)(`docker-credential-${helper}`, ['get'], { timeout: TIMEOUT_MS })
  asked.child.stdin?.end(registry)
  const answer = await asked.catch(() => undefined)
  const found = z
    .looseObject({ Username: z.string(), Secret: z.string() })
    .safeParse(tryJson(Buffer.from(answer?.stdout ?? '')))
  return found.success ? { user: found.data.Username, secret: found.data.Secret } : undefined
}

const USERS = ['etc/passwd', 'etc/group']

/** The topmost layer that has a file decides; nothing below it is fetched once all are found. */
async function readFiles(
  registry: Registry,
  layers: readonly string[],
  volumes: readonly string[],
): Promise<Pick<ImageConfig, 'passwd' | 'group' | 'filledVolumes'>> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-layer-'))
  const found = new Map<string, string>()
  const filled = new Set<string>()
  try {
    for (const digest of [...layers].reverse()) {
      if (found.size === USERS.length && filled.size === volumes.length) break
      const file = join(folder, 'layer')
      await registry.save(digest, file)
      // Written as "etc/passwd" or "./etc/passwd".
      const entries = (await tar(['-tf', file])).split('\n')
      const names = new Map(entries.map((entry) => [entry.replace(/^\.?\//, ''), entry]))
      for (const name of USERS.filter((wanted) => !found.has(wanted))) {
        const entry = names.get(name)
        if (entry !== undefined) found.set(name, await tar(['-xOf', file, '--', entry]))
        // A layer that removes a file says so by this name.
        else if (names.has(name.replace('/', '/.wh.'))) found.set(name, '')
      }
      for (const volume of volumes) {
        const inside = `${volume.split('/').filter(Boolean).join('/')}/`
        if ([...names.keys()].some((name) => name.startsWith(inside) && name !== inside))
          filled.add(volume)
      }
    }
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
  return {
    passwd: found.get('etc/passwd') ?? '',
    group: found.get('etc/group') ?? '',
    filledVolumes: [...filled],
  }
}

class UnreadableLayer extends Error {
  override readonly name = 'UnreadableLayer'
}

/** Finds out the compression itself. */
async function tar(args: readonly string[]): Promise<string> {
  const run = promisify(execFile)('tar', args, { maxBuffer: 256 * 1024 * 1024 })
  return (await run.catch((cause) => Promise.reject(new UnreadableLayer('tar', { cause })))).stdout
}
