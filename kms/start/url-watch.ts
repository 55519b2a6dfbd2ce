/** Follows the registered URLs: logs every operator's changes, and assesses this operator's URL. @module */
import { LruMap } from '../../sdk/lru.ts'
import { MAX_OPERATORS } from '../../sdk/protocol/codec.ts'
import type { Dependency } from '../telemetry/fields.ts'
import type { Log } from '../telemetry/log.ts'
import {
  assessRegisteredUrl,
  describeUrl,
  findUrlChanges,
  type RegistryViews,
  urlIn,
} from '../telemetry/registered-url.ts'

/** Former members count too, because a thief can deregister and then register another URL. */
const MAX_KNOWN_URLS = 4 * MAX_OPERATORS

export type UrlWatch = { logChanges(): void; assess(): Dependency[] }

/** @param own - Without `publicUrl`, the first registered URL that this process reads is the expected one. */
export function createUrlWatch(
  own: { address: string; publicUrl: string | undefined },
  views: () => RegistryViews,
  log: Log,
): UrlWatch {
  let expected = own.publicUrl
  const known = {
    final: new LruMap<string, string>(MAX_KNOWN_URLS),
    latest: new LruMap<string, string>(MAX_KNOWN_URLS),
  }
  const logView = (view: keyof RegistryViews): void => {
    const registry = views()[view]
    if (registry === undefined) return
    const get = (peer: string) => known[view].get(peer) ?? known.final.get(peer)
    for (const change of findUrlChanges({ get }, registry))
      log.warn(
        { event: 'url-changed', ...change, block: Number(registry.block.number) },
        `operator ${change.peer} has moved to ${describeUrl(change.to)} in the ${view} block`,
      )
    for (const { address, socket } of registry.operators) known[view].set(address, socket)
  }
  return {
    logChanges: () => {
      logView('final')
      logView('latest')
    },
    assess: () => {
      expected ??= urlIn(views().final, own.address)
      return assessRegisteredUrl(views(), own.address, expected)
    },
  }
}
