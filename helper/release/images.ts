/** Collects the configuration of a pod's images, from the command line or their registries. @module */
import { parseImageReference } from '../../policy/image.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { parsePod, podInvalid, withLine } from '../../policy/prepare/pod.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { type Io, readTextInput, UsageError } from './io.ts'
import { parseImageConfig } from './registry/image-config.ts'

const IMAGE_CONFIG = { field: 'the configuration of an image', maxBytes: 1024 * 1024 }

export type ImageOptions = {
  /** `image=file` pairs. */
  imageConfig?: readonly string[]
  workload?: string
  /** Image of the helper sidecar. */
  withHelper?: string
}

/** Keyed by the image as written. An image that neither source knows is left out. */
export async function readImages(
  io: Io,
  podYaml: string,
  options: ImageOptions,
): Promise<{ imageConfigs: Record<string, ImageConfig> }> {
  const imageConfigs = await readGivenConfigs(io, options.imageConfig ?? [])
  const { pod, lineOf } = parsePod(podYaml, options.workload)
  const containers = [...(pod.initContainers ?? []), ...pod.containers]
  if (options.withHelper !== undefined) {
    if (parseImageReference(options.withHelper)?.digest === undefined)
      throw new UsageError('--with-helper: expected an image with its digest, name@sha256:…')
    containers.push({ name: 'eigenx-helper', image: options.withHelper })
  }
  for (const { name, image } of containers) {
    const reference = parseImageReference(image)
    if (reference === undefined || Object.hasOwn(imageConfigs, image)) continue
    const found = await io.readImage(reference)
    if (found === undefined) continue
    if (reference.digest === undefined) {
      const hint = `Write ${image}@${found.digest}, which it is now.`
      throw withLine(
        podInvalid(`${name}.image`, 'The image is named by a mutable tag.', hint),
        lineOf,
      )
    }
    imageConfigs[image] = found.config
  }
  return { imageConfigs }
}

async function readGivenConfigs(
  io: Io,
  pairs: readonly string[],
): Promise<Record<string, ImageConfig>> {
  const configs: Record<string, ImageConfig> = {}
  for (const pair of pairs) {
    const [, image, file] = /^([^=]+)=(.+)$/s.exec(pair) ?? []
    if (image === undefined || file === undefined)
      throw new UsageError('--image-config: expected <image as written>=<file>')
    configs[image] = parseImageConfig(tryJson(await readTextInput(io, file, IMAGE_CONFIG)), file)
  }
  return configs
}
