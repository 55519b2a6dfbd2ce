/** Where `--account-key` may put the key of an operator's account, which can move the operator's URL. @module */
import { realpath } from 'node:fs/promises'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'

/** @param folder - Holds the signing key. Neither path need exist. */
export async function findAccountPathProblem(
  file: string,
  folder: string,
): Promise<string | undefined> {
  if (/^-?$|^~|\/$/.test(file))
    return '--account-key: expected the path of a file; write $HOME in place of ~'
  const [first] = relative(await locate(folder), await locate(file)).split(sep)
  return first === '..'
    ? undefined
    : `--account-key: ${file} would be beside the signing key; name a file outside the folder ${folder}`
}

/** Follows symbolic links as far as the path exists. */
function locate(path: string): Promise<string> {
  return realpath(path).catch(async () =>
    dirname(path) === path ? resolve(path) : join(await locate(dirname(path)), basename(path)),
  )
}
