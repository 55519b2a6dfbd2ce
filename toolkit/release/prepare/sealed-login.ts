/** Opens the sealed registry login, so that `prepare` can warn of a login that is missing or expires. @module */
import { REGISTRY_CREDENTIALS } from '../../../policy/prepare/guest-config.ts'
import type { Io } from '../../io.ts'
import { openSigned, parseSecretsFile } from '../../secrets/file.ts'
import { readDeveloperKey } from '../../secrets/keys.ts'
import { type StoredSecrets, VAULT } from '../../secrets/store.ts'

/** @returns The auth.json; `undefined` without a key, which `prepare` does not require. */
export async function readSealedLogin(
  io: Io,
  { jwe, listing }: StoredSecrets,
  keyFile: string | undefined,
): Promise<string | undefined> {
  if (jwe === undefined || listing?.summary.entries[REGISTRY_CREDENTIALS] === undefined)
    return undefined
  const developer = await readDeveloperKey(io, keyFile).catch(() => undefined)
  const [version] = parseSecretsFile(jwe, VAULT).signed
  const vault = developer && version && (await openSigned(version, developer))
  const value = vault?.content.values[REGISTRY_CREDENTIALS]
  return value && Buffer.from(value, 'base64').toString()
}
