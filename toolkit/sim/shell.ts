/** Compares the caller's folder and variables with the pod of a running simulator. @module */
import { resolve } from 'node:path'
import { shellWord } from '../../sdk/node/shell.ts'
import { type Io, UsageError } from '../io.ts'
import { noteUser, tellUser } from '../notices.ts'
import { DEFAULT_ENV_FILE, DEFAULT_MANIFEST } from '../release/prepare/deployment.ts'
import { runCompose } from './compose/run.ts'
import { runContainer } from './container.ts'
import { callSimulator } from './control.ts'
import { chooseState, findFolderApp } from './find-state.ts'
import { exemptSimulatorFromProxy } from './no-proxy.ts'
import { readEnvironment, runCommand } from './run.ts'
import { markPrompt } from './shell-prompt.ts'
import {
  describeCopy,
  describeOtherFiles,
  describeReplaced,
  describeValues,
  listInherited,
  listOutdated,
  type PodFacts,
} from './whose-values.ts'

// biome-ignore lint/style/noProcessEnv: a command inherits the caller's environment
const inherited = (): NodeJS.ProcessEnv => process.env

/** @returns `undefined` from the simulator of a version before 0.11.0. */
export async function readPod(state: string): Promise<PodFacts | undefined> {
  const { isOk, text } = await callSimulator(state, 'pod', '')
  return isOk ? JSON.parse(text) : undefined
}

/** Empty if a command finds this simulator by itself. */
const formatStateFlag = async (io: Io, state: string): Promise<string> =>
  resolve(await chooseState(io)) === resolve(state) ? '' : ` --state ${shellWord(resolve(state))}`

/** The working directory, if it has a manifest or `.env`. */
async function findProject(io: Io): Promise<string | undefined> {
  const names = (await io.listFolder('.').catch(() => undefined)) ?? []
  const isProject = [DEFAULT_MANIFEST, DEFAULT_ENV_FILE].some((name) => names.includes(name))
  return isProject ? resolve('.') : undefined
}

/** Warns if the pod runs this folder's app as another folder released it. */
export async function warnOfCopy(io: Io, state: string): Promise<void> {
  const [pod, app] = [await readPod(state), await findFolderApp(io)]
  if (!pod || !app || app.config.operators.masterPublicKey !== pod.masterPublicKey) return
  for (const notice of describeCopy(pod, app.config.appId, resolve(app.folder)))
    tellUser(io, notice)
}

/** After `sim upgrade`, which reads the files with which the simulator started. */
export async function noteOtherFiles(io: Io, state: string): Promise<void> {
  const pod = await readPod(state)
  for (const notice of pod ? describeOtherFiles(pod, await findProject(io)) : [])
    tellUser(io, notice)
}

/** `sim run`. @returns The command's exit status, as a shell reports it. @throws UsageError */
export async function runWithPod(
  io: Io,
  state: string,
  command: readonly string[],
  { container = '', engine }: { container?: string; engine?: string },
): Promise<number> {
  const pod = await readPod(state)
  if (pod !== undefined) {
    const project = await findProject(io)
    const isOther = project !== undefined && pod.folder !== project
    const [app, flag] = [await findFolderApp(io), await formatStateFlag(io, state)]
    for (const notice of describeValues(pod, app, isOther, flag)) tellUser(io, notice)
    await warnOfCopy(io, state)
  }
  if (engine !== undefined) return runContainer({ engine, state, container }, command)

  exemptSimulatorFromProxy()
  // Otherwise the shell of `sim -- bash` would pass on the secrets of an earlier pod.
  const earlier = pod ? listInherited(pod, inherited()) : []
  const removed = Object.fromEntries(earlier.map((name) => [name, undefined]))
  const variables = await readEnvironment(state, 'environment', container)
  const composeStatus =
    container === '' ? await runCompose(io, state, command, variables, removed) : undefined
  if (composeStatus !== undefined) return composeStatus

  return runCommand(command, { ...removed, ...markPrompt(command), ...variables })
}

/** After a command has replaced the pod. That command has succeeded, even if a variable cannot be read. */
export async function noteNewPod(
  io: Io,
  state: string,
  before: PodFacts | undefined,
): Promise<void> {
  try {
    const pod = await readPod(state)
    if (pod === undefined) return
    for (const notice of describeReplaced(before, pod)) tellUser(io, notice)
    const current = await readEnvironment(state, 'environment', '')
    if (listOutdated(pod, inherited(), current).length === 0) return
  } catch (error) {
    if (error instanceof UsageError) return
    throw error
  }
  noteUser(
    io,
    `this shell’s variables are out of date. For a shell with the pod’s wallet and secrets:\n  eigenx-tee sim run${await formatStateFlag(io, state)} -- bash`,
  )
}
