/**
 * Images of the registry `simulator.invalid`, with which a developer practises a release before the
 * app has an image. No pod can pull one, because no manifest has their digest.
 * @module
 */
import type { ImageReference } from '../../policy/image.ts'
import type { RegistryImage } from '../io.ts'

export const PLACEHOLDER_REGISTRY = 'simulator.invalid'
export const PLACEHOLDER_DIGEST: string = `sha256:${'51'.repeat(32)}`

/** @returns `undefined` for any other registry or digest. */
export function findPlaceholder({
  domain,
  digest = PLACEHOLDER_DIGEST,
}: ImageReference): RegistryImage | undefined {
  if (domain !== PLACEHOLDER_REGISTRY || digest !== PLACEHOLDER_DIGEST) return undefined
  return { digest, config: { entrypoint: ['/placeholder'] } }
}
