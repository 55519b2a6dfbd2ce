/** `kms serve`, `status`, `apply`, `init`, `doctor` and `deploy-log`. @module */

import { type Command, Option } from '@commander-js/extra-typings'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import { runtimeWarning } from '../../../sdk/node/runtime.ts'
import { print } from '../../../sdk/node/terminal.ts'
import { CONFIG, show } from './shared.ts'

const collect = (value: string, earlier: string[] | undefined): string[] => [
  ...(earlier ?? []),
  value,
]

export function addOperatorCommands(kms: Command): void {
  kms
    .command('serve')
    .description('run an operator until SIGTERM or Ctrl-C')
    .requiredOption(...CONFIG)
    .option(
      '--register',
      'for a first start: run "kms register" once listening, and stop if it fails',
    )
    .option(
      '--watch <file>',
      'if --config is a copy, as under systemd: read this original instead, if it exists',
    )
    .addHelpText(
      'after',
      help(
        'Logs one JSON line per event on standard output: "listening" once requests are served, and "audit" for each decision (with every check at log level debug). A replaced operator.toml is reloaded, as it is at SIGHUP. SIGTERM drains requests in progress and exits 0.',
        '$ eigenx-tee kms serve --config /etc/eigenx/operator.toml',
      ),
    )
    .action(async ({ config, register, watch }) =>
      show((await import('../serve.ts')).serve(config, register, watch)),
    )

  kms
    .command('status')
    .description('check whether a running operator can serve keys; exit code 1 if not')
    .option('--config <file>', 'operator.toml of a local operator')
    .option('--url <url>', 'base URL of any operator')
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        '$ eigenx-tee kms status --url https://operator-3.example',
        '$ eigenx-tee kms status --config operator.toml --json | jq .finality',
      ),
    )
    .action(async (options) => show((await import('../status-actions.ts')).showStatus(options)))

  kms
    .command('apply')
    .description(
      'adopt the guests, TCB floors and member list of a network file, without a restart',
    )
    .argument('<network>', 'network file, from a source that you trust')
    .requiredOption(...CONFIG)
    .option('--dry-run', 'only print the changes')
    .option('--yes', 'also apply changes that admit more, and changes of the member list')
    .option('--no-wait', 'only rewrite the file, as before "helm upgrade"')
    .option('--url <url>', 'where the operator responds (default: its listen address)')
    .option('--timeout <seconds>', 'how long to wait for the operator', '30')
    .addHelpText(
      'after',
      help(
        'Prints the differences, rewrites [attestation] and epoch.exact_members of operator.toml, and waits until the operator reports the new policy. Your folders and sources of certificates and collateral stay; comments inside those sections do not. It refuses a file of another chain, contract or master key.',
        '$ eigenx-tee kms apply network.toml --config operator.toml --dry-run',
        '$ eigenx-tee kms apply network.toml --config operator.toml',
      ),
    )
    .action(async (network, options) =>
      show((await import('../apply.ts')).applyNetwork(network, options, print)),
    )

  kms
    .command('init')
    .description('generate a signing key, a store key and operator.toml')
    .argument('<folder>', 'created if missing; no file is overwritten')
    .addOption(
      new Option('--curve <name>', 'curve of the operator set in its key registrar')
        .choices(['ecdsa', 'bn254'] as const)
        .default('ecdsa' as const),
    )
    .option(
      '--network <name>',
      'a network file, the operator.toml of a member, or mainnet or sepolia for EigenLayer’s contracts',
      'mainnet',
    )
    .option(
      '--account-key <file>',
      'create the key of the operator’s account in this file, outside the folder (default: a key in the folder is also the account’s)',
    )
    .option('--public-url <url>', 'where pods and the other operators reach this one')
    .option(
      '--rpc-url <url>',
      'RPC provider; repeatable (default with a network file: $EIGENX_RPC_URLS, else the file’s)',
      collect,
    )
    .option('--backup-to <recipient>', 'age public key for automatic backups; repeatable', collect)
    .addOption(
      new Option(
        '--deploy <target>',
        'set paths and listen addresses for the systemd unit or the Helm chart',
      )
        .choices(['local', 'systemd', 'kubernetes'] as const)
        .default('local' as const),
    )
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Key files get mode 600. The signing key is secp256k1, or BN254 with --curve bn254, in which case a separate secp256k1 key pays for transactions. "kms register" registers the signing key. Back up these keys: the store cannot be opened without them.',
        '$ eigenx-tee kms init ./operator --account-key account.key --network network.toml --public-url https://kms.example',
        '$ eigenx-tee kms init ./operator --account-key account.key --network sepolia && $EDITOR ./operator/operator.toml',
        '$ eigenx-tee kms init ./operator --account-key account.key --curve bn254',
      ),
    )
    .action(async (folder, options) => {
      const warn = (line: string): void => void process.stderr.write(`${line}\n`)
      await show((await import('../init.ts')).initFolder(folder, options, warn))
    })

  kms
    .command('doctor')
    .description('check every setup step; exit code 1 until this operator can serve pods')
    .requiredOption(...CONFIG)
    .option('--timeout <seconds>', 'repeat the checks for at most this long, until they pass', '0')
    .addHelpText(
      'after',
      help(
        'Checks RPC providers, the contracts, ETH for gas, the process, registration, the key share and the guest images, and names the next step with its cost or duration. Changes nothing.',
        '$ eigenx-tee kms doctor --config operator.toml',
      ),
    )
    .action(async ({ config, timeout }) => {
      const outdated = runtimeWarning()
      if (outdated !== undefined) print(`warn ${outdated}`)
      await show((await import('../doctor-actions.ts')).runDoctor(config, print, timeout))
    })

  kms
    .command('deploy-log')
    .description('deploy the EpochLog contract on a chain that has none')
    .requiredOption(...CONFIG)
    .addHelpText(
      'after',
      help(
        'The operator’s account pays. One EpochLog serves all operator sets of a chain. It has no owner, and the same address on every chain.',
        '$ eigenx-tee kms deploy-log --config operator.toml',
      ),
    )
    .action(async ({ config }) => show((await import('../doctor-actions.ts')).deployLog(config)))
}
