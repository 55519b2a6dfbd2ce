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
import { noteUser } from '../../notices.ts'
import { MNEMONIC } from '../../secrets/entries.ts'
import { callSimulator } from '../control.ts'
import { LOCAL, runCommand } from '../run.ts'
import { type ComposeApp, findComposeApp } from './app.ts'
import { formatComposeCommand, parseComposeCommand } from './command.ts'
import { createOverride } from './override.ts'
import type { PodValues } from './pod-values.ts'

const NO_SOCKET =
  'no service gets the helper’s socket. If a service uses the SDK, list it in helper_access, and deploy: docs/how-to/guarded-start.md, Helper access'

/**
 * @param removed - Variables that Compose must not inherit.
 * @returns Compose's exit status, or `undefined` for a command that does not run the app's Compose file.
 * @throws UsageError
 */
export async function runCompose(
  io: Io,
  state: string,
  words: readonly string[],
  removed: Readonly<Record<string, undefined>> = {},
): Promise<number | undefined> {
  const command = parseComposeCommand(words)
  const app = command && (await findComposeApp(io, command))
  if (command === undefined || app === undefined) return undefined

  const pod = await requestPodValues(state)
  if (!pod.hasHelperAccess) noteUser(io, NO_SOCKET)
  const override = createOverride(app.services, pod.containers)
  const variables = {
    ...removed,
    ...(await readDeployedDotenv(app, pod)),
    ...pod.variables,
    ...override.variables,
  }

  // Outside the project, no mount, image or commit can pick the file up.
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-compose-'))
  try {
    const path = join(folder, 'simulator.yaml')
    await writeFile(path, override.text)
    // The user's own override files come later, and so win.
    const files = app.files.toSpliced(app.position + 1, 0, path)
    return await runCommand(formatComposeCommand({ ...command, files }), variables)
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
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
