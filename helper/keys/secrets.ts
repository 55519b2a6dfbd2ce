/**
 * A secret by the name under which it was set. A secret for the CDH is stored as `eigenx/env/NAME` in
 * base64, and any other as `NAME`.
 * @module
 */
import { parseAnyBase64, parseUtf8 } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { VARIABLES } from '../broker/resources.ts'
import type { EnvironmentValue, ReleaseEnvironment } from '../identity/environment.ts'
import { isMnemonicName } from '../identity/mnemonic-secret.ts'

/** A public value never shadows a sealed value. */
export function findSecret(
  environment: ReleaseEnvironment,
  name: string,
): EnvironmentValue | undefined {
  const [exact, ofCdh] = [environment.get(name), environment.get(VARIABLES + name)]
  if (exact?.sealed === true || ofCdh?.sealed !== true || isMnemonicName(name)) return exact
  const bytes = parseAnyBase64(ofCdh.value)
  const value = bytes && parseUtf8(bytes)
  return value === undefined ? exact : { value, sealed: true }
}

/** Every name that `findSecret` finds, sorted. */
export function listSecretNames(environment: ReleaseEnvironment): string[] {
  const names = [...environment.keys()].flatMap((name) =>
    name.startsWith(VARIABLES) ? [name, name.slice(VARIABLES.length)] : name,
  )
  return [...new Set(names)].filter((name) => findSecret(environment, name) !== undefined).sort()
}

export const secretNotFound = (name: string): EigenxError<'SECRET_NOT_FOUND'> =>
  new EigenxError(
    'SECRET_NOT_FOUND',
    `the release has no value of that name: ${name}`,
    { name },
    { hint: '`listSecrets()` returns the names that the release has.' },
  )
