/** Which parts of a pod take the most room in its initdata, which is compressed. @module */
import { deflateRawSync } from 'node:zlib'
import { readGuardTable } from '../guard-table.ts'
import type { PodContainer } from './pod-spec.ts'

const MAX_NAMED = 3
/** An image's or a pinned file's SHA-256, in hex, compressed and in base64, with its entry. */
const HASH_BYTES = 70

const sizeOf = (texts: readonly unknown[]): number =>
  texts.length === 0 ? 0 : Math.ceil((deflateRawSync(JSON.stringify(texts)).length * 4) / 3)

/** @param files - Of the initdata. */
export function countPinnedFiles(
  files: Readonly<Record<string, string>>,
): (container: string) => number {
  const table = readGuardTable(files)
  return (container) => table?.get(container)?.mounts.flatMap((mount) => mount.files).length ?? 0
}

/**
 * @param pinnedFiles - Their number, by container.
 * @returns `bytes`: roughly what all containers add to the user data. `text`: the largest parts.
 */
export function describeLargeParts(
  containers: readonly PodContainer[],
  pinnedFiles: (container: string) => number,
): { bytes: number; text: string } {
  const parts = containers.flatMap(({ name, command = [], args = [], env = [], ...rest }) => {
    const { volumeMounts = [], startupProbe, livenessProbe, readinessProbe, lifecycle } = rest
    const probes = [startupProbe?.exec, livenessProbe?.exec, readinessProbe?.exec, lifecycle]
    const variables = env.map((one) => `${one.name}=${one.value ?? ''}`)
    const [longest = ''] = variables.toSorted((a, b) => b.length - a.length)
    const isOneLarge = 2 * sizeOf([longest]) > sizeOf(variables) && variables.length > 0
    const paths = volumeMounts.map(({ mountPath }) => mountPath)
    return Object.entries({
      'the command': sizeOf([...command, ...args]),
      [isOneLarge ? `the variable ${longest.split('=')[0]?.slice(0, 64)}` : 'the variables']:
        sizeOf(variables),
      'the probes': sizeOf(probes.filter(Boolean)),
      'the mounts and pinned files': sizeOf(paths) + HASH_BYTES * pinnedFiles(name),
    }).map(([part, bytes]) => ({ bytes, title: `${part} of ${name}` }))
  })
  const count = containers.length
  parts.push({
    bytes: 2 * HASH_BYTES * count,
    title: `the images of ${count} container${count === 1 ? '' : 's'}`,
  })
  const largest = parts.filter(({ bytes }) => bytes > 0).sort((a, b) => b.bytes - a.bytes)
  return {
    bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0),
    text: largest
      .slice(0, MAX_NAMED)
      .map(({ title, bytes }) => `${title} (about ${bytes} bytes)`)
      .join(', '),
  }
}
