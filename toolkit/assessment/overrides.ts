/** Reads from their registries what images would run by themselves. @module */
import { type ImageReference, parseImageReference } from '../../policy/image.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { faultOf, isOutage } from '../oci/client.ts'

/** RFC 2606. The simulator's images have such names. */
export const RESERVED_HOST = /(^|\.)(example(\.(com|net|org))?|invalid)(:\d+)?$/
const CONCURRENT_IMAGES = 16

type ImageConfigs = {
  /** An image that its registry does not give has the value `undefined`. */
  configs: ReadonlyMap<string, ImageConfig | undefined>
  /** The rate limits, server errors and broken connections among the causes. */
  outages: readonly string[]
}
export type ReadImageConfig = (reference: ImageReference) => Promise<ImageConfig | undefined>

export async function readImageConfigs(
  images: readonly string[],
  read: ReadImageConfig,
): Promise<ImageConfigs> {
  const configs = new Map<string, ImageConfig | undefined>()
  const outages: string[] = []
  const asUnread = (error: unknown): undefined => {
    const fault = faultOf(error)
    if (isOutage(error)) outages.push(fault)
  }
  const waiting = new Set(images).values()
  const work = async (): Promise<void> => {
    for (const image of waiting) {
      const reference = parseImageReference(image)
      const isReal = reference?.digest !== undefined && !RESERVED_HOST.test(reference.domain ?? '')
      configs.set(image, isReal ? await read(reference).catch(asUnread) : undefined)
    }
  }
  await Promise.all(Array.from({ length: CONCURRENT_IMAGES }, work))
  return { configs, outages: outages.sort() }
}
