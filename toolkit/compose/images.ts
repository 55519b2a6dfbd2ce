/** A service's `image` and `build`. @module */
import { posix } from 'node:path'
import { parseImageReference } from '../../policy/image.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { PLACEHOLDER_REGISTRY } from '../oci/placeholder.ts'
import type { ServiceFields } from './keys.ts'
import { type Reader, show } from './reader.ts'
import type { Node } from './yaml.ts'

/** `flag` is the value of `deploy --image` that replaces a stand-in. */
export type Image = { name: string; flag?: string }

export function convertImage(
  reader: Reader,
  service: Node,
  { image, build, platform }: ServiceFields,
  container: string,
): Image {
  if (
    platform &&
    !/^(?:linux|(?:linux\/)?(?:amd64|x86_64)(?:\/v\d)?)$/.test(reader.forDecision(platform))
  )
    reader.reportDifference('platform')
  const name = image ? reader.forManifest(image) : ''
  const reference = parseImageReference(name)
  if (build === undefined) {
    if (image && reference === undefined)
      reader.refuse(image, 'image must be a name such as registry.example.com/my-app:1.0.')
    // `extends` has its own obstacle, and may supply the image.
    else if (
      image === undefined &&
      !['extends', 'provider'].some((key) => service.entries?.has(key))
    )
      reader.refuse(service, 'The service needs an image or a build.')
    return { name }
  }
  // On Docker Hub, a name that only this machine's Docker knows may be somebody else's image.
  const hasRegistry = reference !== undefined && /^[^/.:]+[.:][^/]*\//.test(name)
  const pushed = hasRegistry ? name : `REGISTRY/${container}:TAG`
  reader.reportDifference('build', describeBuild(reader, build, pushed, hasRegistry))
  if (hasRegistry) return { name }
  return { name: `${PLACEHOLDER_REGISTRY}/${container}:to-build`, flag: `${container}=${pushed}` }
}

/** Quotes the Compose file as it is written, because a build's arguments may be secrets. */
function describeBuild(reader: Reader, build: Node, pushed: string, isNamed: boolean): string {
  const parts = new Map(
    [...(build.entries ?? [['context', build]])].map(([key, { text }]) => [key, text]),
  )
  const [context = '.', file, target] = ['context', 'dockerfile', 'target'].map((key) =>
    parts.get(key),
  )
  const isSimple = [...parts].every(
    ([key, text = '']) => /^(?:context|dockerfile|target)$/.test(key) && /^[\w./-]+$/.test(text),
  )
  if (!isSimple) {
    const command = `docker compose build --push ${shellWord(reader.service)}`
    return isNamed ? command : `Give the service "image: ${pushed}", then run: ${command}`
  }
  const from = (path: string): string =>
    path.startsWith('/') ? path : posix.join(posix.dirname(reader.project.file), path)
  return [
    `docker build --platform linux/amd64 --push -t ${pushed}`,
    ...(file ? [`-f ${show(from(file.startsWith('/') ? file : posix.join(context, file)))}`] : []),
    ...(target ? [`--target ${target}`] : []),
    show(from(context)),
  ].join(' ')
}
