/** Collects the configuration of a pod's images, from the command line or their registries. @module */

import { posix } from 'node:path'
import { type ImageReference, parseImageReference } from '../../../policy/image.ts'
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
  /** Keyed by the image with its digest, or as written if it stays unpinned. An image that neither source knows is left out. */
  imageConfigs: Record<string, ImageConfig>
  /** Image as written -> image with its digest, for those that had none. */
  resolved: Map<string, string>
  /** Image that stays unpinned -> the digest that its refusal suggests. */
  tagDigests: Record<string, string>
}

/**
 * Parses the pod's manifest, and collects the digest and the configuration of each of its images.
 * @param sidecar - The HTTPS sidecar, which is added to the pod of `podYaml`.
 */
export async function readImages(
  io: Io,
  podYaml: string,
  options: ImageOptions,
  sidecar?: Pick<HttpsPlan, 'editPod' | 'imageConfigs'>,
): Promise<PodImages> {
  const givenConfigs = {
    ...sidecar?.imageConfigs,
    ...(await readGivenConfigs(io, options.imageConfig ?? [])),
  }
  const manifest = parseWithSidecar(podYaml, options, sidecar)
  const images = listImages(manifest, options.withHelper, Object.keys(givenConfigs))

  const result: PodImages = {
    manifest,
    imageConfigs: givenConfigs,
    resolved: new Map(),
    tagDigests: {},
  }
  for (const image of images) {
    if (image.reference.digest !== undefined) await addPinnedImage(io, image, result)
    else if (options.resolveTags === true) await pinAndAddImage(io, image, result)
    else await addUnpinnedImage(io, image, result)
  }
  return result
}

type Image = {
  name: string
  reference: ImageReference
  /** The name under which `--image-config` or the sidecar gives this image's configuration. */
  givenName: string | undefined
  layerDetails: Parameters<Io['readImage']>[1]
}

/** Lists each image of the pod once, and skips names that are not valid image references. */
function listImages(
  manifest: Manifest,
  helperImage: string | undefined,
  givenNames: readonly string[],
): Image[] {
  const containers = listContainers(manifest, helperImage)
  const volumePaths = listVolumePaths(manifest)
  const names = new Set(containers.map((container) => container.image))
  return [...names].flatMap((name) => {
    const reference = parseImageReference(name)
    if (reference === undefined) return []
    const layerDetails = chooseLayerDetails(name, containers, volumePaths)
    return [{ name, reference, givenName: findGivenName(name, givenNames), layerDetails }]
  })
}

/** Adds the configuration of an image with a digest, and downloads it unless `result` has it. */
async function addPinnedImage(io: Io, image: Image, result: PodImages): Promise<void> {
  const knownConfig = result.imageConfigs[image.givenName ?? image.name]
  const config = knownConfig ?? (await io.readImage(image.reference, image.layerDetails))?.config
  if (config !== undefined) result.imageConfigs[image.name] = config
}

/** Asks the registry for the tag's digest, and adds redis:7 as redis:7@sha256:…. */
async function pinAndAddImage(io: Io, image: Image, result: PodImages): Promise<void> {
  const digest = (await io.readImage(image.reference))?.digest
  if (digest === undefined) return

  const name = `${image.name}@${digest}`
  result.resolved.set(image.name, name)
  await addPinnedImage(io, { ...image, name, reference: { ...image.reference, digest } }, result)
}

/**
 * Adds an image that `prepareRelease` will refuse, because its name has no digest. The refusal
 * suggests the tag's digest, and uses the configuration to check the rest of the container.
 */
async function addUnpinnedImage(io: Io, image: Image, result: PodImages): Promise<void> {
  const inRegistry = await io.readImage(image.reference)
  if (inRegistry?.digest === undefined) return
  result.tagDigests[image.name] = inRegistry.digest

  const pinnedName = `${image.name}@${inRegistry.digest}`
  const config = result.imageConfigs[image.givenName ?? pinnedName] ?? inRegistry.config
  if (config !== undefined) result.imageConfigs[image.name] = config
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
