/** Shows in bash's prompt that the shell runs beside the simulator. Pure. @module */
import { basename } from 'node:path'

/** `.bashrc` replaces an inherited `PS1`, but bash runs `PROMPT_COMMAND` before every prompt. */
export function markPrompt([program = '', ...args]: readonly string[]): Record<string, string> {
  const isShell = basename(program) === 'bash' && args.length === 0
  return isShell ? { PROMPT_COMMAND: 'case $PS1 in "(sim) "*) ;; *) PS1="(sim) $PS1" ;; esac' } : {}
}
