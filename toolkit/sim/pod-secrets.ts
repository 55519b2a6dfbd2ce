/** A simulated pod's secrets, obtained by the routes that a guest uses. @module */
import { Refusal } from '../../helper/containers/refusal.ts'
import { requestSecrets } from '../../helper/containers/secrets-client.ts'
import { readGuardTable } from '../../policy/guard-table.ts'
import { createClient } from '../../sdk/client/client.ts'
import { UsageError } from '../io.ts'
import { providerOf, secretNamedBy } from '../secrets/references.ts'
import { openSealed } from './cdh.ts'
import type { Pod } from './machine.ts'

export type RunningPod = Pick<Pod, 'socketPath' | 'brokerUrl' | 'initdata'>

/** Opens a signed reference. The CDH's `eigenx` provider reads the entry that `getSecret` reads. */
export function openReference(pod: RunningPod, reference: string): Promise<string> {
  if (providerOf(reference) !== 'eigenx') return openSealed(pod.brokerUrl, reference)
  return createClient({ endpoint: pod.socketPath, retry: false }).getSecret(
    secretNamedBy(reference),
  )
}

export const asUsageError = (error: unknown): unknown =>
  error instanceof Refusal ? new UsageError(error.message) : error

/** The secrets that the container guard gets for a container, by name. @throws UsageError */
export async function readGuardSecrets(
  { socketPath, initdata }: RunningPod,
  name: string,
): Promise<ReadonlyMap<string, string>> {
  const entry = readGuardTable(initdata.data)?.get(name)
  if (entry === undefined) return new Map()
  return await requestSecrets(socketPath, { ...entry, name }).catch((error: unknown) => {
    throw asUsageError(error)
  })
}
