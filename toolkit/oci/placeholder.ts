/**
 * Images of the registry `simulator.invalid`, with which a developer practises a release before the
 * app has an image. No pod can pull one, because no manifest has their digest.
 * @module
 */
import { createHash } from 'node:crypto'
import type { ImageReference } from '../../policy/image.ts'
import type { RegistryImage } from '../io.ts'

export const PLACEHOLDER_REGISTRY = 'simulator.invalid'
/** The rest of a digest comes from the tag, so that another tag is another image. */
export const PLACEHOLDER_PREFIX: string = `sha256:${'51'.repeat(24)}`

/** @returns `undefined` for any other registry or digest. */
export function findPlaceholder({
  domain,
  tag = 'latest',
  digest = PLACEHOLDER_PREFIX + createHash('sha256').update(tag).digest('hex').slice(0, 16),
}: ImageReference): RegistryImage | undefined {
  if (domain !== PLACEHOLDER_REGISTRY || !digest.startsWith(PLACEHOLDER_PREFIX)) return undefined
  return { digest, config: { entrypoint: ['/placeholder'], passwd: '' } }
}

/** Twelve digits of a digest. Placeholders differ only in their last digits. */
export const shortenDigest = (digest: string, ending = '…'): string =>
  digest.startsWith(PLACEHOLDER_PREFIX)
    ? `sha256:…${digest.slice(-12)}`
    : digest.slice(0, 19) + ending
