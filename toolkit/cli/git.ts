/** Queries the git repository of the working directory. @module */
import { execFile } from 'node:child_process'

/** @returns `undefined` if git is missing or fails, such as outside a repository. */
export const runGit = (args: readonly string[], cwd = '.'): Promise<string | undefined> =>
  new Promise((resolve) => {
    const all = ['--no-optional-locks', '--literal-pathspecs', ...args]
    execFile('git', all, { cwd, timeout: 10_000 }, (error, out) => resolve(error ? undefined : out))
  })
