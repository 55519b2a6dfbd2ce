/** What a conversion has read, and what it lacks of the last conversion's sources. Pure. @module */
import { MNEMONIC } from '../secrets/entries.ts'
import type { Lock } from './lock.ts'
import type { Reader } from './reader.ts'
import { DOTENV, isBelow, type Source, variableOrigin } from './sources.ts'

export type Reading = Pick<
  Lock,
  'projectName' | 'dotenv' | 'sources' | 'sealedFiles' | 'dataFolders'
> & {
  /** The ids of the sources that do not exist. */
  missing: string[]
  /** Every name that was looked for in `.env`. It stays out of files and messages. */
  wanted: ReadonlySet<string>
  /** The names in `.env` that are not sealed, such as the owner's key. */
  skipped: string[]
}

export function readingOf({ project, findings, dotenv, secrets }: Reader): Reading {
  const { sources, publicNames } = findings
  // A container may get the whole file.
  const wanted = new Set([...findings.wanted, ...(sources.has(DOTENV) ? dotenv.keys() : [])])
  const listWanted = (test: (name: string) => boolean): string[] =>
    [...wanted]
      .filter((name) => !project.controlsApp(name, dotenv.get(name)?.value ?? '') && test(name))
      .sort()
  return {
    projectName: findings.projectName,
    dotenv: {
      used: listWanted((name) => dotenv.has(name) && name !== MNEMONIC),
      decisive: listWanted((name) => secrets.decisive.has(name) || publicNames.has(name)),
      public: listWanted((name) => publicNames.has(name)),
      defaults: listWanted((name) => findings.defaults.has(name)),
      unset: listWanted((name) => !dotenv.has(name) && findings.spelled.has(name)),
    },
    sources: [...sources.values()].sort((a, b) => (a.id < b.id ? -1 : 1)),
    sealedFiles: [...findings.sealedFiles].sort(),
    dataFolders: [...findings.dataFolders],
    missing: [...findings.missing],
    wanted,
    // An empty line such as MNEMONIC= has nothing that the user could miss.
    skipped: [...dotenv.keys()].filter(
      (name) => dotenv.get(name)?.value !== '' && !secrets.named.has(variableOrigin(name)),
    ),
  }
}

/**
 * Something that the last conversion had, and that the Compose file still asks for. Without a password,
 * its public default would apply.
 */
export type Lack = {
  text: string
  /** `init` takes it for a removal. Other lacks would turn a mounted file into an empty folder. */
  isRemoval: boolean
}

/**
 * @param envFile - The name of the file that was read for `.env`.
 * @param sealed - The app's secrets. A service that was switched off may need one of them again.
 */
export function listLacks(
  lock: Lock,
  reading: Reading,
  { envFile, sealed }: { envFile: string; sealed: ReadonlyMap<string, string> },
): Lack[] {
  const sources = new Map(reading.sources.map((one) => [one.id, one]))
  const folders = reading.sources.filter(({ kind }) => kind === 'folder')
  const ofVariables = (file: string, names: readonly string[]): Lack[] =>
    names.length > 0 ? [{ text: `${file} lacks ${names.join(', ')}`, isRemoval: true }] : []
  const ofSource = ({ id, kind, variables = [] }: Source): Lack[] => {
    const now = sources.get(id)
    const isMissing = reading.missing.includes(id)
    if (!['public', 'private', 'folder'].includes(kind)) return []
    // git carries a folder's public files, so only a private one can be missing by accident.
    if (now === undefined)
      return kind === 'private' && folders.some((folder) => isBelow(id, folder.id))
        ? [{ text: `${id} is missing`, isRemoval: true }]
        : []
    if (isMissing || now.kind === 'empty')
      return [
        { text: `${id} is ${isMissing ? 'missing' : 'empty'}`, isRemoval: now.kind === 'absent' },
      ]
    return ofVariables(
      id,
      variables.filter((name) => now.variables?.includes(name) === false),
    )
  }
  const { used, unset } = reading.dotenv
  const isWanted = (name: string): boolean => sources.has(DOTENV) || reading.wanted.has(name)
  const isSealedVariable = (name: string): boolean =>
    name !== MNEMONIC &&
    sealed.has(name) &&
    (lock.secrets.find((one) => one.name === name)?.origins.includes(variableOrigin(name)) ?? true)
  const lost = new Set([
    ...lock.dotenv.used.filter((name) => isWanted(name) && !used.includes(name)),
    ...unset.filter((name) => isSealedVariable(name) && !lock.dotenv.unset.includes(name)),
  ])
  return [...ofVariables(envFile, [...lost]), ...lock.sources.flatMap(ofSource)]
}
