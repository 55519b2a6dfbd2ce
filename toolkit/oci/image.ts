/**
 * What decides how an image runs, read from its registry: its configuration, users and groups.
 * Source: OCI image specification 1.1.
 * @module
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as z from 'zod'
import type { ImageReference } from '../../policy/image.ts'
import type { ImageConfig, ImageFolder } from '../../policy/prepare/container.ts'
import type { ImageDepth, RegistryImage } from '../io.ts'
import { faultOf, isNetworkFailure, openRegistry, type Registry } from './client.ts'
import { type FileSystem, openFileSystem } from './file-system.ts'
import { parseImageConfig } from './image-config.ts'
import { LayerError, scanLayer } from './layer.ts'
import { findPlaceholder } from './placeholder.ts'

const descriptor = z.looseObject({ digest: z.string().regex(/^sha256:[0-9a-f]{64}$/) })
const platform = z.looseObject({
  os: z.string(),
  architecture: z.string(),
  variant: z.string().optional(),
})
const Index = z.looseObject({
  manifests: z.array(descriptor.extend({ platform: platform.optional() })),
})
const Manifest = z.looseObject({
  config: descriptor,
  layers: z.array(descriptor.extend({ mediaType: z.string().optional() })).max(512),
})
const RootFs = z.looseObject({ rootfs: z.looseObject({ diff_ids: z.array(z.string()) }) })

/**
 * Unless `layers` is given, reads layers only for a reference with a digest.
 * @param warn - Receives the reason why a registry is unreachable.
 * @returns `undefined` in that case, so that the rest of a manifest can be checked offline.
 * @throws EigenxError CONFIG_INVALID with what the registry did
 */
export async function readImage(
  reference: ImageReference,
  warn: (message: string) => void = () => {},
  {
    layers = reference.digest !== undefined,
    links = false,
    folders = [],
    access = false,
  }: ImageDepth = {},
): Promise<RegistryImage | undefined> {
  const placeholder = findPlaceholder(reference)
  if (placeholder !== undefined) return placeholder
  const registry = openRegistry(reference)
  try {
    const { digest, value } = await registry.json(
      `manifests/${reference.digest ?? reference.tag ?? 'latest'}`,
    )
    const manifest = Manifest.parse(await chooseManifest(registry, value))
    const blob = await registry.json(`blobs/${manifest.config.digest}`)
    const config = parseImageConfig(blob.value, registry.name)
    if (!layers) return { digest, config }
    const { volumes = [] } = config
    // Volumes that cannot be inspected count as filled: the guest would refuse the host's copies.
    const files = manifest.layers.some(({ mediaType }) => mediaType?.endsWith('+encrypted'))
      ? { filledVolumes: volumes, isEncrypted: true }
      : await readFiles(
          registry,
          manifest.layers,
          { volumes, folders, withLinks: links },
          RootFs.safeParse(blob.value).data?.rootfs.diff_ids,
        )
    const isPrivate = access && registry.hasUsedLogin() && (await needsLogin(reference, digest))
    return { digest, config: { ...config, ...files, ...(isPrivate && { isPrivate }) } }
  } catch (error) {
    if (error instanceof LayerError) throw registry.refusal(error.message)
    if (error instanceof z.ZodError) throw registry.refusal('its manifest is malformed')
    if (!isNetworkFailure(error)) throw error
    if (registry.hasResponded()) throw registry.refusal(error.shortMessage, error)
    warn(faultOf(error))
    return undefined
  }
}

/**
 * Writes the layer of an image that has exactly one, as an image built FROM scratch does.
 * @throws EigenxError
 */
export async function saveOnlyLayer(reference: ImageReference, file: string): Promise<void> {
  const registry = openRegistry(reference)
  const { value } = await registry.json(
    `manifests/${reference.digest ?? reference.tag ?? 'latest'}`,
  )
  const [layer, ...more] =
    Manifest.safeParse(await chooseManifest(registry, value)).data?.layers ?? []
  if (layer === undefined || more.length > 0)
    throw registry.refusal('it does not have exactly one layer; export its files and pass those')
  await registry.save(layer.digest, file)
}

/** Docker Hub and others ask for a token for public images too, so only a request without a login tells. */
async function needsLogin(reference: ImageReference, digest: string): Promise<boolean> {
  const registry = openRegistry(reference, { isAnonymous: true })
  await registry.json(`manifests/${digest}`).catch(() => undefined)
  return registry.hasDenied()
}

async function chooseManifest(registry: Registry, top: unknown): Promise<unknown> {
  const manifests = Index.safeParse(top).data?.manifests
  if (manifests === undefined) return top
  const fitting = manifests.filter(
    (one) => one.platform?.os === 'linux' && one.platform.architecture === 'amd64',
  )
  // Runtimes select the baseline variant, not amd64/v3.
  const own = fitting.find(({ platform }) => (platform?.variant || 'v1') === 'v1') ?? fitting[0]
  if (own === undefined) throw registry.refusal('it has no image for linux/amd64')
  return (await registry.json(`manifests/${own.digest}`)).value
}

async function readFiles(
  registry: Registry,
  layers: readonly { digest: string }[],
  {
    volumes,
    folders,
    withLinks,
  }: { volumes: readonly string[]; folders: readonly string[]; withLinks: boolean },
  diffIds: readonly string[] = [],
): Promise<
  Pick<ImageConfig, 'passwd' | 'group' | 'filledVolumes' | 'links' | 'folders' | 'emptyPaxPath'>
> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-layer-'))
  const file = join(folder, 'layer')
  let saved = ''
  let emptyPaxPath: string | undefined
  const root = openFileSystem(
    layers.map(({ digest }, index) => async (wanted) => {
      if (saved !== digest) await registry.save(digest, file)
      saved = digest
      const scan = await scanLayer(file, wanted, diffIds[index])
      emptyPaxPath ??= scan.emptyPaxPath
      return scan.entries
    }),
  )
  try {
    const [passwd, group] = [await root.read('/etc/passwd'), await root.read('/etc/group')]
    const filledVolumes: string[] = []
    for (const volume of volumes) if (await root.hasFilesIn(volume)) filledVolumes.push(volume)
    const files = {
      passwd,
      group,
      filledVolumes,
      ...(folders.length > 0 && { folders: await readFolders(root, folders) }),
      ...(withLinks && { links: await root.listLinks() }),
    }
    return emptyPaxPath === undefined ? files : { ...files, emptyPaxPath }
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

async function readFolders(
  root: FileSystem,
  paths: readonly string[],
): Promise<Record<string, ImageFolder>> {
  const folders: Record<string, ImageFolder> = {}
  for (const path of new Set(paths))
    folders[path] = { uid: await root.ownerOf(path), hasFiles: await root.hasFilesIn(path) }
  return folders
}
