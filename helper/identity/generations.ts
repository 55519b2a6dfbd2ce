/** An identity under each of the key generations that its pod holds. @module */
import { DEFAULT_GENERATIONS } from '../../sdk/crypto/generation.ts'
import { requestInvalid } from '../../sdk/errors.ts'
import type { AppIdentity } from './identity.ts'

/** The active one first. */
export const generationsOf = ({ keys }: Pick<AppIdentity, 'keys'>): readonly number[] =>
  keys === undefined ? DEFAULT_GENERATIONS : [...keys.keys()]

/** @throws EigenxError REQUEST_INVALID if the pod does not hold that generation */
export function withGeneration(identity: AppIdentity, generation: number): AppIdentity {
  if (generation === (identity.generation ?? 0)) return identity
  const appKey = identity.keys?.get(generation)
  if (appKey !== undefined) return { ...identity, generation, appKey, requiredMnemonic: undefined }
  throw requestInvalid(
    'generation',
    `generation: this pod holds ${generationsOf(identity).join(', ')}, not ${generation}`,
    { hint: 'List it in key_generations of eigenx.toml, and publish that release.' },
  )
}
