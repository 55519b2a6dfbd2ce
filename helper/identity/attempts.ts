/** Repeated attempts of one process to obtain its identity, for `serve` and `unseal`. @module */
import type { PodConfig } from '../config/initdata-file.ts'
import { waitForGuard } from '../containers/required.ts'
import type { QuorumCache } from '../quorum/types.ts'
import type { IdentityCacheOptions } from './cache.ts'
import { createRequestKey, type RequestKey } from './request-key.ts'

/** The RSA key is the most expensive part of an attempt, so it is kept until one succeeds. */
export function createAttempts(
  pod: PodConfig,
  memory: QuorumCache,
  guardFile?: string,
): IdentityCacheOptions['obtain'] {
  let pendingKey: Promise<RequestKey> | undefined
  return async (signal) => {
    // The key is generated on another thread while this one loads the quorum client.
    const key = pendingKey ?? createRequestKey()
    pendingKey = key
    key.catch(() => {
      pendingKey = undefined
    })
    const { obtainIdentity } = await import('./obtain.ts')
    await waitForGuard(pod.config, guardFile)
    const identity = await obtainIdentity(pod, { signal, key, memory })
    pendingKey = undefined
    return identity
  }
}
