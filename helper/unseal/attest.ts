/** Attests and decrypts the environment for `helper unseal`, once per boot of the pod. @module */
import type { FoundInitdata } from '../config/find-initdata.ts'
import { parsePod } from '../config/initdata-file.ts'
import { createAttempts } from '../identity/attempts.ts'
import { CDH_WAIT_MS, createIdentityCache } from '../identity/cache.ts'
import { createQuorumCache } from '../quorum/round.ts'
import type { OpenedEnvironment } from './cache.ts'

/** @throws EigenxError CONFIG_INVALID, INITDATA_INVALID, and any error of `obtainIdentity` */
export async function obtainValues(
  found: readonly FoundInitdata[],
  warn: (message: string) => void,
): Promise<OpenedEnvironment> {
  const pod = parsePod(found)
  for (const warning of pod.config.warnings) warn(warning)
  const identityCache = createIdentityCache({ obtain: createAttempts(pod, createQuorumCache()) })
  const { appId, environment } = await identityCache.get(CDH_WAIT_MS).finally(identityCache.stop)
  return { appId, values: new Map([...environment].map(([name, { value }]) => [name, value])) }
}
