/**
 * `sim run -- docker compose`. One container's variables cannot serve all services: they would replace
 * the values of `.env` that have the same names, and reach no `env_file`. So Compose gets an override file.
 * @module
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createClient } from '../../../sdk/client/client.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { dotenvNameOf } from '../../compose/sources.ts'
import { type Io, UsageError } from '../../io.ts'
import { noteUser, warnUser } from '../../notices.ts'
import { MNEMONIC } from '../../secrets/entries.ts'
import { callSimulator } from '../control.ts'
import { LOCAL, runCommand } from '../run.ts'
import { type ComposeApp, findComposeApp, NO_OVERRIDE } from './app.ts'
import { type ComposeCommand, formatComposeCommand, parseComposeCommand } from './command.ts'
import { createOverride } from './override.ts'
import type { PodValues } from './pod-values.ts'

const NO_SOCKET =
  'no service gets the helper’s socket. If a service uses the SDK, list it in helper_access, and deploy: docs/how-to/guarded-start.md, Helper access'

type Variables = Readonly<Record<string, string>>
type ComposeRun = { app: ComposeApp; overrideText: string; variables: Variables }

/**
 * @param ofFirstContainer - The variables that any other command would get.
 * @param removed - Variables that Compose must not inherit.
 * @returns Compose's exit status, or `undefined` for a command that must run without the override.
 * @throws UsageError
 */
export async function runCompose(
  io: Io,
  state: string,
  words: readonly string[],
  ofFirstContainer: Variables,
  removed: Readonly<Record<string, undefined>> = {},
): Promise<number | undefined> {
  const command = parseComposeCommand(words)
  if (command === undefined) return undefined

  const run = await prepareRun(io, state, command, ofFirstContainer).catch((error: unknown) =>
    warnOfNoOverride(io, error),
  )
  if (run === undefined) return undefined
  const { app, overrideText, variables } = run

  // Outside the project, no mount, image or commit can pick the file up.
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-compose-'))
  try {
    const path = join(folder, 'simulator.yaml')
    await writeFile(path, overrideText)
    // The user's own override files come later, and so win.
    const files = app.files.toSpliced(app.position + 1, 0, path)
    return await runCommand(formatComposeCommand({ ...command, files }), {
      ...removed,
      ...variables,
    })
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

async function prepareRun(
  io: Io,
  state: string,
  command: ComposeCommand,
  ofFirstContainer: Variables,
): Promise<ComposeRun | undefined> {
  const app = await findComposeApp(io, command)
  if (app === undefined) return undefined

  const pod = await requestPodValues(state)
  if (!pod.hasHelperAccess) noteUser(io, NO_SOCKET)
  const override = createOverride(app.services, pod.containers)
  const dotenv = await readDeployedDotenv(app, pod)

  // The user's own override files may read any of the first container's variables.
  const clashing = listDotenvNames(app).filter((name) => !(name in pod.variables))
  const kept = Object.entries(ofFirstContainer).filter(([name]) => !clashing.includes(name))
  const variables = { ...dotenv, ...Object.fromEntries(kept), ...override.variables }

  const replaced = Object.keys(ofFirstContainer).filter(
    (name) => variables[name] !== ofFirstContainer[name],
  )
  if (app.files.length > 1 && replaced.length > 0)
    noteUser(
      io,
      `Compose does not take ${replaced.join(', ')} from the pod’s first container. If your override file needs that container’s values, use "sim run --container ${pod.containers[0]?.name}".`,
    )
  return { app, overrideText: override.text, variables }
}

/** A script may not need the override, so its command still runs. */
function warnOfNoOverride(io: Io, error: unknown): undefined {
  if (!(error instanceof UsageError || isEigenxError(error))) throw error
  warnUser(io, `${NO_OVERRIDE}: ${error.message}`)
}

/** The variables that the Compose file takes from `.env`, or from its own defaults. */
function listDotenvNames({ lock, text }: ComposeApp): string[] {
  const words = new Set(text.match(/\w+/g))
  return [...lock.dotenv.used, ...lock.dotenv.unset].filter((name) => words.has(name))
}

async function requestPodValues(state: string): Promise<PodValues> {
  const { isOk, text } = await callSimulator(state, 'pod-values', '')
  if (!isOk) throw new UsageError(`cannot read the pod’s secrets for Compose: ${text}`)
  return JSON.parse(text)
}

/** For `${NAME}` elsewhere in the Compose file, as in a command, which must agree with the variables. */
async function readDeployedDotenv(
  { lock, text }: ComposeApp,
  pod: PodValues,
): Promise<Record<string, string>> {
  const words = new Set(text.match(/\w+/g))
  const isWanted = (name: string): boolean =>
    words.has(name) && !LOCAL.includes(name) && !lock.dotenv.public.includes(name)
  const client = createClient({ endpoint: pod.variables.EIGENX_SIMULATOR_ENDPOINT, retry: false })

  const values: Record<string, string> = { [MNEMONIC]: await client.getMnemonic() }
  for (const secret of lock.secrets) {
    const names = secret.origins.flatMap((origin) => dotenvNameOf(origin) ?? []).filter(isWanted)
    try {
      for (const name of names) values[name] = await client.getSecret(secret.name)
    } catch (error) {
      // The secret is not deployed yet, so Compose reads it from `.env`.
      if (!isEigenxError(error, 'SECRET_NOT_FOUND')) throw error
    }
  }
  return values
}
