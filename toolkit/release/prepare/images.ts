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
  /** Keyed by the image with its digest, or as written if its tag stays unresolved. An image that neither source knows is left out. */
  imageConfigs: Record<string, ImageConfig>
  /** Image as written -> image with its digest, for those that had none. */
  resolved: Map<string, string>
  /** The current digests of the tags that stay unresolved. */
  tagDigests: Record<string, string>
}

/** @param sidecar - The HTTPS sidecar, which the manifest's text lacks. */
export async function readImages(
  io: Io,
  podYaml: string,
  options: ImageOptions,
  sidecar?: Pick<HttpsPlan, 'editPod' | 'imageConfigs'>,
): Promise<PodImages> {
  const imageConfigs = {
    ...sidecar?.imageConfigs,
    ...(await readGivenConfigs(io, options.imageConfig ?? [])),
  }
  const givenNames = Object.keys(imageConfigs)

  const manifest = parseWithSidecar(podYaml, options, sidecar)
  const containers = listContainers(manifest, options.withHelper)
  const volumePaths = listVolumePaths(manifest)

  const tagDigests: Record<string, string> = {}
  const resolved = new Map<string, string>()
  for (const image of new Set(containers.map((container) => container.image))) {
    const reference = parseImageReference(image)
    if (reference === undefined) continue

    // For an image with only a tag, the registry gives the digest: redis:7 is pinned as redis:7@sha256:….
    const hasOnlyTag = reference.digest === undefined
    const imageAtTag = hasOnlyTag ? await io.readImage(reference) : undefined
    const digest = reference.digest ?? imageAtTag?.digest
    if (digest === undefined) continue
    const pinned = hasOnlyTag ? `${image}@${digest}` : image

    // A configuration that was given, or already read, needs no download.
    const knownConfig = imageConfigs[findGivenName(image, givenNames) ?? pinned]
    if (hasOnlyTag && options.resolveTags !== true) {
      // An unresolved tag is refused later, so its layers are not worth a download.
      tagDigests[image] = digest
      const config = knownConfig ?? imageAtTag?.config
      if (config !== undefined) imageConfigs[image] = config
      continue
    }

    if (hasOnlyTag) resolved.set(image, pinned)
    const details = chooseLayerDetails(image, containers, volumePaths)
    const config = knownConfig ?? (await io.readImage({ ...reference, digest }, details))?.config
    if (config !== undefined) imageConfigs[pinned] = config
  }
  return { manifest, imageConfigs, resolved, tagDigests }
}

/** A configuration given for redis:7 also counts for redis:7@sha256:…, as `deploy` pins it. */
const findGivenName = (image: string, givenNames: readonly string[]): string | undefined =>
  [image, tagOf(image) ?? image].find((name) => givenNames.includes(name))

function parseWithSidecar(
  podYaml: string,
  options: ImageOptions,
  sidecar: Pick<HttpsPlan, 'editPod'> | undefined,
): Manifest {
  // `prepareRelease` reports the faults of the manifest, all at once.
  const ignoreFault = (): void => {}
  const written = parsePod(podYaml, options.workload, ignoreFault)
  const pod = sidecar?.editPod(written.pod) ?? written.pod
  return { ...written, pod }
}

type Containers = Manifest['pod']['containers']

function listContainers({ pod }: Manifest, helperImage: string | undefined): Containers {
  const containers = [...(pod.initContainers ?? []), ...pod.containers]
  if (helperImage !== undefined) {
    if (parseImageReference(helperImage)?.digest === undefined)
      throw new UsageError('--with-helper: expected an image with its digest, name@sha256:…')
    containers.push({ name: 'eigenx-helper', image: helperImage })
  }
  return containers
}

/** What to read from an image's layers. Links and folders matter only to a container with mounts. */
function chooseLayerDetails(
  image: string,
  containers: Containers,
  volumePaths: string[],
): Parameters<Io['readImage']>[1] {
  const hasMounts = containers.some(
    (container) => container.image === image && container.volumeMounts?.length,
  )
  return { links: hasMounts, access: true, folders: hasMounts ? volumePaths : [] }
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
