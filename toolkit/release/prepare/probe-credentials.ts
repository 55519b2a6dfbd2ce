/** Keeps the credential in a probe's command out of the findings, which reach terminals and CI logs. Pure. @module */
import type { Finding, Initdata } from '../../../policy/types.ts'
import { listPlainValues } from '../folder/plain-values.ts'

const BEFORE_COMMAND = ', the first '

const quotesCommand = ({ code }: Finding): boolean => code === 'EXEC_ALLOWED'

/** No finding quotes a command if the plan would hide one of the pod's probes or hooks. */
export function omitProbeCredentials(
  findings: readonly Finding[],
  initdata: Initdata,
): readonly Finding[] {
  const hasCredential =
    findings.some(quotesCommand) &&
    listPlainValues(initdata).some(({ name, credential }) => credential && name.includes('.exec['))
  if (!hasCredential) return findings
  return findings.map((one) =>
    quotesCommand(one) ? { ...one, message: `${one.message.split(BEFORE_COMMAND)[0]}.` } : one,
  )
}
