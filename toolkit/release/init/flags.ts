import { checkAppName } from '../../app-label.ts'
import type { SignerOptions } from '../../chain/app-chain.ts'
import { UsageError } from '../../io.ts'
import type { NetworkOptions } from '../../network/open.ts'

export type InitAppOptions = NetworkOptions &
  SignerOptions & {
    appId?: string
    name?: string
    image?: string
    compose?: string
    envFile?: string
    volume?: readonly string[]
    https?: string
    helperAccess?: readonly string[]
    method?: readonly string[]
    project?: readonly string[]
    logsTo?: readonly string[]
    disclose?: boolean
    wait?: boolean
    json?: boolean
  }

/** @throws UsageError */
export function checkNameFlags({ name, appId }: InitAppOptions): void {
  if (name !== undefined && appId !== undefined)
    throw new UsageError(
      '--name makes a new app, and --app-id names an existing one: pass only one',
    )
  if (name !== undefined) checkAppName(name)
}

/**
 * `init` keeps existing release settings, so it refuses a flag that would change them.
 * @param isComplete - The folder has a manifest and guarded start, so `--image` affects only eigenx.toml.
 * @throws UsageError
 */
export function refuseSettingFlags(
  options: InitAppOptions,
  settingsPath: string,
  isComplete: boolean,
): void {
  const flags = [
    ['--method', options.method, ', so set methods there'],
    ['--project', options.project, ', so set machines there'],
    ['--logs-to', options.logsTo, ', so set prepare.logs_to there'],
    ['--helper-access', options.helperAccess, ', so set prepare.helper_access there'],
    ['--image', isComplete ? undefined : options.image, '; nothing was overwritten'],
    ['--compose', options.compose, '; nothing was overwritten'],
    ['--https', options.https, ', so set prepare.https there'],
    ['--disclose', options.disclose, ', so set disclose there'],
  ] as const
  for (const [flag, value, advice] of flags)
    if (value !== undefined)
      throw new UsageError(`${flag}: ${settingsPath} exists already${advice}`)
}
