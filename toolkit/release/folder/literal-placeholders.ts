/**
 * Before 0.8.0, `${sealed.NAME}` was plain text, as in JavaScript's `${sealed.length}`. So a text in which
 * no placeholder names a secret stays as it is, unless the folder has opted in to the refusal. Pure.
 * @module
 */
import { makeFinding } from '../../../policy/findings.ts'
import { listPlaceholders, placeholderOf } from '../../../policy/placeholders.ts'
import type { IsTemplate } from '../../../policy/prepare/filled.ts'
import { listManifestTemplates } from '../../../policy/prepare/guarded-start.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import type { Finding } from '../../../policy/types.ts'
import { isEnforced } from '../../chain/confirmations.ts'
import { entryOf, isMnemonicName } from '../../secrets/entries.ts'
import { hasEntry } from '../../secrets/listing.ts'
import type { StoredSecrets } from '../../secrets/store.ts'

/** If the secrets cannot be listed, every name may be one. */
export function chooseTemplates(secrets: StoredSecrets, strict: string | undefined): IsTemplate {
  if (isEnforced('unknown-placeholder', { strict, optIns: [] })) return () => true
  const mayBeSecret = (name: string): boolean =>
    isMnemonicName(name) ||
    [name, entryOf(name, 'kbs')].some((entry) => hasEntry(secrets, entry) !== false)
  return (text) => listPlaceholders(text).some(mayBeSecret)
}

export function checkLiteralPlaceholders(manifest: Manifest, isTemplate: IsTemplate): Finding[] {
  return listManifestTemplates(manifest)
    .filter(({ text }) => !isTemplate(text))
    .map(({ container, kind, name, text }) => {
      const [secret = ''] = listPlaceholders(text)
      const path = kind === 'file' ? `${container}.volumeMounts` : `${container}.env.${name}`
      const keep = kind === 'file' ? 'put the file into binaryData' : 'write $$ for its $'
      const message = `${name} holds the public text ${placeholderOf(secret)}, because the app has no secret ${secret}. Run "secrets set ${secret}", and prepare again. To keep the text, ${keep}. With strict = "0.8" this is refused.`
      return makeFinding('warn', 'VARIABLE_PLACEHOLDER', path, message)
    })
}
