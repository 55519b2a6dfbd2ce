/** Key generations in a release: their pin, and what a change of them means for a plan. Pure. @module */

import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { GENERATIONS_PIN, pinnedGenerations } from '../../policy/judge/generations.ts'
import type { ReleaseContent } from '../../sdk/chain/app-releases.ts'
import { activeGeneration, DEFAULT_GENERATIONS } from '../../sdk/crypto/generation.ts'
import { UsageError } from '../io.ts'
import { isSame } from './release-info.ts'

type Pinned = Pick<ReleaseContent, 'publicEnv'>

export const generationsOf = ({ publicEnv }: Pinned): readonly number[] =>
  pinnedGenerations(publicEnv) ?? DEFAULT_GENERATIONS
export const activeOf = (release: Pinned): number => activeGeneration(generationsOf(release))

/** The entry of publicEnv that follows from eigenx.toml. */
export const generationsPin = (config: EigenxConfig | undefined): Record<string, string> =>
  config?.keyGenerations === undefined ? {} : { [GENERATIONS_PIN]: config.keyGenerations.join() }

/** @throws UsageError if operators would refuse the release's own pods */
export function checkGenerationsPin(config: EigenxConfig, release: Pinned): void {
  if (pinnedGenerations(release.publicEnv)?.join() !== config.keyGenerations?.join())
    throw new UsageError(
      `${GENERATIONS_PIN} in release.json differs from key_generations in the initdata: run "release prepare" again`,
    )
}

/** Why pods of `after` have other wallets than those of `before`, or lack some. */
export function describeGenerationChanges(before: Pinned, after: Pinned): string[] {
  const [old, next] = [activeOf(before), activeOf(after)]
  const dropped = generationsOf(before).filter((one) => !generationsOf(after).includes(one))
  return [
    ...(old === next ? [] : [`the active key generation changes from ${old} to ${next}`]),
    ...dropped.map((one) => `pods lose the wallets and data of key generation ${one}`),
  ]
}

/**
 * The default of `--keep-previous`: 0 when the active generation changes, because the previous
 * release is presumed compromised. Repeating the command leaves a published window alone.
 */
export function windowAfterRotation(
  { current, pending }: Record<'current' | 'pending', ReleaseContent | undefined>,
  content: ReleaseContent,
): 0 | undefined {
  const isRotation = current !== undefined && activeOf(current) !== activeOf(content)
  return isRotation && !isSame(pending, content) ? 0 : undefined
}
