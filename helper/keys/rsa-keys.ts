/**
 * Generates RSA keys for apps. A prime search keeps a CPU busy for up to a few seconds, so one or
 * two run at once, behind a bounded queue. A seed always gives the same key, so recent keys are
 * cached.
 * @module
 */
import { availableParallelism } from 'node:os'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex } from '../../sdk/bytes.ts'
import { rsaKeyPair } from '../../sdk/crypto/rsa.ts'
import type { RsaBits, RsaKeyPair } from '../../sdk/crypto/rsa-seed.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { LruMap } from '../../sdk/lru.ts'
import { stoppedError } from '../identity/cache.ts'

type RsaJob = { seed: Uint8Array; bits: RsaBits }

export type RsaKeys = {
  /**
   * Overwrites the seed at the end.
   * @throws EigenxError OVERLOADED if the queue is full, KEY_NOT_READY after `stop`
   */
  make(job: RsaJob): Promise<RsaKeyPair>
  /** Ends the searches and overwrites the cached keys. */
  stop(): void
}

export type RsaKeysOptions = {
  /** Concurrent searches. @default the number of CPUs minus one, at least 1 and at most 2 */
  width?: number
  search?: typeof rsaKeyPair
}

const MAX_WAITING = 16
const MAX_CACHED = 64

export function createRsaKeys(options: RsaKeysOptions = {}): RsaKeys {
  const { width = Math.min(2, Math.max(1, availableParallelism() - 1)), search = rsaKeyPair } =
    options
  const cache = new LruMap<string, Promise<RsaKeyPair>>(MAX_CACHED)
  const stopping = new AbortController()
  const waiting: (() => void)[] = []
  let freeSlots = width

  async function generate(job: RsaJob): Promise<RsaKeyPair> {
    if (freeSlots > 0) freeSlots--
    else {
      if (waiting.length >= MAX_WAITING)
        throw new EigenxError(
          'OVERLOADED',
          'too many RSA keys are being generated',
          { limit: MAX_WAITING, retryAfterSeconds: 10 },
          { hint: 'Retry later: generated keys are cached.', stage: 'key' },
        )
      // A search that finishes hands its slot to the oldest waiting job.
      await new Promise<void>((resolve) => waiting.push(resolve))
    }
    try {
      stopping.signal.throwIfAborted()
      return await search(job.seed, job.bits, stopping.signal)
    } finally {
      const next = waiting.shift()
      if (next === undefined) freeSlots++
      else next()
    }
  }

  return {
    make: (job) => {
      const name = bytesToHex(sha256(job.seed))
      const known = cache.get(name)
      if (known !== undefined) {
        job.seed.fill(0)
        return known
      }
      const pair = generate(job).finally(() => job.seed.fill(0))
      cache.set(name, pair)
      pair.catch(() => cache.delete(name))
      return pair
    },
    stop: () => {
      stopping.abort(stoppedError())
      for (const enter of waiting.splice(0)) enter()
      for (const pair of cache.values())
        pair.then(
          ({ privateKey }) => privateKey.fill(0),
          () => undefined,
        )
    },
  }
}
