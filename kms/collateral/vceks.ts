/**
 * Finds the VCEK for a report that came without one: in memory, in the folder, then at AMD's KDS.
 * A fetched VCEK is stored only once it has verified a report, so forgeries cannot fill the disk.
 * @module
 */
import { AMD_ANCHORS, type SnpTrustAnchors } from '../../certs/amd/anchors.ts'
import { type Vcek, type VcekId, vcekFileName } from '../../certs/amd/vcek.ts'
import { sleep } from '../../sdk/http/retry.ts'
import { isLoopbackUrl } from '../../sdk/loopback.ts'
import { LruMap } from '../../sdk/lru.ts'
import { missingAsNothing } from '../../sdk/node/files.ts'
import type { FindVcek } from '../authorize/types.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import { createKds, type KdsDeps, type KdsOutcome, type KdsRequest } from './kds.ts'
import { readVcek, vcekFolderOf, writeVcek } from './vcek-folder.ts'

const MAX_CACHED = 8192
/** A waiting request holds a concurrency slot, so few may wait. The others are told to retry. */
const MAX_WAITING = 2
const WAIT_MS = 2000
const IN_PROGRESS: KdsOutcome = { kind: 'unavailable', reason: 'it is being fetched from the KDS' }

export type VcekServiceInput = Pick<KdsDeps, 'now' | 'pause'> & {
  /** The current one: `[collateral]` can be reloaded. */
  config: () => Pick<KmsConfig, 'attestation' | 'collateral' | 'store'>
  anchors: SnpTrustAnchors
  log: Log
  onFetched?: (result: 'written' | 'failed') => void
}

export type VcekService = { find: FindVcek; stop: () => void }

export function createVcekService(input: VcekServiceInput): VcekService {
  const { config, anchors, log, now } = input
  const folder = vcekFolderOf(config())
  const cache = new LruMap<string, Vcek>(MAX_CACHED)
  const closing = new AbortController()
  let waiting = 0
  const warn =
    (message: string, file: string) =>
    (error: unknown): undefined => {
      log.warn({ event: 'vcek', file, ...errorFields(error) }, message)
    }
  const kds = createKds({
    ...input,
    settings: () => config().collateral,
    signal: closing.signal,
    onRequest: (id, outcome) => {
      const fields = { event: 'vcek', file: vcekFileName(id) }
      if (outcome.kind === 'fetched') return log.info(fields, 'VCEK fetched')
      log.warn({ ...fields, reason: outcome.reason }, 'VCEK fetch failed')
      if (outcome.kind === 'unavailable') input.onFetched?.('failed')
    },
    onProven: async (vcek) => {
      const file = vcekFileName(vcek.id)
      cache.set(file, vcek)
      input.onFetched?.('written')
      if (folder !== undefined)
        await writeVcek(folder, vcek).catch(warn('cannot store a VCEK', file))
    },
  })

  const findStored = async (id: VcekId): Promise<Vcek | undefined> => {
    const file = vcekFileName(id)
    const cached = cache.get(file)
    if (cached !== undefined && now() <= 1000 * cached.notAfter) return cached
    if (folder === undefined) return undefined
    const vcek = await readVcek(folder, file, anchors)
      .catch(missingAsNothing)
      .catch(warn('cannot read a stored VCEK', file))
    if (vcek === undefined || now() > 1000 * vcek.notAfter) return undefined
    cache.set(file, vcek)
    return vcek
  }

  const fetchBriefly = async (request: KdsRequest): Promise<KdsOutcome> => {
    const done = new AbortController()
    const timeout = sleep(waiting++ < MAX_WAITING ? WAIT_MS : 0, done.signal)
    const outcome = await Promise.race([kds.fetch(request), timeout.then(() => IN_PROGRESS)])
    waiting--
    done.abort()
    return outcome
  }

  const findRemote = async (request: KdsRequest): Promise<KdsOutcome> => {
    const { attestation, collateral } = config()
    // AMD has no certificates for the simulated chips of a devnet.
    if (!attestation.fetchVceks || (anchors !== AMD_ANCHORS && !isLoopbackUrl(collateral.amdUrl)))
      return { kind: 'unknown', reason: 'KDS fetching is off' }
    return (await kds.recall(request)) ?? fetchBriefly(request)
  }

  return {
    stop: () => closing.abort(),
    find: async (ids, report, caller) => {
      for (const id of ids) {
        const vcek = await findStored(id)
        if (vcek !== undefined) return { vcek }
      }
      let reason = ''
      for (const id of ids) {
        const outcome = await findRemote({ id, report, caller })
        if (outcome.kind === 'fetched') return { vcek: outcome.vcek }
        reason = outcome.reason
        if (outcome.kind !== 'unknown') return { reason, isTemporary: true }
      }
      return { reason, isTemporary: false }
    },
  }
}
