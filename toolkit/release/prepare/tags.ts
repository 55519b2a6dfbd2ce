/** Which digest each tag of a manifest had, and whether a tag has moved since. Pure. @module */
import { makeFinding } from '../../../policy/findings.ts'
import { parseImageReference, qualifyImage, repositoryOf } from '../../../policy/image.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import type { Finding } from '../../../policy/types.ts'
import { toWorkload } from '../../assessment/workload.ts'
import type { EarlierOutput } from './output.ts'

export const digestOf = (image: string): string | undefined => parseImageReference(image)?.digest

/** `redis:7` for `redis:7` and `redis:7@sha256:…`; `undefined` for `redis@sha256:…`. */
export function tagOf(image: string): string | undefined {
  const reference = parseImageReference(image)
  if (reference === undefined || (reference.digest && !reference.tag)) return undefined
  return `${repositoryOf(image)}:${reference.tag ?? 'latest'}`
}

export const isSameRepository = (a: string, b: string): boolean =>
  repositoryOf(qualifyImage(a)) === repositoryOf(qualifyImage(b))

/** @param resolved - Image as written -> image with its digest. */
export function recordTags(
  { pod }: Manifest,
  resolved: ReadonlyMap<string, string>,
): Record<string, string> {
  return Object.fromEntries(
    allContainers(pod).flatMap(({ image }) => {
      const [tag, digest] = [tagOf(image), digestOf(resolved.get(image) ?? image)]
      return tag && digest ? [[tag, digest]] : []
    }),
  )
}

/** The digest that the image's tag has in the folder's record. */
export function findRecordedDigest(
  image: string,
  { tags = {} }: EarlierOutput,
): string | undefined {
  const wanted = qualifyImage(tagOf(image) ?? '')
  return Object.entries(tags).find(([tag]) => qualifyImage(tag) === wanted)?.[1]
}

/** The digests with which the folder runs the image's repository, under any tag. */
export function listEarlierDigests(image: string, { initdata }: EarlierOutput): string[] {
  const images = initdata ? toWorkload(initdata).images : []
  return images.filter((one) => isSameRepository(one, image)).flatMap((one) => digestOf(one) ?? [])
}

export function checkMovedTags(
  resolved: ReadonlyMap<string, string>,
  earlier: EarlierOutput,
): Finding[] {
  const hasRecord = earlier.tags !== undefined
  return [...resolved].flatMap(([image, pinned]) => {
    const digest = digestOf(pinned)
    const before = hasRecord
      ? [findRecordedDigest(image, earlier)]
      : listEarlierDigests(image, earlier)
    if (before[0] === undefined || before.includes(digest)) return []
    const cause = hasRecord ? 'The tag has moved to' : 'The tag is new or has moved, and names'
    const message = `${cause} ${digest}, so other code will get the app key. To keep the earlier image, write ${image}@${before[0]} in the manifest.`
    return makeFinding('warn', 'TAG_MOVED', image, message)
  })
}
