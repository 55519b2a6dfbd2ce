/** What `init --image` adds: the Deployment, and the safe settings of a new app. @module */
import { join } from 'node:path'
import { type Io, readIfThere } from '../../io.ts'
import { ENV_FILE, parseEnvFile } from '../../secrets/env-file.ts'
import { findCredentials, isRuntimeSetting } from '../../secrets/env-rules.ts'
import { ensureDeveloperKey } from '../../secrets/keys.ts'
import { TEAM } from '../../secrets/log-readers.ts'
import { readOwners } from '../../secrets/owners.ts'
import { DEFAULT_ENV_FILE, DEFAULT_MANIFEST, formatDeployment } from './deployment.ts'
import { checkLogRecipient, MANIFEST } from './prepare.ts'
import type { PrepareTable } from './prepare-options.ts'

export type Draft = { path: string; text: string }
type NewApp = { image: string; name: string | undefined; owner: string | undefined }

/**
 * Drafts the Deployment, with a variable for each secret in the folder's .env.
 * @returns `undefined` if the folder has a manifest of its own.
 * @throws UsageError
 */
export async function draftDeployment(
  io: Io,
  folder: string,
  { image, name, owner }: NewApp,
): Promise<Draft | undefined> {
  const [path, envPath] = [join(folder, DEFAULT_MANIFEST), join(folder, DEFAULT_ENV_FILE)]
  const existing = await readIfThere(io, path, MANIFEST)
  if (existing !== undefined) {
    io.err(
      existing.includes(image)
        ? `Kept ${path} as it is.`
        : `warning: kept ${path}, which does not name the image of --image. The manifest decides what runs.`,
    )
    return undefined
  }
  const env = parseEnvFile((await readIfThere(io, envPath, ENV_FILE)) ?? '', envPath, io.err)
  const credentials = findCredentials(env, await readOwners(io, undefined, owner))
  const isSecret = (one: string): boolean => !credentials.includes(one) && !isRuntimeSetting(one)
  const text = formatDeployment(image, Object.keys(env).filter(isSecret), name)
  const others = Object.keys(env).filter((one) => !isSecret(one))
  if (others.length > 0)
    io.err(`Left out of ${path}: ${others.join(', ')}. Importing ${envPath} says why.`)
  return { path, text }
}

/**
 * @param logsTo - Default: the team of the secrets.
 * @param hasTeam - Without a team, the developer's key stands in until the first secret is set.
 */
export async function safeSettings(
  io: Io,
  logsTo: string[] | undefined,
  hasTeam: boolean,
): Promise<PrepareTable> {
  const own = logsTo || hasTeam ? [] : [checkLogRecipient((await ensureDeveloperKey(io)).recipient)]
  return { resolve_tags: true, guarded_start: true, logs_to: logsTo ?? [TEAM, ...own] }
}
