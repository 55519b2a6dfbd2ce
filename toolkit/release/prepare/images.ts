/** Collects the configuration of a pod's images, from the command line or their registries. @module */

import { posix } from 'node:path'
import { parseImageReference } from '../../../policy/image.ts'
import { listClaims } from '../../../policy/prepare/claims.ts'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { type Manifest, parsePod } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import { tryJson } from '../../../sdk/bytes.ts'
import { configInvalid } from '../../../sdk/errors.ts'
import { describeInvalidJson } from '../../../sdk/node/documents.ts'
import { type Io, readTextInput, UsageError } from '../../io.ts'
import { parseImageConfig } from '../../oci/image-config.ts'
import type { ImageOptions } from '../../settings/prepare-options.ts'
import type { HttpsPlan } from './https.ts'
import { tagOf } from './tags.ts'

export const IMAGE_CONFIG = { field: 'the configuration of an image', maxBytes: 1024 * 1024 }

export type PodImages = {
  manifest: Manifest
  /** Keyed by the image with its digest. An image that neither source knows is left out. */
  imageConfigs: Record<string, ImageConfig>
  /** Image as written -> image with its digest, for those that had none. */
  resolved: Map<string, string>
  /** The current digests of the tags that stay unresolved. */
  tagDigests: Record<string, string>
}

/** @param added - A container that the manifest's text lacks. */
export async function readImages(
  io: Io,
  podYaml: string,
  options: ImageOptions,
  added?: Pick<HttpsPlan, 'editPod' | 'imageConfigs'>,
): Promise<PodImages> {
  const imageConfigs = {
    ...added?.imageConfigs,
    ...(await readGivenConfigs(io, options.imageConfig ?? [])),
  }
  // `prepareRelease` reports the faults of the manifest, all at once.
  const written = parsePod(podYaml, options.workload, () => {})
  const pod = added?.editPod(written.pod) ?? written.pod
  const manifest = { ...written, pod }
  const tagDigests: Record<string, string> = {}
  const resolved = new Map<string, string>()
  const containers = [...(pod.initContainers ?? []), ...pod.containers]
  if (options.withHelper !== undefined) {
    if (parseImageReference(options.withHelper)?.digest === undefined)
      throw new UsageError('--with-helper: expected an image with its digest, name@sha256:…')
    containers.push({ name: 'eigenx-helper', image: options.withHelper })
  }
  const givenNames = Object.keys(imageConfigs)
  const folders = listVolumePaths(manifest)
  const seen = new Set<string>()
  for (const { image } of containers) {
    const reference = parseImageReference(image)
    if (reference === undefined || seen.has(image)) continue
    seen.add(image)
    // `deploy` appends a digest to the name under which a configuration was given.
    const key = [image, tagOf(image) ?? image].find((name) => givenNames.includes(name))
    const given = key === undefined ? undefined : imageConfigs[key]
    const tagged = reference.digest === undefined ? await io.readImage(reference) : undefined
    const digest = reference.digest ?? tagged?.digest
    if (digest === undefined) continue
    const pinned = reference.digest === undefined ? `${image}@${digest}` : image
    if (pinned !== image && options.resolveTags === true) resolved.set(image, pinned)
    else if (pinned !== image) tagDigests[image] = digest
    // A tag that stays is refused, and its layers are not worth a download.
    const isRefused = Object.hasOwn(tagDigests, image)
    const links = containers.some((one) => one.image === image && one.volumeMounts?.length)
    const depth = { links, access: true, folders: links ? folders : [] }
    const config =
      given ??
      imageConfigs[pinned] ??
      (isRefused ? tagged : await io.readImage({ ...reference, digest }, depth))?.config
    if (config !== undefined) imageConfigs[isRefused ? image : pinned] = config
  }
  return { manifest, imageConfigs, resolved, tagDigests }
}

/** Where any container mounts the persistent volume. */
function listVolumePaths(manifest: Manifest): string[] {
  const claims = listClaims(manifest)
  return allContainers(manifest.pod)
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .filter(({ name }) => claims.has(name))
    .map(({ mountPath }) => posix.resolve('/', mountPath))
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
    const text = await readTextInput(io, file, IMAGE_CONFIG)
    const json = tryJson(text)
    if (json === undefined) throw configInvalid(file, `${file}: ${describeInvalidJson(text)}`)
    configs[image] = parseImageConfig(json, file)
  }
  return configs
}
