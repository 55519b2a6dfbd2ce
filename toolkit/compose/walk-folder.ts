/** The entries below a local folder, within the converter's limits. @module */
import { posix } from 'node:path'
import type { Reader } from './reader.ts'

export const MAX_FOLDER_FILES = 256
export const MAX_FOLDER_DEPTH = 8

/** Paths are relative, and the empty path is the start itself. */
type Walk = { folders: string[]; files: string[]; isComplete: boolean }

export function walkFolder({ project }: Reader, path: string): Walk {
  const folders: string[] = []
  const files: string[] = []
  const pending = ['']
  for (const relative of pending) {
    const entry = project.entry(posix.join(path, relative))
    if (entry.kind === 'folder') {
      folders.push(relative)
      const names = entry.names.toSorted().slice(0, 2 * MAX_FOLDER_FILES)
      pending.push(...names.map((name) => posix.join(relative, name)))
    } else if (entry.kind !== 'missing') files.push(relative)
    if (pending.length > MAX_FOLDER_FILES + 1 || relative.split('/').length > MAX_FOLDER_DEPTH)
      return { folders, files, isComplete: false }
  }
  return { folders, files, isComplete: true }
}
