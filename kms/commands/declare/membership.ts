/** `kms register`, `deregister` and `leave`. @module */
import type { Command } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import { print } from '../../../sdk/node/terminal.ts'
import { CONFIG, show } from './shared.ts'

const registration = () => import('../registration-actions.ts')

export function addMembershipCommands(kms: Command): void {
  const transacting = (name: string, description: string) =>
    kms
      .command(name)
      .description(description)
      .requiredOption(...CONFIG)
      .option(
        '--key-file <file>',
        'key of the operator’s account (mode 600), if another account pays for EpochLog posts',
      )
      .option('--dry-run', 'send nothing; print the transactions', false)

  transacting('register', 'register this operator in its operator set')
    .option('--metadata-uri <url>', 'for an account that is not yet an EigenLayer operator', '')
    .option(
      '--allocation-delay <blocks>',
      'for an account that is not yet an EigenLayer operator',
      '0',
    )
    .option('--force', 'register even if clients or other operators are not ready', false)
    .addHelpText(
      'after',
      help(
        'Registers the signing key, the account as an operator, and its membership with listen.public_url as its URL. Completed steps are skipped. The node must already respond at that URL; run this again when the URL changes. The AVS may have an allowlist.',
        '$ eigenx-tee kms register --config operator.toml --dry-run',
        '$ eigenx-tee kms register --config operator.toml --key-file ../account.key',
      ),
    )
    .action(async (options) => show((await registration()).register(options, print)))

  transacting('deregister', 'remove this operator from its operator set, after "kms leave"')
    .option('--force', 'deregister even if clients still need its share', false)
    .addHelpText(
      'after',
      help(
        'Refused while the operator is in the active committee. The signing key stays in the key registrar and is reused if the operator returns.',
        '$ eigenx-tee kms leave --config operator.toml',
        '$ eigenx-tee kms deregister --config operator.toml --key-file ../account.key',
      ),
    )
    .action(async (options) => show((await registration()).deregister(options, print)))

  kms
    .command('leave')
    .description('request a reshare without this operator, and report when it may deregister')
    .requiredOption(...CONFIG)
    .option('--hours <n>', 'how long the request is valid', '24')
    .option('--force', 'leave even if clients will lack a threshold of shares for a while', false)
    .option('--require-reshare', 'request nothing if too few members would remain for a reshare')
    .option('--take-back', 'cancel the request', false)
    .option('--check', 'request nothing; exit code 1 while it may not deregister', false)
    .addHelpText(
      'after',
      help(
        'Keep the node running: it takes part in one more reshare. Run "kms deregister" only when this command says so, then stop the node. If the request expires or is cancelled first, the operator rejoins the committee.',
        '$ eigenx-tee kms leave --config operator.toml --hours 48 --require-reshare',
        '$ eigenx-tee kms leave --config operator.toml --check',
      ),
    )
    .action(async (options) => show((await import('../membership-actions.ts')).leave(options)))
}
