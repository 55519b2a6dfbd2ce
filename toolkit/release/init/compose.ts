/** `init --compose`: what the first conversion of an app is given, and a preview of its result. @module */
import { basename, dirname, join, relative, resolve } from 'node:path'
import { NEWEST_STRICT } from '../../chain/confirmations.ts'
import type { Project } from '../../compose/project.ts'
import { DOTENV } from '../../compose/sources.ts'
import { type Io, readIfThere, readTextInput, UsageError } from '../../io.ts'
import { answerNewFiles } from '../env/compose/answers.ts'
import {
  convertProject,
  readEnvFile,
  requireConversion,
  type Setup,
} from '../env/compose/convert-project.ts'
import { followCompose } from '../env/compose/follow.ts'
import { readOwners } from '../env/owners.ts'
import { COMPOSE_FILE } from '../folder/compose-sources.ts'
import { DEFAULT_MANIFEST, nameFromImage, withAppName } from '../prepare/deployment.ts'
import { MANIFEST } from '../prepare/prepare.ts'
import { type Draft, isNameTaken, type NewApp } from './image.ts'

type ComposeApp = Pick<NewApp, 'name' | 'owner' | 'neighbours'> &
  Pick<Project, 'file' | 'isOwnHosts' | 'isAws'> & {
    envFile: string | undefined
    hasHttps: boolean
    json: boolean | undefined
  }

/** @param file - As the user has typed it. @throws UsageError */
export async function locateCompose(
  io: Io,
  folder: string,
  { file, envFile }: Pick<ComposeApp, 'file' | 'envFile'>,
): Promise<Pick<Setup, 'file' | 'folder' | 'root' | 'text'>> {
  if (file === '-' && envFile === '-')
    throw new UsageError('--compose and --env-file cannot both read standard input')
  const fromApp = (path: string): string => relative(folder, path) || '.'
  return {
    file: file === '-' ? file : fromApp(file),
    folder: fromApp(dirname(file)),
    root: fromApp('.'),
    text: await readTextInput(io, file, COMPOSE_FILE),
  }
}

export const deploymentName = (composeName: string, app?: string): string =>
  withAppName(nameFromImage(composeName.toLowerCase().replace(/[/:@]/g, '-')), app)

/** @throws UsageError, which names every obstacle */
export async function draftFromCompose(given: Io, folder: string, app: ComposeApp): Promise<Draft> {
  const { file, name, neighbours, owner, isOwnHosts, isAws, hasHttps, json } = app
  const io = { ...given, readImage: memoizeImages(given) }
  const place = await locateCompose(io, folder, app)
  const env = app.envFile === undefined ? undefined : await readEnvFile(io, app.envFile)
  const owners = await readOwners(io, undefined, owner)
  const setupOf = (appName: string | undefined): Setup => ({
    ...place,
    isOwnHosts,
    isAws,
    isNew: true,
    nameOf: (written) => deploymentName(written, appName),
  })
  const preview = async (setup: Setup) => {
    const input = { app: folder, setup, env, owners, hasHttps, strict: NEWEST_STRICT }
    const attempt = await convertProject(io, input)
    const converted = await answerNewFiles(io, input, attempt, { isInit: true, json })
    return { ...requireConversion(converted, env), setup: { ...setup, answers: converted.answers } }
  }
  let result = await preview(setupOf(name))
  if (name === undefined && (await isNameTaken(io, result.name, neighbours)))
    result = await preview({ ...result.setup, ...setupOf(basename(resolve(folder))) })
  const path = join(folder, DEFAULT_MANIFEST)
  // An interrupted run leaves the same text.
  if (((await readIfThere(io, path, MANIFEST)) ?? result.manifest) !== result.manifest)
    throw new UsageError(`--compose: ${path} exists already; nothing was overwritten`)
  const dotenv = join(dirname(file), DOTENV)
  const hasDotenv =
    (await io.listFolder(dotenv).then(
      (names) => !names,
      () => false,
    )) === true
  const { setup } = result
  return {
    path,
    text: result.manifest,
    imageFlags: result.imageFlags,
    settings: result.hasExecProbes ? { allow_exec_probes: true } : {},
    envFile: app.envFile ?? (hasDotenv ? dotenv : undefined),
    writeFromCompose: async (unsaved, config) => {
      const files = { config, release: join(folder, 'release'), owner, json }
      await followCompose({ ...unsaved, readImage: io.readImage }, { ...files, setup, env })
    },
  }
}

/** The preview and the conversion read each image once. */
function memoizeImages(io: Io): Io['readImage'] {
  const known = new Map<string, ReturnType<Io['readImage']>>()
  return (...request) => {
    const key = JSON.stringify(request)
    const image = known.get(key) ?? io.readImage(...request)
    known.set(key, image)
    return image
  }
}
