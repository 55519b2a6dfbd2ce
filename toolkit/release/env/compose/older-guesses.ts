/** An app with a `strict` before "0.10" is asked nothing: a new file is public, unless it seems private. @module */
import { dirname, join, resolve } from 'node:path'
import type { Answer, NewFile } from '../../../compose/local-file.ts'
import { isBelow } from '../../../compose/sources.ts'
import type { Unanswered } from '../../../compose/unanswered.ts'
import type { Io } from '../../../io.ts'
import { warnUser } from '../../../notices.ts'
import { LOCK_FILE } from '../../folder/compose-lock.ts'
import { obstacleError, type ProjectInput } from './convert-project.ts'

const READ_BY_OTHERS = 0o044
/** `check-ignore` rejects literal pathspecs. A repository in a mounted folder must not start a program. */
const GIT_OPTIONS = ['--no-literal-pathspecs', '-c', 'core.fsmonitor=false']

/** Absolute paths. For a Compose file from a pipe, `compose` is the folder. */
type Places = { folder: string; compose: string; lock: string }

/**
 * Only `init` accepts a file that seems private: `deploy` would publish it before the user could read a warning.
 * @param compose - The Compose file's name.
 * @throws UsageError
 */
export async function guessAnswers(
  io: Io,
  { app, setup, earlier }: ProjectInput,
  compose: string,
  { files, dataPaths }: Unanswered,
): Promise<Map<string, Answer>> {
  const folder = resolve(app, setup.folder)
  const places = {
    folder,
    compose: setup.file === '-' ? folder : resolve(compose),
    lock: resolve(app, LOCK_FILE),
  }
  // A mount of the whole project says nothing about its files.
  const data = [...dataPaths].filter((one) => !isBelow(`${folder}/`, one))
  const doubtful: (NewFile & { reason: string })[] = []
  for (const file of files) {
    const reason = data.some((one) => isBelow(file.path, one))
      ? 'its folder is or was part of the volume'
      : await findWhyPrivate(io, places, file.path)
    if (reason !== undefined) doubtful.push({ ...file, reason })
  }
  if (doubtful.length > 0 && earlier?.pinned !== undefined && !earlier.mayPublish)
    throw obstacleError(
      compose,
      doubtful.map(({ line, service, written, reason }) => ({
        file: compose,
        line,
        service,
        message: `${written} would become public, but may be private: ${reason}. List the file under "secrets" in the Compose file to seal it, or remove it. To make it public, repeat "init".`,
      })),
    )
  const listed = doubtful.map(({ written, reason }) => `${written} (${reason})`).join(', ')
  if (listed !== '')
    warnUser(
      io,
      `these files may be private, and their text is now public in pod.yaml and the lock file: ${listed}. To seal a file, list it under "secrets" in the Compose file, and repeat "init" before you commit or deploy.`,
    )
  return new Map(files.map(({ path }) => [path, 'public']))
}

/** @returns In what way the file is less public than the Compose file, as a clause. */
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
