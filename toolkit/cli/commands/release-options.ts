/** The options that `deploy` and the `release` commands share. @module */
import type { Command, OptionValues } from '@commander-js/extra-typings'
import { MAX_WINDOW_SECONDS } from '../../../sdk/chain/previous-release.ts'
import { JSON_OPTION } from '../../../sdk/node/commands.ts'
import { between, collect, delayArgument } from './context.ts'
import { CHANGE_WALLET } from './release-prepare.ts'
import { FROM, KEY_FILE, WEB3SIGNER, WEB3SIGNER_KEY } from './signer-options.ts'

export const APP_CONTROLLER = [
  '--app-controller <address>',
  'contract that holds the releases (default: operators.app_controller in eigenx.toml)',
] as const

export const RPC_URL = [
  '--rpc-url <url>',
  'RPC provider of the app’s chain; repeatable, a majority must agree (default: $EIGENX_RPC_URLS, else chain.rpc_urls)',
  collect,
] as const
export const NO_PROBE = [
  '--no-probe',
  'do not test the folder’s bootstrap_urls and the operators, if this machine cannot reach them',
] as const

export const timeoutArgument = between('--timeout', 'seconds,', 0, 30 * 86_400)

type AddOptions<Added> = <Args extends unknown[], Own extends OptionValues>(
  command: Command<Args, Own>,
) => Command<Args, Own & Added>

/**
 * Infers the options' types once, for a command without options. For a generic command, the inferred
 * type grows exponentially with the number of options.
 */
const shared = <Added extends OptionValues>(
  add: (command: Command) => Command<[], Added>,
): AddOptions<Added> => add as unknown as AddOptions<Added>

export const withSigner = shared((command) =>
  command
    .option(...KEY_FILE)
    .option(...WEB3SIGNER)
    .option(...WEB3SIGNER_KEY),
)

/** For a command that sends transactions. */
export const withSending = shared((command) =>
  withSigner(command.option(...APP_CONTROLLER).option(...RPC_URL))
    .option(...FROM)
    .option(...JSON_OPTION),
)

/** For a command that replaces the current release. */
export const withPlanning = shared((command) =>
  command
    .option(
      '--keep-previous <hours>',
      'how long pods of the previous release may still start, 0 to 168; a new key generation makes the default 0',
      between('--keep-previous', 'hours,', 0, MAX_WINDOW_SECONDS / 3600),
      24,
    )
    .option('--dry-run', 'print the plan and send nothing; needs no key')
    .option(
      '--remove-secret <name>',
      'accept the loss of a secret that "secrets rm" did not remove; repeatable',
      collect,
    )
    .option('--remove-volume <name>', 'accept that pods lose the data of this persistent volume')
    .option(
      '--weaken-pin <name>',
      'accept that this pin is removed or weakened; repeatable',
      collect,
    )
    .option('--replace-secrets', 'accept secrets that cannot be compared with those on chain')
    .option(...CHANGE_WALLET)
    .option(
      '--allow-unverifiable',
      'accept that "inspect" will fail this release, or that disclosure ends',
    ),
)

/** For a command that publishes a release folder. */
export const withPublishing = shared((command) =>
  withPlanning(command)
    .option(
      '--delay <duration>',
      'timelock for all later releases, such as 48h or 5d, at most 30d; it can never be lowered',
      delayArgument('--delay'),
    )
    .option('--disclose', 'publish the initdata too, for ever, so that users can see what runs')
    .option(...NO_PROBE)
    .option(
      '--replace-app',
      'accept that another app’s folder or another workload replaces this app',
    )
    .option(
      '--allow-host <permission>',
      'accept a new permission for the host, as the plan names it; repeatable',
      collect,
    )
    .option(
      '--trust <recipient>',
      'accept a recipient of the secrets whom the team on chain did not add; repeatable',
      collect,
    )
    .option('--allow-plain-credentials', 'disclose plain values that look like credentials')
    .option('--allow-stale', 'accept undoing changes of a release that this folder has not seen')
    .option(
      '--confirm-app-id <id>',
      'the spelling in use, if the release on chain does not record it',
    ),
)

/** The default must not shorten the window of a release that is already published. */
export const chosenWindow = (
  command: Pick<Command, 'getOptionValueSource'>,
  hours: number,
): { keepPrevious: number | undefined } => ({
  keepPrevious: command.getOptionValueSource('keepPrevious') === 'default' ? undefined : hours,
})
