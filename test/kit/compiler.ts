import { serverFS } from 'typescript/fs'
import { API } from 'typescript/sync'

/**
 * Starts TypeScript with a tsconfig that is not on disk.
 * @param isHidden - Files and folders that the compiler must not find.
 */
export function startCompiler(
  cwd: string,
  config: { path: string; text: string },
  isHidden = (_path: string) => false,
): API {
  return new API({
    cwd,
    fs: {
      readFile: (path) => (path === config.path ? config.text : serverFS.useOS),
      fileExists: (path) => path === config.path || (isHidden(path) ? false : serverFS.useOS),
      directoryExists: (path) => (isHidden(path) ? false : serverFS.useOS),
      getAccessibleEntries: serverFS.useOS,
      realpath: serverFS.useOS,
      stat: serverFS.useOS,
      writeFile: serverFS.error,
      removeFile: serverFS.error,
    },
  })
}
