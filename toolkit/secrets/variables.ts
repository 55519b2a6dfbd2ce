/** The secrets that are variables, with their history, for a command that compares them with their sources. @module */
import { parseStoredEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { readEigenxToml } from '../eigenx-toml.ts'
import type { Io } from '../io.ts'
import { isVariableName, nameOfEntry } from './entries.ts'
import { type Replaced, wasReplaced } from './replaced.ts'
import { unlockSecrets } from './store.ts'
import type { SecretsFiles } from './transaction.ts'

export type OpenVariables = {
  /** By name. CDH resources are left out. */
  values: ReadonlyMap<string, string>
  /** Whether the secret had this value before, and has another one now, or none. */
  isOld: (name: string, value: string) => boolean
  /** Whether any secret had this value before, and none has it now. */
  isRetired: (value: string) => boolean
}

export const variablesOf = (entries: Readonly<Record<string, string>>): Map<string, string> =>
  new Map(
    Object.entries(entries).flatMap(([entry, stored]) => {
      const name = nameOfEntry(entry)
      const value = name === entry ? stored : Buffer.from(stored, 'base64').toString()
      return isVariableName(name) ? [[name, value] as const] : []
    }),
  )

/** @throws UsageError if the user's key does not open the secrets */
export async function openVariables(io: Io, files: SecretsFiles): Promise<OpenVariables> {
  const { appId, operators } = parseStoredEigenxToml(await readEigenxToml(io, files.config))
  const app = { appId, masterPublicKey: operators.masterPublicKey ?? '' }
  const { vault } = (await unlockSecrets(io, files.release, { ...files, app })) ?? {}
  const values = variablesOf(vault?.content.values ?? {})
  const replaced: Replaced = vault?.replaced ?? new Map()
  const current = new Set([...values.values()].map((value) => value.trim()))
  return {
    values,
    isRetired: (value) =>
      !current.has(value.trim()) &&
      [...replaced.keys()].some((name) => wasReplaced(replaced, name, value.trim())),
    isOld: (name, value) =>
      value.trim() !== '' &&
      value.trim() !== values.get(name)?.trim() &&
      wasReplaced(replaced, name, value.trim()),
  }
}
