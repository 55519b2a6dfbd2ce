/** `sim run`: a local command with the environment of one of the simulated pod's containers. @module */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { fillText } from '../../helper/containers/fill.ts'
import { trimVariable } from '../../helper/containers/marked.ts'
import { podSocketOf } from '../../helper/containers/pod-socket.ts'
import { listFilledVariables, readGuardTable } from '../../policy/guard-table.ts'
import { readHelperAccess } from '../../policy/helper-access.ts'
import { readPodPolicy } from '../../policy/read/policy-data.ts'
import type { Initdata } from '../../policy/types.ts'
import { systemReason, UsageError } from '../io.ts'
import { callSimulator, type EnvironmentRoute } from './control.ts'
import type { Pod } from './machine.ts'
import { asUsageError, openReference, type RunningPod, readGuardSecrets } from './pod-secrets.ts'

/** A container's values of these would be wrong on this machine. */
export const LOCAL: readonly string[] = ['PATH', 'HOME']

/**
 * The variables that the agent policy fixes, with sealed values opened as a guest opens them.
 * @param container - Empty for the first.
 * @param pod - Without it, sealed values stay sealed.
 */
export async function containerEnvironment(
  initdata: Initdata,
  container: string,
  pod: RunningPod | undefined,
): Promise<Record<string, string>> {
  const { containers } = readPodPolicy(initdata.data) ?? {}
  if (containers === undefined)
    throw new UsageError('the pod’s agent policy is not one that "release prepare" wrote')
  const found = containers.find(({ name }) => container === '' || name === container)
  if (found === undefined)
    throw new UsageError(
      `no such container; the pod has ${containers.map(({ name }) => name).join(', ')}`,
    )
  const variables: Record<string, string> = {}
  for (const entry of found.env) {
    const [, name = '', value = ''] = /^([^=]*)=(.*)$/s.exec(entry) ?? []
    variables[name] = pod && value.startsWith('sealed.') ? await openReference(pod, value) : value
  }
  const secrets = pod && (await readGuardSecrets(pod, found.name))
  const guarded = readGuardTable(initdata.data)?.get(found.name)
  try {
    if (guarded && secrets)
      for (const entry of listFilledVariables(guarded))
        variables[entry.variable] = fillText(variables[entry.variable] ?? '', entry, secrets)
  } catch (error) {
    throw asUsageError(error)
  }
  for (const { name, secret } of guarded?.variables ?? [])
    variables[name] = secrets?.get(secret) ?? `sealed.${secret}`
  // kata-agent trims the value of every variable.
  return Object.fromEntries(
    Object.entries(variables).flatMap(([name, value]) =>
      LOCAL.includes(name) ? [] : [[name, trimVariable(value)]],
    ),
  )
}

/**
 * Where a container's SDK would connect in a guest. With `helper_access`, a listed container has the
 * containers' socket, and any other has only the port.
 * @param container - Empty for the first.
 */
export function containerEndpoint(
  { initdata: { data }, socketPath, url = '' }: Pick<Pod, 'initdata' | 'socketPath' | 'url'>,
  container: string,
): string {
  const listed = readHelperAccess(data)
  if (listed === undefined) return socketPath
  const name = container || readPodPolicy(data)?.containers[0]?.name
  return listed.some((one) => one === name) ? podSocketOf(socketPath) : url
}

/** @throws UsageError */
export async function readEnvironment(
  state: string,
  route: EnvironmentRoute,
  container: string,
): Promise<Record<string, string>> {
  const { isOk, text } = await callSimulator(state, route, container)
  if (!isOk) throw new UsageError(text)
  return JSON.parse(text)
}

/** @returns The command's exit status, as a shell reports it. @throws UsageError */
export async function runCommand(
  [program = '', ...args]: readonly string[],
  variables: Readonly<Record<string, string | undefined>>,
): Promise<number> {
  const child = spawn(program, args, {
    stdio: 'inherit',
    // biome-ignore lint/style/noProcessEnv: the command inherits the caller's environment
    env: { ...process.env, ...variables },
  })
  const forward = (signal: NodeJS.Signals): void => {
    // A terminal sends Ctrl-C to the command itself, and a second one would cut its shutdown short.
    if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal)
  }
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
  for (const signal of signals) process.on(signal, forward)
  try {
    await once(child, 'exit')
    return child.exitCode ?? 128 + constants.signals[child.signalCode ?? 'SIGKILL']
  } catch (cause) {
    throw new UsageError(`cannot run ${program}: ${systemReason(cause)}`)
  } finally {
    for (const signal of signals) process.off(signal, forward)
  }
}
