/**
 * Finds what kata-agent has left sealed in a container. If the CDH fails, the agent only logs a
 * warning. Source: kata-agent 4.1, `cdh_handler_sealed_secrets` in `src/agent/src/rpc.rs`.
 * @module
 */
import { closeSync, openSync, readdirSync, readSync, statSync } from 'node:fs'
import { join } from 'node:path'

/**
 * `sealed.` and a JWS whose payload is a JSON object. After white space the agent does not unseal it,
 * and trims the variable, so the app would get the same public text.
 */
const SEALED_SECRET = /^[\s\u0085]*sealed\.[\w=-]*\.e(?:y[AJ]|w[0ko])/
/** Longer than the JWS header of any sealed secret. */
const HEAD_BYTES = 1024
/** Where kata-agent keeps the files of Secrets and ConfigMaps. */
export const HOST_FILES = '/run/kata-containers/shared/containers/'

export type Mount = { destination: string; source: string; options: readonly string[] }

/**
 * An opened secret may itself begin with `sealed.`, so that prefix alone is not enough.
 * @param policy - The text of the agent policy, which lists the variables before they are opened.
 * @returns The variables' names.
 */
export function findSealedVariables(env: readonly string[], policy: string): string[] {
  return env.flatMap((variable) => {
    const [name = '', value = ''] = variable.split(/=(.*)/s)
    const isListed = value.startsWith('sealed.') && policy.includes(JSON.stringify(variable))
    return isListed || SEALED_SECRET.test(value) ? name : []
  })
}

/**
 * Like the agent, it reads a folder's own files and no subfolder. A writable volume holds the app's
 * data, which must not keep the app from starting.
 * @returns Paths in the container.
 */
export function findSealedFiles(mounts: readonly Mount[], hostFiles = HOST_FILES): string[] {
  return mounts
    .filter(({ source, options }) => source.startsWith(hostFiles) && options.includes('ro'))
    .filter(({ source }) => !source.includes('/rootfs/local/'))
    .flatMap(({ source, destination }) => {
      const isFolder = statSync(source, { throwIfNoEntry: false })?.isDirectory()
      return (isFolder ? readdirSync(source) : [''])
        .filter((name) => isSealedFile(join(source, name)))
        .map((name) => join(destination, name))
    })
}

function isSealedFile(path: string): boolean {
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return false
  const file = openSync(path, 'r')
  try {
    const head = Buffer.alloc(HEAD_BYTES)
    return SEALED_SECRET.test(head.toString('latin1', 0, readSync(file, head)))
  } finally {
    closeSync(file)
  }
}
