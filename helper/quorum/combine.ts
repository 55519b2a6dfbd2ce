/** Combines t grants into the app key of each generation. @module */
import { DEFAULT_GENERATIONS } from '../../sdk/crypto/generation.ts'
import { type Recombined, recombine } from '../../sdk/crypto/recombine.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { partialAt } from './response.ts'
import type { Grant, QuorumRequest, QuorumResult } from './types.ts'

export type Keys = Recombined & Pick<QuorumResult, 'otherKeys'>

/**
 * @param grants - Exactly t, of one key version. Its public shares verify them as a batch.
 * @returns `undefined` unless the keys match the master public key.
 */
export function combineGrants(
  { appId, masterPublicKey, generations = DEFAULT_GENERATIONS }: QuorumRequest,
  grants: readonly Grant[],
): Keys | undefined {
  const keyAt = (index: number): Recombined =>
    recombine({
      appId,
      generation: generations[index],
      masterPublicKey,
      threshold: grants.length,
      publicShares: grants[0]?.table?.publicShares,
      partials: grants.map((grant) => ({
        operator: grant.operator,
        partial: partialAt(grant, index),
      })),
    })
  try {
    const active = keyAt(0)
    return { ...active, otherKeys: generations.slice(1).map((_, index) => keyAt(index + 1).appKey) }
  } catch (error) {
    if (isEigenxError(error, 'KEY_MISMATCH') || isEigenxError(error, 'QUORUM_NOT_REACHED'))
      return undefined
    throw error
  }
}
