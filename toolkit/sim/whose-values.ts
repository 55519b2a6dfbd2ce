/**
 * A simulator runs one pod, and a process keeps the variables with which it started. These functions
 * say when a command's values are not the current ones of its folder's app. Pure.
 * @module
 */
import { createHash } from 'node:crypto'
import { sep } from 'node:path'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { type Notice, note, warning } from '../notices.ts'

type Variables = Readonly<Record<string, string | undefined>>

export type PodFacts = {
  appId: string
  masterPublicKey: string
  /** The pod runs the simulator's own app. */
  isOwn: boolean
  /** The folder from which the app was released. */
  folder?: string | undefined
  /** The secrets whose values are stand-ins. */
  standIns: readonly string[]
  /** `digestVariable` of each variable that this simulator has given to a command. */
  given: readonly string[]
}

export const STAND_IN = 'stand-in'

export const digestVariable = (name: string, value: string): string =>
  createHash('sha256').update(`${name}=${value}`).digest('base64url')

/** The names of the variables that a process has inherited from a pod of this simulator. */
export const listInherited = ({ given }: PodFacts, inherited: Variables): string[] =>
  inherited.EIGENX_SIMULATOR_ENDPOINT === undefined
    ? []
    : Object.keys(inherited).filter((name) =>
        given.includes(digestVariable(name, inherited[name] ?? '')),
      )

/** The variables of a simulator's shell that a new command of `sim run` would not have, or have otherwise. */
export function listOutdated(pod: PodFacts, inherited: Variables, current: Variables): string[] {
  if (inherited.EIGENX_SIMULATOR_ENDPOINT === undefined) return []
  const names = new Set([...Object.keys(current), ...listInherited(pod, inherited)])
  // Either of the helper's sockets leads to the current pod.
  names.delete('EIGENX_SIMULATOR_ENDPOINT')
  return [...names].filter((name) => inherited[name] !== current[name])
}

/** A copied project keeps its app id, so both folders release one app. @param folder - An absolute path. */
export const describeCopy = (pod: PodFacts, appId: string, folder: string): Notice[] =>
  pod.isOwn || pod.appId.toLowerCase() !== appId.toLowerCase() || (pod.folder ?? folder) === folder
    ? []
    : [
        warning(
          `the pod has the release and secrets from ${pod.folder}, which has the same app id as this folder. Both folders are the same app, with the same wallet. That happens to a copy of a project, and to two projects that ran "init" before either deployed.`,
        ),
      ]

/** A program that calls the SDK reaches the one pod from any folder, and the SDK prints nothing. */
export const describeReplaced = (before: PodFacts | undefined, after: PodFacts): Notice[] =>
  before === undefined ||
  before.isOwn ||
  after.isOwn ||
  before.appId.toLowerCase() === after.appId.toLowerCase()
    ? []
    : [
        note(
          `the simulator has one pod, which no longer runs the app of ${before.folder ?? before.appId}. Until you deploy that app again, the SDK gives its programs the wallet and secrets of app ${after.appId}.`,
        ),
      ]

/** After `sim upgrade`. @param project - The working directory, if it has a manifest or `.env`. */
export const describeOtherFiles = (pod: PodFacts, project: string | undefined): Notice[] =>
  project === undefined || `${pod.folder ?? project}${sep}`.startsWith(project + sep)
    ? []
    : [
        note(
          `"sim upgrade" has released the files of ${pod.folder}, with which the simulator started. For another app, use "eigenx-tee deploy" in its folder.`,
        ),
      ]

export const describeStandIns = (names: readonly string[]): Notice[] =>
  names.length === 0
    ? []
    : [
        note(
          `the simulator’s own app has the value "${STAND_IN}" for the secrets that .env or --secrets lacks: ${names.join(', ')}`,
        ),
      ]

/**
 * @param app - The app of the working directory.
 * @param isOtherProject - The working directory has a manifest or `.env` that the pod was not made from.
 */
export function describeValues(
  pod: PodFacts,
  app: { folder: string; config: EigenxConfig } | undefined,
  isOtherProject: boolean,
  stateFlag = '',
): Notice[] {
  const owner = pod.isOwn ? 'the simulator’s own app' : `app ${pod.appId}`
  const gets = `the command gets the wallet and secrets of ${owner}${pod.folder === undefined ? '' : ` (from ${pod.folder})`}`
  const standIns = describeStandIns(pod.standIns)
  if (app === undefined) return pod.isOwn && !isOtherProject ? standIns : [note(gets), ...standIns]
  // A production app must not be told to deploy.
  if (app.config.operators.masterPublicKey !== pod.masterPublicKey)
    return [note(`${gets}. This folder’s app belongs to another network.`), ...standIns]
  if (app.config.appId.toLowerCase() === pod.appId.toLowerCase()) return standIns
  const command = `eigenx-tee deploy${stateFlag}`
  const deploy = app.folder === '.' ? command : `(cd ${shellWord(app.folder)} && ${command})`
  return [
    warning(`${gets}, not those of this folder’s app. To run this folder’s app:\n  ${deploy}`),
    ...standIns,
  ]
}
