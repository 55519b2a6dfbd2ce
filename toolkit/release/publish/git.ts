/** A job that commits nothing cannot move the folder's base, but git knows which commits a checkout has. @module */
import { relative } from 'node:path'
import type { Io } from '../../io.ts'

/** @returns The current commit, if it holds these files and folders exactly as they are. */
export async function readCleanCommit(
  { git }: Io,
  paths: readonly string[],
): Promise<string | undefined> {
  const status = ['status', '--porcelain', '--untracked-files=all', '--ignored', '--', ...paths]
  if (git === undefined || (await git(status)) !== '') return undefined
  return (await git(['rev-parse', '--verify', 'HEAD']))?.trim()
}

export const containsCommit = async ({ git }: Io, commit: string): Promise<boolean> =>
  (await git?.(['merge-base', '--is-ancestor', commit, 'HEAD'])) !== undefined

/** Whether the checkout is older than a commit that git knows. A shallow or diverged checkout is not. */
export const precedesCommit = async (io: Io, commit: string): Promise<boolean> =>
  (await io.git?.(['merge-base', '--is-ancestor', 'HEAD', commit])) !== undefined &&
  !(await containsCommit(io, commit))

/** Reads the files of a commit instead of the checkout's. */
export const atCommit = (io: Io, commit: string): Io => ({
  ...io,
  readFile: async (path) => {
    const text = await io.git?.(['cat-file', 'blob', `${commit}:./${relative('.', path)}`])
    if (text !== undefined) return Buffer.from(text)
    throw Object.assign(new Error('not in this commit'), { code: 'ENOENT' })
  },
})
