/** The accounts that own an app, as far as a command knows them without the chain. @module */
import { readEnvironment } from '../../../sdk/environment.ts'
import type { Io } from '../../io.ts'
import { accountsIn } from '../../secrets/account-keys.ts'
import { readSettingsText, settingsPath } from '../../settings/settings.ts'
import { OWNER_KEY_VARIABLES } from './env-rules.ts'

/** A comment, because it is no setting of the release, and may be out of date. */
export const formatOwnerLine = (address: string): string =>
  `# "eigenx-tee secrets import" skips the private key of this account.\n# owner: ${address}\n`

/** @param config - The path of the app's eigenx.toml. @param signer - The command's own account. */
export async function readOwners(io: Io, config?: string, signer?: string): Promise<string[]> {
  const settings = (await readSettingsText(io, settingsPath(config))) ?? ''
  return [
    ...(signer === undefined ? [] : [signer]),
    ...(settings.match(/(?<=^# owner: )0x[0-9a-f]{40}/gim) ?? []),
    ...OWNER_KEY_VARIABLES.flatMap((name) => accountsIn(readEnvironment(name))),
  ]
}
