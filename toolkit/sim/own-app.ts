/** The simulator's own app, which it releases from the developer's files or from a sample. @module */
import { isEigenxError } from '../../sdk/errors.ts'
import { usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { type Io, UsageError } from '../io.ts'
import { warnUser } from '../notices.ts'
import type { PublishInput } from './app.ts'
import { describeFailure } from './control.ts'
import { CHAIN_ID, findFolderApp } from './find-state.ts'
import { openKeyFolder } from './key-folder.ts'
import { releasePod } from './pod-release.ts'
import { methodOf, updateReleaseSettings } from './release-settings.ts'
import {
  chooseFiles,
  isManifestValid,
  readSample,
  readSource,
  type SimSource,
  type SourceFiles,
  saveChoice,
} from './source.ts'
import type { SimulatedTee } from './vendor.ts'

type OwnAppOptions = SourceFiles & { tee: SimulatedTee }

export type OwnApp = Awaited<ReturnType<typeof openOwnApp>>

/** Chooses and reads the app's files, and saves the choice and the release settings in `folder`. */
export async function openOwnApp(
  io: Io,
  folder: string,
  options: OwnAppOptions,
  { hasCommand, verifiable }: { hasCommand: boolean; verifiable: boolean },
  signal: AbortSignal,
) {
  const files = await chooseFiles(io, folder, { ...options, ...(hasCommand && { project: '.' }) })

  // The sample never stands in for a file that the user has named with an option.
  const recover = (error: unknown) =>
    (options.pod ?? options.secrets) === undefined ? useSample(io, error) : Promise.reject(error)
  // In a script nobody reads a warning, and tests would pass beside the sample app.
  const isScript = hasCommand && io.isTerminal !== true
  let firstSource = await readSource(io, files).catch(async (error) => {
    if (isScript && !(await isManifestValid(io, files))) throw error
    return recover(error)
  })

  const keyFolder = await openKeyFolder(io, folder)
  await saveChoice(io, folder, files)
  await updateReleaseSettings(folder, { ...options, verifiable })
  const { publish, lastSource } = createPublisher(io, folder, keyFolder, options.tee)

  const publishFirst = (input: PublishInput) =>
    publish(input, firstSource).catch(async (error) => {
      signal.throwIfAborted()
      if (isScript) throw error
      firstSource = await recover(error)
      return publish(input, firstSource)
    })
  const publishAgain = async (input: PublishInput) => publish(input, await readSource(io, files))

  return { keyFolder, publishFirst, publishAgain, firstSource: () => firstSource, lastSource }
}

function createPublisher(io: Io, folder: string, keyFolder: string, tee: SimulatedTee) {
  // The output of the release commands is too verbose for every run of the simulator.
  const quiet = { ...io, out: () => {}, err: () => {} }
  const method = [methodOf(tee)].find(usesCloudTpm)
  let lastSource: SimSource | undefined

  const publish = async (input: PublishInput, next: SimSource) => {
    const published = await releasePod(quiet, folder, { ...input, method }, next.pod, keyFolder)
    // The sample pod is no app that the user could replace by mistake.
    const flags = published.flags.filter(
      (flag) => !lastSource?.isSample || flag !== '--replace-app',
    )
    lastSource = next
    return {
      ...published,
      flags,
      secrets: Object.keys(next.pod.secrets),
      standIns: next.standIns,
      folder: next.folder,
    }
  }
  return { publish, lastSource: () => lastSource }
}

/**
 * `deploy` needs a running simulator, and may accept what the simulator's own app cannot run.
 * @throws The error, unless the working directory has an app of a simulator
 */
async function useSample(io: Io, error: unknown): Promise<SimSource> {
  const app = await findFolderApp(io)
  const isRefusal = error instanceof UsageError || isEigenxError(error, 'CONFIG_INVALID')
  if (!isRefusal || app?.config.chain?.chainId !== CHAIN_ID) throw error
  warnUser(
    io,
    `until you deploy, the pod runs a sample app, with none of your values. The simulator cannot release its own app from your files: ${describeFailure(error)}`,
  )
  return await readSample(io)
}
