/** `logs`. @module */
import type { Command } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import type { Context } from './context.ts'
import { SECRETS_KEY_OPTION } from './secrets.ts'

export function addLogsCommand(program: Command, { io, exit }: Context): void {
  program
    .command('logs')
    .description('decrypt the logs of a pod that was prepared with --logs-to')
    .argument(
      '[file]',
      'output of kubectl logs, or an export of a log store as text, JSON or CSV; - is standard input',
      '-',
    )
    .option(...SECRETS_KEY_OPTION)
    .option(
      '--wallet',
      'print only the wallet’s verified addresses; exit code 1 without a valid proof',
    )
    .option(
      '--release <folder>',
      'the release against which the wallet’s proof is verified',
      'release',
    )
    .addHelpText(
      'after',
      help(
        'Each record keeps its time and pod, repeated records are printed once, and lines that are not encrypted pass unchanged. Gaps and the wallet’s verified addresses are reported on standard error. Exit code 1 if a line cannot be decrypted, or if the input has only other lines.',
        '$ kubectl logs wallet --all-containers --prefix --follow | eigenx-tee logs',
        '$ kubectl logs deployment/wallet --all-containers | eigenx-tee logs --wallet',
        '$ kubectl logs wallet --previous --timestamps | eigenx-tee logs --key identity.txt',
      ),
    )
    .action(async (file, options) =>
      exit(await (await import('../logs.ts')).decryptLogs(io, file, options)),
    )
}
