/** Runs the user's `kubectl`, always with the context that was current at the start. @module */
import { execFile } from 'node:child_process'
import { readEnvironment } from '../../../sdk/environment.ts'
import { UsageError } from '../../io.ts'

const MAX_OUTPUT_BYTES = 64 * 1024 * 1024
const TIMEOUT_MS = 120_000
/** A device code of Entra ID is valid for this long. */
const LOGIN_TIMEOUT_MS = 900_000
/** Text after which kubectl fails within this time is its error, which the caller reports. */
const HOLD_MS = 300
export const TOO_MUCH_OUTPUT: string = `the output has more than ${MAX_OUTPUT_BYTES / 1024 ** 2} MiB`
export const IN_CLUSTER = '(in-cluster)'

export type KubectlResult = { isOk: boolean; out: string; err: string }
export type Kubectl = {
  context: string
  run: (args: readonly string[], input?: string) => Promise<KubectlResult>
}
type Show = (text: string) => void

/**
 * @param show - Gets kubectl's warnings and prompts as they arrive.
 * @throws UsageError if there is no kubectl or no context
 */
export async function openKubectl(given: string | undefined, show: Show): Promise<Kubectl> {
  const context = given ?? (await run(['config', 'current-context'], '', show)).out.trim()
  if (context !== '')
    return { context, run: (args, input) => run([...args, `--context=${context}`], input, show) }
  // In a pod, such as a CI runner, kubectl uses the pod's service account.
  if (given === undefined && readEnvironment('KUBERNETES_SERVICE_HOST'))
    return { context: IN_CLUSTER, run: (args, input) => run(args, input, show) }
  throw new UsageError(
    'kubectl has no current context: pass --context, or run "kubectl config use-context"',
  )
}

function run(
  args: readonly string[],
  input: string | undefined,
  show: Show,
): Promise<KubectlResult> {
  return new Promise((resolve, reject) => {
    let held = ''
    let holding: NodeJS.Timeout | undefined
    let isPrompting = false
    const child = execFile('kubectl', args, { maxBuffer: MAX_OUTPUT_BYTES }, (error, out, err) => {
      clearTimeout(deadline)
      clearTimeout(holding)
      if (error?.code === 'ENOENT')
        return reject(new UsageError('deploy needs kubectl, which is not on PATH'))
      if (error === null && held !== '') show(held)
      const failure =
        error?.code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER'
          ? TOO_MUCH_OUTPUT
          : err.trim() || `kubectl ${args[0]} did not finish`
      resolve({ isOk: error === null, out, err: error === null ? err.trim() : failure })
    })
    const stop = (): void => {
      child.kill()
      // A login plugin may outlive kubectl, and hold the pipes open.
      child.stdout?.destroy()
      child.stderr?.destroy()
    }
    let deadline = setTimeout(stop, TIMEOUT_MS)
    const flush = (): void => {
      show(held)
      held = ''
      holding = undefined
      if (isPrompting) return
      isPrompting = true
      clearTimeout(deadline)
      deadline = setTimeout(stop, LOGIN_TIMEOUT_MS)
    }
    child.stderr?.on('data', (text: string) => {
      held += text
      holding ??= setTimeout(flush, HOLD_MS)
    })
    // A kubectl that fails early does not read its input.
    child.stdin?.on('error', () => {}).end(input)
  })
}
