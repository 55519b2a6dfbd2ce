/** Requests a marked container's secrets from the helper: see `socket/secrets-route.ts`. @module */
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { listSecretsOf } from '../../policy/guard-table.ts'
import { type HttpResponse, requestDirect } from '../../sdk/http/node-http.ts'
import type { MarkedContainer, Secrets } from './marked.ts'
import { SECRETS_ROUTE, WALLET_ROUTE } from './paths.ts'
import { Refusal } from './refusal.ts'

/** The helper itself waits 45 s for the app key. */
const RESPONSE_MS = 50_000
const WALLET_MS = 15_000
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024
const POLL_MS = 50
const POLLS = 100

/** A container without secrets does not wait for the app key. @throws Refusal */
export async function requestSecrets(
  socketPath: string,
  container: MarkedContainer,
): Promise<Secrets> {
  const names = listSecretsOf(container)
  if (names.length === 0) return new Map()
  // On bare metal the helper starts beside kata-agent.
  for (let poll = 0; poll < POLLS && !existsSync(socketPath); poll++) await sleep(POLL_MS)
  const response = await post(socketPath, SECRETS_ROUTE + container.name, RESPONSE_MS)
  if (response === undefined) throw new Refusal('the helper did not supply', names)
  const body = JSON.parse(Buffer.from(response.body).toString())
  if (response.status === 200) return new Map(body)
  throw new Refusal(`the helper reports ${typeof body === 'string' ? body : response.status}`)
}

/** @returns An empty text after a failure, which must not stop a container. */
export async function requestWalletLine(socketPath: string): Promise<string> {
  const response = await post(socketPath, WALLET_ROUTE, WALLET_MS)
  return response?.status === 200 ? JSON.parse(Buffer.from(response.body).toString()) : ''
}

function post(
  socketPath: string,
  path: string,
  timeoutMs: number,
): Promise<HttpResponse | undefined> {
  return requestDirect({
    method: 'POST',
    url: `http://localhost${path}`,
    headers: { 'eigenx-request': 'true' },
    socketPath,
    timeoutMs,
    maxBytes: MAX_RESPONSE_BYTES,
    peer: 'the helper',
  }).catch(() => undefined)
}
