/**
 * The files that a release with guarded start pins: those of the manifest's ConfigMaps, by their
 * hashes, and files whose whole content is `sealed.NAME`. Other values of a Secret are never pinned,
 * because a hash in the public initdata would let anybody guess them.
 * Sources for names and modes: Kubernetes, `pkg/volume/configmap` and `pkg/volume/volume_linux.go`.
 * @module
 */
import { createHash } from 'node:crypto'
import { quote } from '../findings.ts'
import {
  MAX_PINNED_FILE_BYTES,
  type PinnedFile,
  type PinnedMount,
  pathInContainer,
} from '../guard-table.ts'
import { countPlaceholders } from '../placeholders.ts'
import type { SecretNamer } from './marker.ts'
import type { Manifest } from './pod.ts'
import type { PodContainer } from './pod-spec.ts'
import { type Refuse, WHOLE_FILE } from './refusals.ts'
import { asRecord, isSealed, type Resources } from './resources.ts'

/** An annotation of the pod: the volumes, separated by commas, whose files the host may change. */
export const UNPINNED_VOLUMES = 'eigenx.dev/unpinned-volumes'
const DEFAULT_MODE = 0o644
/** kubelet adds these bits in a read-only volume of a pod with an fsGroup. */
const GROUP_READABLE = 0o440

type VolumeMount = NonNullable<PodContainer['volumeMounts']>[number]
/** `template` is the text of a file that has placeholders. */
type Content = { sha256: string; template?: string | undefined } | { secret: string }
/** `content` is absent if the host chooses it. An empty path stands for files of unknown names. */
type VolumeFile<T = Content> = { path: string; mode: number; content?: T | undefined }
const UNKNOWN: VolumeFile<never> = { path: '', mode: 0 }

/** @returns `undefined` for a mount that has any file of the host's choice. */
export type PinMount = (mount: VolumeMount) => PinnedMount | undefined

export type Pinner = {
  pin: PinMount
  /** The mount's pinned files that have placeholders, each by its path in the container. */
  listTemplates: (mount: VolumeMount) => { name: string; text: string }[]
}

export const hashFile = (bytes: Uint8Array): string =>
  createHash('sha256').update(bytes).digest('hex')

/** A path inside a volume, without empty and `.` segments. Kubernetes refuses `..` there. */
const cleanPath = (path: string): string =>
  path
    .split('/')
    .filter((step) => step !== '' && step !== '.')
    .join('/')

export function createPinner(manifest: Manifest, refuse: Refuse, secretOf: SecretNamer): Pinner {
  const { volumes = [], securityContext: { fsGroup } = {} } = manifest.pod
  const unpinned: string[] =
    String(manifest.annotations[UNPINNED_VOLUMES] ?? '').match(/[^\s,]+/g) ?? []
  for (const name of unpinned)
    if (!volumes.some((volume) => volume.name === name))
      refuse('unpinned-volume', WHOLE_FILE, UNPINNED_VOLUMES, quote(name))
  const contents = createContentReader(manifest, refuse, secretOf)
  const listed = new Map(
    volumes
      .filter(({ name }) => !unpinned.includes(name))
      .map((volume) => [volume.name, listFiles(volume, contents)]),
  )
  const select = ({ name, mountPath, subPath = '' }: VolumeMount) => {
    const files: (PinnedFile & { template?: string | undefined })[] = []
    for (const { path, mode, content } of selectPart(listed.get(name) ?? [UNKNOWN], subPath)) {
      if (content === undefined) return undefined
      files.push({
        path,
        mode: fsGroup === undefined ? mode : mode | GROUP_READABLE,
        ...content,
      })
    }
    files.sort((a, b) => (a.path < b.path ? -1 : 1))
    return { destination: mountPath, group: fsGroup ?? 0, files }
  }
  return {
    pin: (mount) => {
      const pin = select(mount)
      return pin && { ...pin, files: pin.files.map(({ template: _, ...file }) => file) }
    },
    listTemplates: (mount) => {
      const pin = select(mount)
      if (pin === undefined) return []
      return pin.files.flatMap(({ template: text, ...file }) =>
        text === undefined ? [] : { name: pathInContainer(pin, file), text },
      )
    },
  }
}

/** The files that a mount with this subPath has, by their paths below the mount. */
function selectPart<T>(files: readonly VolumeFile<T>[], subPath: string): VolumeFile<T>[] {
  const part = cleanPath(subPath)
  return files
    .filter(({ path }) => path === '' || part === '' || `${path}/`.startsWith(`${part}/`))
    .map((file) => (part === '' ? file : { ...file, path: file.path.slice(part.length + 1) }))
}

/** The files of a mount whose text the manifest has, pinned or not. `binaryData` is no text. */
export function listMountedTexts(
  { pod, configMaps, secrets }: Manifest,
  { name, mountPath, subPath = '' }: VolumeMount,
): { name: string; text: string }[] {
  const volume = pod.volumes?.find((one) => one.name === name) ?? {}
  const files = listFiles(volume, (kind, object) => {
    const data = (kind === 'secret' ? secrets : configMaps).get(object)
    return data && new Map(Object.entries(data))
  })
  return selectPart(files, subPath).flatMap(({ path, content: text }) =>
    text === undefined ? [] : { name: pathInContainer({ destination: mountPath }, { path }), text },
  )
}

/** The files of a ConfigMap, by key. */
export function readConfigMap(
  { configMaps, binaryData }: Resources,
  name: string,
): Map<string, Buffer> {
  const decode = (data: object | undefined, encoding: BufferEncoding): [string, Buffer][] =>
    Object.entries(data ?? {}).map(([key, text]) => [key, Buffer.from(text, encoding)])
  return new Map([
    ...decode(binaryData.get(name), 'base64'),
    ...decode(configMaps.get(name), 'utf8'),
  ])
}

/** By key; `undefined` if the manifest lacks the object. */
type Contents<T = Content> = ReadonlyMap<string, T | undefined> | undefined
type ContentReader<T = Content> = (kind: 'configMap' | 'secret', name: string) => Contents<T>

/** Hashes each ConfigMap once, however many volumes have it. */
function createContentReader(
  resources: Resources,
  refuse: Refuse,
  secretOf: SecretNamer,
): ContentReader {
  const secretIn = (text: string): Content | undefined => {
    const secret = secretOf(text.trim())
    return secret === undefined ? undefined : { secret }
  }
  const describe = (key: string, bytes: Buffer, template?: string): Content | undefined => {
    if (bytes.length > MAX_PINNED_FILE_BYTES)
      refuse('pinned-file-size', WHOLE_FILE, quote(key), MAX_PINNED_FILE_BYTES)
    const text = bytes.toString()
    return secretIn(text) ?? (isSealed(text) ? undefined : { sha256: hashFile(bytes), template })
  }
  const cache = new Map<string, Contents>()
  return (kind, name) => {
    if (kind === 'secret') {
      const data = resources.secrets.get(name)
      return data && new Map(Object.entries(data).map(([key, text]) => [key, secretIn(text)]))
    }
    if (resources.configMaps.has(name) && !cache.has(name)) {
      const files = [...readConfigMap(resources, name)]
      // `binaryData` is never searched for placeholders.
      const texts = new Map(
        Object.entries(resources.configMaps.get(name) ?? {}).filter(
          ([, text]) => countPlaceholders(text) > 0,
        ),
      )
      cache.set(
        name,
        new Map(files.map(([key, bytes]) => [key, describe(key, bytes, texts.get(key))])),
      )
    }
    return cache.get(name)
  }
}

function listFiles<T>(
  volume: Readonly<Record<string, unknown>>,
  read: ContentReader<T>,
): VolumeFile<T>[] {
  const { sources } = asRecord(volume.projected)
  const { defaultMode = DEFAULT_MODE } = asRecord(
    volume.projected ?? volume.configMap ?? volume.secret,
  )
  const files = (Array.isArray(sources) ? sources : [volume]).map(asRecord).flatMap((source) => {
    const kind = source.configMap === undefined ? 'secret' : 'configMap'
    const { name, secretName = name, items, optional } = asRecord(source[kind])
    const contents = typeof secretName === 'string' ? read(kind, secretName) : undefined
    if (contents === undefined) return [UNKNOWN]
    const hasItems = Array.isArray(items) && items.length > 0
    return (hasItems ? items : [...contents.keys()].map((key) => ({ key, path: key })))
      .map(asRecord)
      .filter(({ key }) => optional !== true || contents.has(String(key)))
      .map(
        ({ key, path, mode = defaultMode }): VolumeFile<T> => ({
          path: cleanPath(String(path)),
          mode: Number(mode),
          content: contents.get(String(key)),
        }),
      )
  })
  // A later source of a projected volume replaces a file of the same path.
  return [...new Map(files.map((file) => [file.path, file])).values()]
}
