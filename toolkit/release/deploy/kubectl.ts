/** Runs the user's `kubectl`, always with the context that was current at the start. @module */
import { execFile } from 'node:child_process'
import { readEnvironment } from '../../../sdk/environment.ts'
import { UsageError } from '../../io.ts'

const MAX_OUTPUT_BYTES = 64 * 1024 * 1024
const TIMEOUT_MS = 120_000

export type KubectlResult = { isOk: boolean; out: string; err: string }
export type Kubectl = {
  context: string
  run: (args: readonly string[], input?: string) => Promise<KubectlResult>
}

/** @throws UsageError if there is no kubectl or no context */
export async function openKubectl(given: string | undefined): Promise<Kubectl> {
  const context = given ?? (await run(['config', 'current-context'])).out.trim()
  if (context !== '')
    return { context, run: (args, input) => run([...args, `--context=${context}`], input) }
  // In a pod, such as a CI runner, kubectl uses the pod's service account.
  if (given === undefined && readEnvironment('KUBERNETES_SERVICE_HOST'))
    return { context: '(in-cluster)', run }
  throw new UsageError(
    'kubectl has no current context: pass --context, or run "kubectl config use-context"',
  )
}

function run(args: readonly string[], input = ''): Promise<KubectlResult> {
  return new Promise((resolve, reject) => {
    const limits = { maxBuffer: MAX_OUTPUT_BYTES, timeout: TIMEOUT_MS }
    const { stdin } = execFile('kubectl', args, limits, (error, out, err) => {
      if (error?.code === 'ENOENT')
        reject(new UsageError('deploy needs kubectl, which is not on PATH'))
      else
        resolve({
          isOk: error === null,
          out,
          err: err.trim() || (error ? `kubectl ${args[0]} did not finish` : ''),
        })
    })
    // A kubectl that fails early does not read its input.
    stdin?.on('error', () => {}).end(input)
  })
}
