/** Whether a local file is less public than the Compose file. @module */
import { dirname, join } from 'node:path'
import { isBelow } from '../../../compose/sources.ts'
import type { Io } from '../../../io.ts'

const READ_BY_OTHERS = 0o044
/** `check-ignore` rejects literal pathspecs. A repository in a mounted folder must not start a program. */
const GIT_OPTIONS = ['--no-literal-pathspecs', '-c', 'core.fsmonitor=false']

/** Absolute paths. For a Compose file from a pipe, `compose` is the folder. */
type Places = { folder: string; compose: string; lock: string }

/** @returns The reason, as a clause. */
export async function findWhyPrivate(
  io: Io,
  { folder, compose, lock }: Places,
  path: string,
): Promise<string | undefined> {
  const { git, stat } = io
  const isIgnored = async (one: string, from = folder): Promise<boolean> =>
    (await git?.(['-C', from, ...GIT_OPTIONS, 'check-ignore', '-q', '--', one])) !== undefined
  const [usual, file] = [await stat?.(compose), await stat?.(path)]
  const real = file?.realPath ?? path
  // The second query follows links, and enters submodules.
  const isHidden = (await isIgnored(path)) || (await isIgnored(real, dirname(real)))
  // git may ignore the whole project. A merged Compose file alone is no sign of that.
  if (isHidden && !((await isIgnored(compose)) && (await isIgnored(lock)))) return 'git ignores it'
  if (await isRepositoryUnreadable(io, dirname(real)))
    return 'git cannot read its repository, and "git status" says why'
  if (!stat || !usual) return undefined
  if (file?.uid !== usual.uid) return 'it has another owner than the Compose file'
  for (let at = real; at !== dirname(at) && !isBelow(usual.realPath, at); at = dirname(at))
    if (usual.mode & ~((await stat(at))?.mode ?? 0) & READ_BY_OTHERS)
      return 'fewer users can read it than the Compose file'
  return undefined
}

/** `check-ignore` also fails in a repository that is damaged or has another owner. */
async function isRepositoryUnreadable({ git, stat }: Io, folder: string): Promise<boolean> {
  for (let at = folder; !(await stat?.(join(at, '.git'))); at = dirname(at))
    if (at === dirname(at)) return false
  const listed = await git?.(['-C', folder, ...GIT_OPTIONS, 'ls-files', '--', '.gitignore'])
  return listed === undefined && (await git?.(['--version'])) !== undefined
}
