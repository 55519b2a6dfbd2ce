/** After each poll: rotates, renumbers and erases this operator's encryption keys. @module */
import type { EpochCache } from '../memory/cache.ts'
import {
  eraseEncryptionKeys,
  hasInvalidShare,
  isInUse,
  isRotationDue,
  renumberKeys,
  repairKeyNumbers,
  retiredKeys,
  rotateEncryptionKey,
  waitingSince,
} from '../memory/own-keys.ts'
import { isPossible } from '../rules/key-numbers.ts'

export async function maintainKeys(cache: EpochCache): Promise<void> {
  const { deps, self } = cache.runtime
  const { keyRotationSeconds } = self.options
  const state = cache.runtime.state()
  const { pending } = cache.runtime.view()
  const now = deps.clock()
  const seconds = Math.floor(now / 1000)
  if (!isPossible(cache.keys.record.sequence, now)) {
    cache.keys = await repairKeyNumbers(deps, cache.keys)
    deps.report({
      level: 'warn',
      event: 'an encryption key had an impossible number: somebody else may have the signing key',
    })
  }
  const { keys, keyCreatedAt, keyWaitingSince, lostSequence } = cache
  const { sequence } = keys.record
  const known = keyWaitingSince ?? (keyCreatedAt === undefined ? undefined : seconds)
  cache.keyWaitingSince = waitingSince(keys, state, keyRotationSeconds, seconds, known)
  // The clock may have been set back since the number was noted.
  const lost = isPossible(lostSequence + 1, now) ? lostSequence : -1
  const isLost = lost >= sequence
  const isOld = isRotationDue(keys, state, self.options, now, keyCreatedAt)
  // With ever new keys, peers would agree on none, and return to the last. But a key that was loaded
  // may come from a restored disk, and have been erased before.
  if (isLost && !isOld && keyCreatedAt !== undefined && !isInUse(keys, state)) {
    cache.keys = await renumberKeys(deps, keys, (other) => other === sequence, lost + 1)
  } else if (isLost || isOld || hasInvalidShare(keys, state)) {
    cache.keys = await rotateEncryptionKey(deps, keys, lost)
    cache.keyCreatedAt = Math.floor(deps.clock() / 1000)
    deps.report({ level: 'info', event: 'new encryption key announced' })
  }
  const retired = retiredKeys(cache.keys, state, pending)
  if (retired.length > 0) cache.keys = await eraseEncryptionKeys(deps, cache.keys, retired)
}

/** How long the announced key has waited for an output that deals to it; 0 if no key waits. */
export function keyWaitSeconds({ runtime, keyWaitingSince }: EpochCache): number {
  if (keyWaitingSince === undefined) return 0
  return Math.max(0, Math.floor(runtime.deps.clock() / 1000) - keyWaitingSince)
}
