/** What a running simulator supplies for the services of a local Compose run. @module */
import { dirname } from 'node:path'
import { podSocketOf } from '../../../helper/containers/pod-socket.ts'
import { readHelperAccess } from '../../../policy/helper-access.ts'
import { readPodPolicy } from '../../../policy/read/policy-data.ts'
import type { RunningPod } from '../pod-secrets.ts'
import { containerEnvironment } from '../run.ts'

export type ContainerValues = {
  name: string
  /** The variables that hold a secret, with their unsealed values. */
  secrets: Record<string, string>
  /** Only if `helper_access` lists the container. */
  socketFolder?: string
}

export type PodValues = {
  containers: ContainerValues[]
  /** The pod has the setting `helper_access`, without which its helper has no socket for containers. */
  hasHelperAccess: boolean
  /** The simulator's own variables, such as its chain's URL. They replace secrets of the same names. */
  variables: Record<string, string> & { EIGENX_SIMULATOR_ENDPOINT: string }
}

export async function readPodValues(
  pod: RunningPod,
  variables: PodValues['variables'],
): Promise<PodValues> {
  const { initdata } = pod
  const listed = readHelperAccess(initdata.data)
  const socketFolder = dirname(podSocketOf(pod.socketPath))

  const containers: ContainerValues[] = []
  for (const { name } of readPodPolicy(initdata.data)?.containers ?? []) {
    const sealed = await containerEnvironment(initdata, name, undefined)
    const opened = await containerEnvironment(initdata, name, pod)
    const secrets = Object.entries(opened)
      .filter(([variable, value]) => value !== sealed[variable])
      .map(([variable, value]) => [variable, variables[variable] ?? value])
    const access = listed?.includes(name) && { socketFolder }
    containers.push({ name, secrets: Object.fromEntries(secrets), ...access })
  }
  return { containers, hasHelperAccess: listed !== undefined, variables }
}
