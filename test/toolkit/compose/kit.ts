/** Converts a Compose file of a project in memory, and prepares the result. @module */
import { posix } from 'node:path'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { readYaml } from '../../../policy/yaml/pod-yaml.ts'
import { convertCompose } from '../../../toolkit/compose/convert.ts'
import type { Entry, Project } from '../../../toolkit/compose/project.ts'
import { variableOrigin } from '../../../toolkit/compose/sources.ts'
import { formatNotice } from '../../../toolkit/notices.ts'

type Files = Record<string, string | Uint8Array>
type World = Partial<Project> & { images?: Record<string, ImageConfig> }

export function attempt(text: string, files: Files = {}, { images = {}, ...world }: World = {}) {
  const entry = (path: string): Entry => {
    const relative = posix.relative('/app', path)
    const content = files[relative]
    if (content !== undefined) return { kind: 'file', bytes: Buffer.from(content) }
    const names = Object.keys(files)
      .filter((name) => name.startsWith(`${relative}/`))
      .map((name) => name.slice(relative.length + 1).split('/')[0] ?? '')
    return names.length > 0 ? { kind: 'folder', names: [...new Set(names)] } : { kind: 'missing' }
  }
  return convertCompose({
    ...{ file: 'compose.yaml', text, folder: '/app', roots: ['/app'], entry },
    strict: '0.10',
    isNew: true,
    answerOf: () => 'public',
    image: (name) => images[name],
    controlsApp: (name) => name === 'EIGENX_PRIVATE_KEY',
    ...{ nameOf: () => 'shop', isOwnHosts: false, isAws: false, ...world },
  })
}

/** Each as `LINE SERVICE: MESSAGE`. */
export function obstaclesOf(...given: Parameters<typeof attempt>): string[] {
  const result = attempt(...given)
  if (!('obstacles' in result)) return []
  return result.obstacles.map(({ line, service = '', message }) => `${line} ${service}: ${message}`)
}

export function convert(...given: Parameters<typeof attempt>) {
  const result = attempt(...given)
  if ('obstacles' in result) throw new Error(JSON.stringify(result.obstacles))
  const objects = readYaml(result.manifest, (why, at) => new Error(`${why} ${at}`)).map(
    ({ value }) => Object(value),
  )
  const object = (kind: string) => objects.find((one) => one.kind === kind)
  const pod = object('Deployment').spec.template.spec
  const container = (name = 'app') =>
    [...pod.containers, ...(pod.initContainers ?? [])].find((one) => one.name === name)
  const env = (name = 'app') =>
    Object.fromEntries(
      (container(name).env ?? []).map((one: { name: string; value: string }) => [
        one.name,
        one.value,
      ]),
    )
  /** By name, those that are no variable of .env under its own name. */
  const secrets = new Map(
    result.secrets.flatMap(({ name, value, origins }) =>
      value === undefined || origins.includes(variableOrigin(name)) ? [] : [[name, value] as const],
    ),
  )
  return {
    ...result,
    secrets,
    said: result.differences.map((one) => formatNotice(one)).join('\n'),
    object,
    pod,
    container,
    env,
  }
}

/** A file with the one service `app`. */
export const app = (keys: string, top = ''): string =>
  `services:\n  app:\n    image: app:1\n${keys.replace(/^(?=.)/gm, '    ')}\n${top}\n`
