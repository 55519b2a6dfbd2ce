/**
 * Registry logins, where Docker and Podman keep them. Sources: docker/cli (cli/config/configfile),
 * the protocol of docker-credential-helpers, and containers-auth.json(5).
 * @module
 */

import { execFile } from 'node:child_process'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { readJsonDocument } from '../../sdk/node/documents.ts'
import { readTextFileBounded } from '../../sdk/node/files.ts'

/** The user name that marks an OAuth refresh token. */
export const TOKEN_USER = '<token>'
export const DOCKER_REGISTRY = 'registry-1.docker.io'

const HELPER_TIMEOUT_MS = 30_000
const CONFIG_FILE = { field: 'a Docker configuration', maxBytes: 1024 * 1024 }
/** What a helper prints, with exit code 1, for a registry that it does not know. */
const NOT_FOUND = 'credentials not found in native keychain'

export type Account = { user: string; secret: string }

const text = z.string().nullish()
const Login = z.looseObject({ auth: text, identitytoken: text, username: text, password: text })
const DockerConfig = z.looseObject({
  auths: z.record(z.string(), Login).nullish(),
  credHelpers: z.record(z.string(), z.string()).nullish(),
  credsStore: text,
})
/** Docker reads these names in any letter case. */
const HelperOutput = z.looseObject({ Username: text, Secret: text, username: text, secret: text })

type ImagePlace = { host: string; repository: string }

/** Receives the reason why a source gave no login. It matters only if the registry then refuses. */
type Note = (cause: string) => void

/** Host and port of `host`, `https://host` or `https://host/v1/`. */
export function hostOf(server: string): string {
  const [host = ''] = server
    .toLowerCase()
    .replace(/^https?:\/\//, '')
    .split('/')
  return ['docker.io', 'index.docker.io'].includes(host) ? DOCKER_REGISTRY : host
}

/** The first login in `DOCKER_AUTH_CONFIG`, Docker's `config.json`, or Podman's `auth.json`. */
export async function findAccount(image: ImagePlace, note: Note): Promise<Account | undefined> {
  const inline = readEnvironment('DOCKER_AUTH_CONFIG')
  const given = inline ? await readConfig(inline, 'DOCKER_AUTH_CONFIG', image, note) : undefined
  if (given !== undefined) return given
  for (const path of configPaths()) {
    const json = await readTextFileBounded(path, CONFIG_FILE).catch((error: unknown) => {
      if (Object(error).code !== 'ENOENT') note(`${path} cannot be read`)
      return ''
    })
    const account = json.trim() === '' ? undefined : await readConfig(json, path, image, note)
    if (account !== undefined) return account
  }
  return undefined
}

/** By registry host. */
export type Logins = ReadonlyMap<string, Account>

/** The logins that an auth.json itself holds. A guest has no credential helpers. */
export function parseLogins(json: string): Logins {
  const auths = Object.entries(DockerConfig.safeParse(tryJson(json)).data?.auths ?? {})
  return new Map(
    auths.flatMap(([server, login]) => {
      // An identity token would hide the user name, which tells the kind of login.
      const account = accountOf({ ...login, identitytoken: undefined })
      return account === undefined ? [] : [[hostOf(server), account]]
    }),
  )
}

function configPaths(): string[] {
  const runtime = readEnvironment('XDG_RUNTIME_DIR')
  const podman =
    readEnvironment('REGISTRY_AUTH_FILE') ||
    join(runtime || join(homedir(), '.config'), 'containers', 'auth.json')
  return [
    join(readEnvironment('DOCKER_CONFIG') || join(homedir(), '.docker'), 'config.json'),
    podman,
  ]
}

async function readConfig(
  json: string,
  source: string,
  image: ImagePlace,
  note: Note,
): Promise<Account | undefined> {
  const { data, problem } = readJsonDocument(DockerConfig, json)
  if (data === undefined) note(`${source} is not the JSON of a Docker configuration: ${problem}`)
  const server = image.host === DOCKER_REGISTRY ? 'https://index.docker.io/v1/' : image.host
  const find = <T>(table: Record<string, T> | null | undefined): T | undefined => {
    const rank = (name: string): number => matchLength(name, image) + Number(name === server) / 2
    const [best] = Object.keys(table ?? {})
      .filter((name) => matchLength(name, image) >= 0)
      .sort((a, b) => rank(b) - rank(a))
    return best === undefined ? undefined : table?.[best]
  }
  const helper = find(data?.credHelpers) ?? data?.credsStore ?? ''
  const stored = /^[\w-][\w.-]*$/.test(helper)
    ? await runCredentialHelper(helper, server, note)
    : undefined
  return stored ?? accountOf(find(data?.auths) ?? {})
}

/**
 * Podman keeps a login for each namespace, and the longest path counts. A URL stands for its host.
 * @returns The length of the matching path; -1 if the login is not for this image.
 */
function matchLength(name: string, { host, repository }: ImagePlace): number {
  if (hostOf(name) !== host) return -1
  const [prefix = '', scheme] = /^(https?:\/\/)?[^/]*/i.exec(name) ?? []
  const path = name.slice(prefix.length).replace(/(?<!\/)\/+$/, '')
  if (`/${repository}/`.startsWith(`${path}/`)) return path.length
  return scheme !== undefined || /^\/v[12]$/.test(path) ? 0 : -1
}

function accountOf({
  auth,
  identitytoken,
  username,
  password,
}: z.infer<typeof Login>): Account | undefined {
  if (identitytoken) return { user: TOKEN_USER, secret: identitytoken }
  const [user, ...secret] = Buffer.from(auth ?? '', 'base64')
    .toString()
    .split(':')
  if (user) return { user, secret: secret.join(':') }
  return username && password ? { user: username, secret: password } : undefined
}

/** Never quotes the helper's output, which may hold the secret. */
async function runCredentialHelper(
  helper: string,
  server: string,
  note: Note,
): Promise<Account | undefined> {
  const program = `docker-credential-${helper}`
  const running = promisify(execFile)(program, ['get'], { timeout: HELPER_TIMEOUT_MS })
  running.child.stdin?.on('error', () => {}).end(server)
  const { stdout = '', code, killed } = Object(await running.catch((error: unknown) => error))
  const { data } = HelperOutput.safeParse(code === undefined ? tryJson(stdout) : undefined)
  const [user, secret] = [data?.Username ?? data?.username, data?.Secret ?? data?.secret]
  // Some credential helpers return empty strings for a registry that they do not know.
  if (user && secret) return { user, secret }
  // The ECR helper reports every failure as a missing login.
  const log = helper === 'ecr-login' ? ' (check your AWS credentials, and ~/.ecr/log)' : ''
  if (code === 'ENOENT') note(`${program} is not on PATH`)
  else if (killed === true) note(`${program} did not respond within ${HELPER_TIMEOUT_MS / 1000} s`)
  else if (data !== undefined || stdout.trim() === NOT_FOUND) note(`${program} has no login${log}`)
  else note(`"${program} get" failed`)
  return undefined
}
