/** The RPC providers of a chain reader, and one parsed request to one of them. @module */
import type { Provider, RequestQueue, RpcResult } from './provider.ts'
import type { ProviderHealth } from './provider-health.ts'
import type { ProviderAlarm } from './quorum.ts'

export type ProviderPool = {
  providers: readonly Provider[]
  /** How many must agree. */
  quorum: number
  health: ProviderHealth
  recordAlarm: (alarm: ProviderAlarm) => void
  /** Aborted when the reader closes. */
  closing: AbortSignal
}

type Request<T> = {
  method: string
  params: readonly unknown[]
  parse: (value: unknown) => T | undefined
  queue?: RequestQueue
}

export async function queryProvider<T>(
  provider: Provider,
  { method, params, parse, queue }: Request<T>,
  closing: AbortSignal,
): Promise<RpcResult<T | undefined>> {
  const result = await provider.request(method, params, [closing], queue)
  if (result.kind !== 'value') return result
  if (result.value === null && /^eth_get(Block|Header)/.test(method))
    return { kind: 'value', value: undefined }
  const value = parse(result.value)
  return value === undefined ? { kind: 'fault', fault: 'malformed' } : { kind: 'value', value }
}
