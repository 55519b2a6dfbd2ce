/**
 * The secrets of a conversion. A *template* is a text in which a marker stands for each secret, so
 * no value can reach the manifest by being passed along.
 * @module
 */
import { isMnemonicName, isVariableName, MNEMONIC } from '../secrets/entries.ts'
import type { Project } from './project.ts'

export type Secret = {
  /** Its name in `.env`, or the name that suits it best. */
  name: string
  /** `undefined` if only the user can supply it. */
  value: string | undefined
  /** For messages: `.env`, `db.env`, or the variable that it fills. */
  origin: string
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
  reveal: (template: string) => string
  /** The name under which the secret is sealed. Call it only for a secret that the pod gets. */
  nameOf: (secret: Secret) => string
  /** Those that the pod gets, by name, except what an import of `.env` supplies. */
  listUnimported: () => Map<string, Secret>
}

/** No text of a Compose file that we accept has this character. */
export const MARK = '\0'

export function createSecrets({ imported }: Pick<Project, 'imported'>): Secrets {
  const marked: Secret[] = []
  const named = new Map<string, Secret>()
  const isImported = (name: string): boolean => Object.hasOwn(imported, name)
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
    reveal: (template) => render(template, ({ value = '' }) => value),
    nameOf: (secret) => {
      if (isWallet(secret)) return MNEMONIC
      const word = secret.name.replace(/\W/g, '_').slice(0, 100)
      const base = isVariableName(word) && !isMnemonicName(word) ? word : `SECRET_${word}`
      for (let count = 1; ; count++) {
        const name = count === 1 ? base : `${base}_${count}`
        // An import would overwrite another value of that name.
        if (isImported(name) && imported[name] !== secret.value) continue
        if (!named.has(name)) named.set(name, secret)
        if (named.get(name)?.value === secret.value) return name
      }
    },
    listUnimported: () => new Map([...named].filter(([name]) => !isImported(name))),
  }
}

/** As in an import, a development wallet never becomes the app's wallet. */
export const isWallet = ({ name }: Secret): boolean => name === MNEMONIC
