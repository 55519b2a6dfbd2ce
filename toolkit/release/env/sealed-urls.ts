/** Tells the developer of a disclosed app which imported secrets hide an address from its users. @module */
import { placeholderOf } from '../../../policy/placeholders.ts'
import type { Io } from '../../io.ts'
import { noteUser } from '../../notices.ts'
import type { NewSecret, SecretsFiles } from '../../secrets/edit.ts'
import { parseReleaseSettings, readSettingsText, settingsPath } from '../../settings/settings.ts'
import { DISCLOSE } from '../folder/base.ts'
import { readBase } from '../folder/sources.ts'

/** Also `jdbc:postgresql://` and `git+https://`. */
const URL = /^\s*[a-z][a-z\d+.:-]{0,64}:\/\/\S/i

/**
 * Prints no part of a value, because a host name or a path can be a credential too.
 * @param added - The secrets that the import has added.
 */
export async function noteSealedUrls(
  io: Io,
  files: SecretsFiles & { disclose?: boolean | undefined },
  added: readonly NewSecret[],
): Promise<void> {
  const names = added.flatMap(({ name, value }) =>
    URL.test(Buffer.from(value).toString()) ? name : [],
  )
  const [first] = names
  if (first === undefined || !(files.disclose === true || (await isDisclosedApp(io, files)))) return
  noteUser(
    io,
    [
      `sealed with their addresses: ${names.join(', ')}. Users cannot see these URLs, and you could change them without a new review.`,
      'To make an address public, write the URL in pod.yaml, and keep only its credential as a secret:',
      `  - { name: ${first}, value: "https://api.example.com/?key=${placeholderOf('API_KEY')}" }`,
      `Then delete ${first} from the imported file, and run "secrets rm ${first}".`,
    ].join('\n'),
  )
}

/** By its settings, or because the folder's last release was published with `--disclose`. */
async function isDisclosedApp(io: Io, { config, release }: SecretsFiles): Promise<boolean> {
  const path = settingsPath(config)
  const text = (await readSettingsText(io, path)) ?? ''
  if (text.includes('disclose') && parseReleaseSettings(text, path).disclose) return true
  const base = await readBase(io, release).catch(() => undefined)
  return base?.settings?.[DISCLOSE] !== undefined
}
