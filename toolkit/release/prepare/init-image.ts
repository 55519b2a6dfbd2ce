/** What `init --image` adds: the Deployment, and the safe settings of a new app. @module */
import { join } from 'node:path'
import { type Io, readIfThere, UsageError } from '../../io.ts'
import { ENV_FILE, parseEnvFile } from '../../secrets/env-file.ts'
import { ensureDeveloperKey } from '../../secrets/keys.ts'
import { DEFAULT_ENV_FILE, DEFAULT_MANIFEST, formatDeployment } from './deployment.ts'
import { checkLogRecipient, MANIFEST } from './prepare.ts'
import type { PrepareTable } from './prepare-options.ts'

export type Draft = { path: string; text: string }

/** Drafts the Deployment, with a variable for each name in the folder's .env. @throws UsageError */
export async function draftDeployment(io: Io, folder: string, image: string): Promise<Draft> {
  const [path, envPath] = [join(folder, DEFAULT_MANIFEST), join(folder, DEFAULT_ENV_FILE)]
  const env = parseEnvFile((await readIfThere(io, envPath, ENV_FILE)) ?? '', envPath, io.err)
  const text = formatDeployment(image, Object.keys(env))
  if (((await readIfThere(io, path, MANIFEST)) ?? text) !== text)
    throw new UsageError(
      `--image: ${path} exists already; nothing was overwritten. To keep your manifest, rename it, run this command again, and rename it back`,
    )
  return { path, text }
}

/** @param logsTo - Default: the developer's key, which is created if there is none. */
export async function safeSettings(io: Io, logsTo: string[] | undefined): Promise<PrepareTable> {
  return {
    resolve_tags: true,
    guarded_start: true,
    logs_to: logsTo ?? [checkLogRecipient((await ensureDeveloperKey(io)).recipient)],
  }
}
