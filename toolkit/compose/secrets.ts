/**
 * The secrets of a conversion. A *template* is a text in which a marker stands for each secret, so
 * no value can reach the manifest by being passed along.
 * @module
 */
import { isMnemonicName, isVariableName, MNEMONIC } from '../secrets/entries.ts'
import { DOTENV, dotenvNameOf, variableOrigin } from './sources.ts'

export type Secret = {
  /** Its name in `.env`, or the name that suits it best. */
  name: string
  /** `undefined` if only the user can supply it. */
  value: string | undefined
  /** Identifies the secret from one conversion to the next. See `sources.ts`. */
  origin: string
  /** For messages: `.env`, `db.env`, or the variable that it fills. */
  source: string
  /** Of a text that is sealed whole: the origins of its secrets, and the lengths of the texts between them. */
  parts?: readonly (string | number)[]
}

export type Secrets = {
  /** @returns The secret's marker. */
  mark: (secret: Secret) => string
  listIn: (template: string) => Secret[]
  /** Replaces each marker with `onSecret`, and each text between markers with `onText`. */
  render: (
    template: string,
    onSecret: (secret: Secret) => string,
    onText?: (text: string) => string,
  ) => string
  /** The text with each secret's value filled in. It may be checked or sealed, but never published. */
  toPlaintext: (template: string) => string
  /** The text, which must not become public. The lock file lists its variables as `decisive`. */
  forDecision: (template: string) => string
  /** The name under which the secret is sealed. Call it only for a secret that must be sealed. */
  nameOf: (secret: Secret) => string
  /** Whether a secret of this conversion has the name. Only the second pass knows. */
  hasName: (name: string) => boolean
  /** By origin, the secrets that have been given a name. */
  named: ReadonlyMap<string, Secret>
  /** The variables of `.env` that `forDecision` has read. */
  decisive: ReadonlySet<string>
}

/** No text of a Compose file that we accept has this character. */
export const MARK = '\0'

/** @param names - By origin. A secret without an entry gets its preferred name. */
export function createSecrets(names: ReadonlyMap<string, string>): Secrets {
  const marked: Secret[] = []
  const named = new Map<string, Secret>()
  const assigned = new Set(names.values())
  const decisive = new Set<string>()
  const render: Secrets['render'] = (template, onSecret, onText = String) =>
    template
      .split(MARK)
      .map((part, at) => {
        const secret = at % 2 === 1 ? marked[Number(part)] : undefined
        return secret === undefined ? onText(part) : onSecret(secret)
      })
      .join('')
  return {
    mark: (secret) => `${MARK}${marked.push(secret) - 1}${MARK}`,
    listIn: (template) =>
      template.split(MARK).flatMap((part, at) => (at % 2 === 1 && marked[Number(part)]) || []),
    render,
    toPlaintext: (template) => render(template, ({ value = '' }) => value),
    forDecision: (template) =>
      render(template, ({ origin, value = '' }) => {
        decisive.add(dotenvNameOf(origin) ?? origin)
        return value
      }),
    nameOf: (secret) => {
      if (isWallet(secret)) return MNEMONIC
      let { origin } = secret
      // A line of an `env_file` can have another value in each service.
      for (let count = 2; (named.get(origin) ?? secret).value !== secret.value; count++)
        origin = `${secret.origin} (${count})`
      if (!named.has(origin)) named.set(origin, { ...secret, origin })
      return names.get(origin) ?? preferredName(secret)
    },
    hasName: (name) => assigned.has(name),
    named,
    decisive,
  }
}

export const dotenvSecret = (name: string, value: string): Secret => ({
  name,
  value,
  origin: variableOrigin(name),
  source: DOTENV,
})

export function preferredName({ name }: Secret): string {
  if (isVariableName(name) && !isMnemonicName(name)) return name
  const word = name.replace(/\W/g, '_').slice(0, 100)
  return isVariableName(word) && !isMnemonicName(word) ? word : `SECRET_${word}`
}

/** As in an import, a development wallet never becomes the app's wallet. */
export const isWallet = ({ name }: Secret): boolean => name === MNEMONIC
