/**
 * Both ends of the socket on which `helper serve` gives `helper volume` its settings and keys. It is
 * not the app's socket, which containers can share: no app needs these keys, and with them it could
 * decrypt any copy of the disk.
 * @module
 */
import { bytesToHex } from '../../sdk/bytes.ts'
import { deriveKey } from '../../sdk/crypto/derive.ts'
import { DERIVATIONS } from '../../sdk/crypto/labels.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { requestDirect } from '../../sdk/http/node-http.ts'
import type { VolumeConfig } from '../config/volume.ts'
import { type App, json } from '../http.ts'
import type { IdentityCache } from '../identity/cache.ts'
import { generationsOf, withGeneration } from '../identity/generations.ts'
import type { VolumeKeys } from './label.ts'

export type VolumeAccess = { config: VolumeConfig; keys: VolumeKeys }

/** Both ends are the same program. Keys are in hex, by generation, the active one first. */
type KeyResponse = { config: VolumeConfig; keys: [number, string][] }

/** A guest without the key still needs them, to tell the host why no container starts. */
const SETTINGS = '/settings'

export function deriveVolumeKey(appKey: Uint8Array, name: string): Uint8Array {
  const { algorithm, purpose, length } = DERIVATIONS.volume
  return deriveKey(appKey, { scope: 'app', algorithm, purpose, path: name }, length)
}

/** The request has no parameters: the attested configuration alone selects the keys. */
export function createVolumeKeyApp(
  config: VolumeConfig,
  identityCache: Pick<IdentityCache, 'get'>,
): App {
  const readKeys = async (): Promise<KeyResponse> => {
    const identity = await identityCache.get(0)
    const keys = generationsOf(identity).map((generation): [number, string] => {
      const { appKey } = withGeneration(identity, generation)
      return [generation, bytesToHex(deriveVolumeKey(appKey, config.name))]
    })
    return { config, keys }
  }
  return {
    maxBodyBytes: 0,
    handle: async ({ method, path }) => {
      if (method === 'GET' && path === SETTINGS) return json({ config })
      if (method !== 'POST' || path !== '/') return { status: 404, headers: {}, body: 'not found' }
      return await readKeys().then(json, (error: unknown) => ({
        status: 503,
        headers: { 'content-type': 'text/plain; charset=UTF-8' },
        body: isEigenxError(error) ? `${error.code}: ${error.shortMessage}` : 'INTERNAL',
      }))
    },
  }
}

/** @throws Error that says why the helper has no key */
export async function requestVolumeAccess(socketPath: string): Promise<VolumeAccess> {
  const { config, keys }: KeyResponse = JSON.parse(await request(socketPath, 'POST', '/'))
  return { config, keys: new Map(keys.map(([number, key]) => [number, Buffer.from(key, 'hex')])) }
}

export async function requestVolumeConfig(socketPath: string): Promise<VolumeConfig> {
  return JSON.parse(await request(socketPath, 'GET', SETTINGS)).config
}

async function request(socketPath: string, method: 'GET' | 'POST', path: string): Promise<string> {
  const { status, body } = await requestDirect({
    method,
    url: `http://localhost${path}`,
    socketPath,
    timeoutMs: 20_000,
    maxBytes: 1024 * 1024,
    peer: 'the helper',
  })
  const text = Buffer.from(body).toString()
  if (status !== 200) throw new Error(text)
  return text
}
