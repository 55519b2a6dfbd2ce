/** Registry logins, as `docker login` keeps them: in `config.json` or a credential helper. @module */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as z from 'zod'
import { tryJson } from '../../../sdk/bytes.ts'
import { readEnvironment } from '../../../sdk/client/node-http.ts'
import { decodeText } from '../../../sdk/node/text.ts'

/** The user name that marks an OAuth refresh token. */
export const TOKEN_USER = '<token>'
export const DOCKER_HUB = 'registry-1.docker.io'

const HELPER_TIMEOUT_MS = 30_000

export type Account = { user: string; secret: string }

const text = z.string().nullish()
const Login = z.looseObject({ auth: text, identitytoken: text, username: text, password: text })
const DockerConfig = z.looseObject({
  auths: z.record(z.string(), Login).nullish(),
  credHelpers: z.record(z.string(), z.string()).nullish(),
  credsStore: text,
})

/** Host and port of `host`, `https://host` or `https://host/v1/`. */
export function hostOf(server: string): string {
  const [host = ''] = server
    .toLowerCase()
    .replace(/^https?:\/\//, '')
    .split('/')
  return ['docker.io', 'index.docker.io'].includes(host) ? DOCKER_HUB : host
}

export async function findAccount(host: string): Promise<Account | undefined> {
  const path = join(readEnvironment('DOCKER_CONFIG') || join(homedir(), '.docker'), 'config.json')
  const file = await readFile(path).catch(() => undefined)
  const { data } = DockerConfig.safeParse(file && tryJson(decodeText(file, path)))
  const server = host === DOCKER_HUB ? 'https://index.docker.io/v1/' : host
  const find = <T>(table: Record<string, T> | null | undefined): T | undefined =>
    table?.[server] ?? Object.entries(table ?? {}).find(([name]) => hostOf(name) === host)?.[1]
  const helper = find(data?.credHelpers) ?? data?.credsStore ?? ''
  const stored = /^[\w-][\w.-]*$/.test(helper) ? await askHelper(helper, server) : undefined
  return stored ?? accountOf(find(data?.auths) ?? {})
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

async function askHelper(helper: string, server: string): Promise<Account | undefined> {
  const asked = promisify(execFile)(`docker-credential-${helper}`, ['get'], {
    timeout: HELPER_TIMEOUT_MS,
  })
  asked.child.stdin?.on('error', () => {}).end(server)
  const answer = await asked.catch(() => undefined)
  const Answer = z.looseObject({ Username: z.string(), Secret: z.string() })
  const { data } = Answer.safeParse(tryJson(answer?.stdout ?? ''))
  return data && { user: data.Username, secret: data.Secret }
}
