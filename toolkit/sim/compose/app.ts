/** Finds the Compose file that a command runs, and that `init` has converted. @module */
import { join, resolve } from 'node:path'
import { readEnvironment } from '../../../sdk/environment.ts'
import { shellWord } from '../../../sdk/node/shell.ts'
import type { Lock } from '../../compose/lock.ts'
import { DOTENV, listOverrideFiles } from '../../compose/sources.ts'
import { parseYaml, SyntaxFault } from '../../compose/yaml.ts'
import { type Io, readIfThere, UsageError } from '../../io.ts'
import { noteUser } from '../../notices.ts'
import { readAppLock } from '../../release/folder/compose-lock.ts'
import { readComposeText } from '../../release/folder/compose-sources.ts'
import { ENV_FILE } from '../../secrets/env-file.ts'
import { findFolderApp } from '../find-state.ts'
import type { ComposeCommand } from './command.ts'

export type ComposeApp = {
  lock: Lock
  text: string
  services: string[]
  /** All files that the command reads. */
  files: readonly string[]
  /** Of the app's own file in `files`. */
  position: number
}

/** In Compose's order of preference. */
const DEFAULT_FILES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml']
export const NO_OVERRIDE =
  'Compose gets only the variables of the pod’s first container, and no socket'
const LIMITED = `${NO_OVERRIDE}. To give each service its own secrets,`

/** @returns `undefined`, after a note, if the command runs no converted file. @throws UsageError */
export async function findComposeApp(
  io: Io,
  command: ComposeCommand,
): Promise<ComposeApp | undefined> {
  const { folder = '.' } = (await findFolderApp(io)) ?? {}
  const lock = await readAppLock(io, join(folder, 'eigenx.toml'))
  const text = lock && (await readComposeText(io, { folder, lock }))
  if (lock === undefined || text === undefined)
    return void noteUser(io, `${LIMITED} run "eigenx-tee init --compose FILE", and deploy.`)

  const path = join(folder, lock.file)
  const files = command.files.length > 0 ? command.files : await listDefaultFiles(io, command)
  const position = files.findIndex((file) => resolve(file) === resolve(path))
  if (position < 0)
    return void noteUser(io, `${LIMITED} pass the app’s file to Compose: -f ${shellWord(path)}`)

  return { lock, text, services: listServiceNames(path, text), files, position }
}

/** What Compose reads without `--file`. Empty if another setting may choose the files. */
async function listDefaultFiles(io: Io, { rest }: ComposeCommand): Promise<string[]> {
  const dotenv = await readIfThere(io, DOTENV, ENV_FILE).catch(() => undefined)
  const hasVariable = readEnvironment('COMPOSE_FILE') || dotenv?.includes('COMPOSE_FILE')
  const hasOption = rest.some((word) => /^--(?:project-directory|env-file)\b/.test(word))
  if (hasVariable || hasOption) return []

  const names = (await io.listFolder('.')) ?? []
  const firstOf = (candidates: string[]): string[] =>
    candidates.filter((name) => names.includes(name)).slice(0, 1)
  const overrides = DEFAULT_FILES.flatMap((name) => listOverrideFiles(name).toReversed())
  return [...firstOf(DEFAULT_FILES), ...firstOf(overrides)]
}

function listServiceNames(path: string, text: string): string[] {
  try {
    const services = parseYaml(text.replaceAll('\r\n', '\n')).entries?.get('services')
    return [...(services?.entries?.keys() ?? [])]
  } catch (fault) {
    if (!(fault instanceof SyntaxFault)) throw fault
    throw new UsageError(`${path}, line ${fault.line}: ${fault.message}`)
  }
}
