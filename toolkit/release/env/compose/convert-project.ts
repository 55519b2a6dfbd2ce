/** Reads the files and images that the conversion of a Compose file needs. @module */
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseImageReference } from '../../../../policy/image.ts'
import type { ImageConfig } from '../../../../policy/prepare/container.ts'
import { printable } from '../../../../sdk/node/printable.ts'
import { type Attempt, type Conversion, convertCompose } from '../../../compose/convert.ts'
import type { Answer } from '../../../compose/local-file.ts'
import type { Lock } from '../../../compose/lock.ts'
import type { Entry, Project } from '../../../compose/project.ts'
import { type Obstacle, Reader } from '../../../compose/reader.ts'
import { DOTENV } from '../../../compose/sources.ts'
import { type Io, readInput, UsageError } from '../../../io.ts'
import { ENV_FILE } from '../../../secrets/env-file.ts'
import { readEntry } from '../../folder/compose-entries.ts'
import { findCredentials, OWNER_KEY_VARIABLES } from '../env-rules.ts'

const MAX_PROJECT_BYTES = 16 * 1024 * 1024
const MAX_LISTED = 100

/** The file of `--env-file`. It takes the place of `.env`, also as an `env_file` or a mount. */
export type EnvFile = { name: string; bytes: Uint8Array }

export const readEnvFile = async (io: Io, file: string): Promise<EnvFile> => ({
  name: file === '-' ? 'standard input' : printable(file),
  bytes: await readInput(io, file, ENV_FILE),
})

/** Whether the user wants a mounted file sealed or public, by the file's absolute path. */
type Answers = ReadonlyMap<string, Answer>

export type Setup = Pick<Lock, 'file' | 'folder' | 'root' | 'isOwnHosts' | 'isAws'> &
  Pick<Project, 'text' | 'nameOf' | 'projectName' | 'isNew'> & {
    /** Those that the preview of `init` has got. */
    answers?: Answers
  }

export type ProjectInput = Pick<Project, 'earlier' | 'hasHttps' | 'httpsPort' | 'strict'> & {
  /** The app's folder, at which the paths of `setup` begin. */
  app: string
  setup: Setup
  env: EnvFile | undefined
  owners: readonly string[]
}

/** `images` tells for each image whether it could be read. `file` is for messages. */
export type Converted = Attempt & {
  file: string
  images: ReadonlyMap<string, boolean>
  answers: Answers
  /** Converts again, with the files as they were read before the question. */
  withAnswers: (answers: Answers) => Promise<Converted>
}

/** The owner's key counts under any name if `.env` also has it under one of ours. */
export const credentialTest = (
  dotenv: ReadonlyMap<string, string>,
  owners: readonly string[],
): Project['controlsApp'] => {
  const keys = Object.fromEntries(OWNER_KEY_VARIABLES.map((name) => [name, dotenv.get(name) ?? '']))
  // Deriving accounts is slow, and each pass of a conversion tests every value.
  const known = new Map<string, boolean>()
  return (name, value) => {
    const line = `${name}=${value}`
    const isCredential =
      known.get(line) ?? findCredentials({ ...keys, [name]: value }, owners).includes(name)
    known.set(line, isCredential)
    return isCredential
  }
}

/**
 * Converts a Compose project to a pod, and reads the files and images that the conversion needs.
 * The result may ask whether a mounted file is secret: its `withAnswers` takes the user's replies.
 */
export async function convertProject(io: Io, input: ProjectInput): Promise<Converted> {
  const opened = await openProject(io, input)
  return attemptConversion(io, input, opened)
}

/** `project` reads from `files`, `images` and `answers`, which grow from one attempt to the next. */
type OpenProject = {
  project: Project
  files: ProjectFiles
  images: ProjectImages
  answers: Map<string, Answer>
}

/** Reads .env, and builds the `Project` that `convertCompose` takes. */
async function openProject(io: Io, input: ProjectInput): Promise<OpenProject> {
  const { app: appFolder, setup, env, owners, ...options } = input
  const composeFolder = resolve(appFolder, setup.folder)
  const initFolder = resolve(appFolder, setup.root)

  const dotenvPath = join(composeFolder, DOTENV)
  const dotenv: Entry = env
    ? { kind: 'file', bytes: env.bytes }
    : await readEntry(io, appFolder, dotenvPath)
  const files = new ProjectFiles(new Map([[dotenvPath, dotenv]]))
  const images = new ProjectImages()
  const answers = new Map(setup.answers)

  const base: Omit<Project, 'controlsApp'> = {
    ...setup,
    ...options,
    file: setup.file === '-' ? 'standard input' : join(appFolder, setup.file),
    folder: composeFolder,
    // Mounts may come from where `init` ran, but a whole home folder does not count as the project.
    roots: initFolder === homedir() ? [composeFolder] : [composeFolder, initFolder],
    entry: (path) => files.request(path),
    answerOf: (path) => answers.get(path),
    image: (name, withUsers) => images.request(name, withUsers),
  }
  const controlsApp = credentialTest(parseDotenv(base, dotenv), owners)
  return { project: { ...base, controlsApp }, files, images, answers }
}

/** Converts with the answers given so far. The caller can add answers and retry with `withAnswers`. */
async function attemptConversion(
  io: Io,
  input: ProjectInput,
  opened: OpenProject,
): Promise<Converted> {
  const { project, files, images, answers } = opened
  const attempt = await convertUntilAllRead(io, input, project, files, images)

  const withAnswers = (newAnswers: Answers): Promise<Converted> => {
    for (const [path, answer] of newAnswers) answers.set(path, answer)
    return attemptConversion(io, input, opened)
  }
  return { ...attempt, file: project.file, images: images.whichWereRead(), answers, withAnswers }
}

/** Parses .env without `controlsApp`, the test for credentials, because that test is built from .env. */
function parseDotenv(
  project: Omit<Project, 'controlsApp'>,
  dotenv: Entry,
): ReadonlyMap<string, string> {
  return new Reader({ ...project, controlsApp: () => false }).variablesIn(dotenv, DOTENV)
}

/**
 * `convertCompose` does no I/O: `files` and `images` record what it asks `project` for. These are
 * then loaded, and it runs again, until it asks for nothing new.
 */
async function convertUntilAllRead(
  io: Io,
  input: ProjectInput,
  project: Project,
  files: ProjectFiles,
  images: ProjectImages,
): Promise<Attempt> {
  for (;;) {
    files.unread.clear()
    images.requested.clear()
    const attempt = convertCompose(project)

    // Files come first: an image's name may depend on a file that is unread.
    if (files.unread.size > 0) await files.load(io, input, project.file)
    else if (images.listUnread().length > 0) await images.load(io)
    else return attempt
  }
}

/** The files and folders that the conversion asks for. Until one is loaded, it counts as missing. */
class ProjectFiles {
  readonly unread = new Set<string>()
  readonly #entries: Map<string, Entry>
  #bytesLeft = MAX_PROJECT_BYTES

  constructor(entries: Map<string, Entry>) {
    this.#entries = entries
  }

  request(path: string): Entry {
    if (!this.#entries.has(path)) this.unread.add(path)
    return this.#entries.get(path) ?? { kind: 'missing' }
  }

  /** @param file - The Compose file, for the message. @throws UsageError */
  async load(io: Io, { app, earlier }: ProjectInput, file: string): Promise<void> {
    for (const path of this.unread) {
      const entry = await readEntry(io, app, path, earlier)
      this.#bytesLeft -= entry.kind === 'file' ? entry.bytes.length : 0
      if (this.#bytesLeft < 0)
        throw new UsageError(
          `${printable(file)}: the mounted files have more than ${MAX_PROJECT_BYTES} bytes; put them into an image`,
        )
      this.#entries.set(path, entry)
    }
  }
}

/** `withUsers`: also read the image's layers, which have its users. */
type ImageRequest = { key: string; name: string; withUsers: boolean }

/** The images that the conversion asks for. Until one is loaded, it counts as unreadable. */
class ProjectImages {
  readonly requested = new Map<string, ImageRequest>()
  readonly #configs = new Map<string, ImageConfig | undefined>()

  request(name: string, withUsers: boolean): ImageConfig | undefined {
    const key = `${withUsers} ${name}`
    this.requested.set(key, { key, name, withUsers })
    return this.#configs.get(key)
  }

  listUnread(): ImageRequest[] {
    return [...this.requested.values()].filter(({ key }) => !this.#configs.has(key))
  }

  async load(io: Io): Promise<void> {
    await Promise.all(
      this.listUnread().map(async ({ key, name, withUsers }) =>
        this.#configs.set(key, await readConfig(io, name, withUsers)),
      ),
    )
  }

  /** By name, whether each requested image could be read. */
  whichWereRead(): Map<string, boolean> {
    const requests = [...this.requested.values()]
    return new Map(requests.map(({ key, name }) => [name, this.#configs.get(key) !== undefined]))
  }
}

/** An image that cannot be read, as before it is pushed, is no obstacle. `deploy` says why. */
async function readConfig(io: Io, name: string, layers: boolean): Promise<ImageConfig | undefined> {
  const reference = parseImageReference(name)
  return reference && (await io.readImage(reference, { layers }).catch(() => undefined))?.config
}

/** @throws UsageError, which names every obstacle */
export function requireConversion(converted: Converted, env: EnvFile | undefined): Conversion {
  if (!('obstacles' in converted)) return converted
  throw obstacleError(converted.file, converted.obstacles, env)
}

export function obstacleError(
  compose: string,
  obstacles: readonly Obstacle[],
  env?: EnvFile,
): UsageError {
  const lines = obstacles.slice(0, MAX_LISTED).map(({ file, line, service, message }) => {
    const name = (file === DOTENV && env?.name) || file
    const place = [name, line > 0 && `line ${line}`, service && `service ${service}`]
    return printable(`- ${place.filter(Boolean).join(', ')}: ${message}`)
  })
  if (obstacles.length > MAX_LISTED) lines.push(`- and ${obstacles.length - MAX_LISTED} more`)
  return new UsageError(
    [`${printable(compose)} cannot become a pod as it is, so nothing was written:`, ...lines].join(
      '\n',
    ),
  )
}
