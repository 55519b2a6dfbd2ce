/** Reads from their registries what images would run by themselves. @module */
import { type ImageReference, parseImageReference } from '../../policy/image.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { isEigenxError } from '../../sdk/errors.ts'

/** RFC 2606. The simulator's images have such names. */
export const RESERVED_HOST = /(^|\.)(example(\.(com|net|org))?|invalid)(:\d+)?$/
const CONCURRENT_IMAGES = 16

type ImageConfigs = ReadonlyMap<string, ImageConfig | undefined>
export type ReadImageConfig = (reference: ImageReference) => Promise<ImageConfig | undefined>

/** An image that its registry does not give has the value `undefined`. */
export async function readImageConfigs(
  images: readonly string[],
  read: ReadImageConfig,
): Promise<ImageConfigs> {
  const configs = new Map<string, ImageConfig | undefined>()
  const waiting = new Set(images).values()
  const work = async (): Promise<void> => {
    for (const image of waiting) {
      const reference = parseImageReference(image)
      const isReal = reference?.digest !== undefined && !RESERVED_HOST.test(reference.domain ?? '')
      configs.set(image, isReal ? await read(reference).catch(asUnread) : undefined)
    }
  }
  await Promise.all(Array.from({ length: CONCURRENT_IMAGES }, work))
  return configs
}

function asUnread(error: unknown): undefined {
  if (isEigenxError(error)) return undefined
  throw error
}
