/** `network` and `init`. @module */
import { type Command, Option } from '@commander-js/extra-typings'
import type { Address } from '../../../sdk/chain/types.ts'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import { UsageError } from '../../io.ts'
import { addressArgument } from './address.ts'
import { between, type Context } from './context.ts'
import { FROM, KEY_FILE, WEB3SIGNER, WEB3SIGNER_KEY } from './signer-options.ts'

const collect = (value: string, earlier: string[] | undefined): string[] => [
  ...(earlier ?? []),
  value,
]
const collectAddresses =
  (name: string) =>
  (text: string, earlier: Address[] | undefined): Address[] => [
    ...(earlier ?? []),
    addressArgument(name)(text),
  ]

const NETWORK = ['--network <file>', 'network file', 'network.toml'] as const
const OUT = ['--out <file>', 'network file to write', 'network.toml'] as const
const RPC_URL = [
  '--rpc-url <url>',
  'RPC provider; repeatable, a majority must agree (default: $EIGENX_RPC_URLS, else those of the network file)',
  collect,
] as const
const MEASUREMENTS = [
  '--measurements <file>',
  'output of "eigenx-tee measure" for a guest image that passes "image check"; listed as enforcing initdata; repeatable',
  collect,
] as const
const SET = [
  '--set <key=value>',
  'a shared setting of operator.toml, in TOML, such as epoch.reshare_seconds=3600; repeatable',
  collect,
] as const

const BOOTSTRAP_URL = [
  '--bootstrap-url <url>',
  'a lasting name of the network that forwards to current operators, for apps to pin; repeatable',
  collect,
] as const

const RUNTIME_CLASS = [
  '--runtime-class <name>',
  'the RuntimeClass that boots the listed guests (default: the one that --measurements names)',
] as const

const GUEST_HELP = 'its measurements file, or the start of a measurement or name; repeatable'

/** Loaded only when a command runs. */
const loadHandlers = () => import('../network.ts')

/** Adds a command with the options that choose the RPC providers and the signer. */
const signerCommand = (parent: Command, name: string, description: string) =>
  parent
    .command(name)
    .description(description)
    .option(...RPC_URL)
    .option(...KEY_FILE)
    .option(...WEB3SIGNER)
    .option(...WEB3SIGNER_KEY)
    .option(...JSON_OPTION)

/** Adds a command for the owner of an existing network. */
const ownerCommand = (parent: Command, name: string, description: string) =>
  signerCommand(parent, name, description)
    .option(...FROM)
    .option(...NETWORK)

export function addNetworkCommands(program: Command, context: Context): void {
  const network = program
    .command('network')
    .description('deploy and administer an operator set on your own contracts')

  addCreateCommand(network, context)
  addOwnerCommands(network, context)
  addNetworkFileCommands(network, context)
  addInitCommand(program, context)
}

function addCreateCommand(network: Command, { io }: Context): void {
  signerCommand(network, 'create', 'deploy the registries and write the network file')
    .option(...FROM)
    .option(
      '--owner <address>',
      'account or Safe that admits operators (default: the sender)',
      addressArgument('--owner'),
    )
    .option(
      '--operator <address>',
      'allow this operator from the start; repeatable',
      collectAddresses('--operator'),
    )
    .option('--name <text>', 'distinguishes several networks of one owner on one chain', 'default')
    .option(...MEASUREMENTS)
    .option(...SET)
    .option(...BOOTSTRAP_URL)
    .option(...RUNTIME_CLASS)
    .option(
      '--team <url>',
      'also create and register four operators at these URLs, with {n} for 1 to 4, and write their Helm values to team/; your team then holds every share',
    )
    .option('--fund <eth>', 'with --team: the balance to give each operator, for gas', parseEther)
    .option(
      '--account-key <file>',
      'with --team: create the key of each operator’s account in this file, with {n} for its number (default: the signing key is also the account’s)',
    )
    .option(
      '--backup-to <recipient>',
      'with --team: back up shares to this age key; repeatable (default with --image: team, the secrets’ recipients)',
      collect,
    )
    .option(
      '--exact-members',
      'with --team: give shares only to these four operators, until you apply another member list',
    )
    .option(...OUT)
    .addHelpText(
      'after',
      help(
        'Checks the chain and the RPC providers, and prints what founding and a year cost. Then deploys an operator registry, and the EpochLog and app registry if the chain lacks them. The same options always give the same addresses, so the command can be repeated after an interruption. The contracts are unaudited and cannot be upgraded.',
        '$ eigenx-tee network create --rpc-url https://… --key-file ~/.config/eigenx-tee/owner.key --measurements guest.txt',
        "$ eigenx-tee network create --key-file ~/.config/eigenx-tee/owner.key --measurements guest/measurements.toml --team 'https://kms-{n}.example.com' --fund 0.2 --account-key ~/.config/eigenx-tee/accounts/kms-{n}.key",
      ),
    )
    .action(async (options) => (await loadHandlers()).create(io, options))
}

function addOwnerCommands(network: Command, { io }: Context): void {
  ownerCommand(network, 'allow', 'let operators register')
    .argument('<address...>', 'as "kms init" printed it', collectAddresses('<address>'))
    .option('--fund <eth>', 'also top up each account to this balance, for gas', parseEther)
    .addHelpText(
      'after',
      help(
        '$ eigenx-tee network allow 0x… 0x… --fund 0.1 --key-file ~/.config/eigenx-tee/owner.key',
      ),
    )
    .action(async (operators, options) =>
      (await loadHandlers()).administer(io, 'allow', operators, options),
    )

  ownerCommand(network, 'remove', 'take operators off the allowlist and out of the set')
    .argument('<address...>', 'operators', collectAddresses('<address>'))
    .option('--force', 'even if too few operators or key shares remain for a reshare')
    .addHelpText(
      'after',
      help(
        'A removed operator’s share stays valid until the next reshare, which needs four members.',
        '$ eigenx-tee network remove 0x… --key-file ~/.config/eigenx-tee/owner.key',
      ),
    )
    .action(async (operators, options) =>
      (await loadHandlers()).administer(io, 'remove', operators, options),
    )

  ownerCommand(
    network,
    'replace',
    'give the seat of a lost, stolen or retiring operator to a new one',
  )
    .argument('<address>', 'the operator to remove', addressArgument('<address>'))
    .option(
      '--with <address>',
      'an independent operator (default: create one in team/values.yaml, beside the network file)',
      addressArgument('--with'),
    )
    .option('--url <url>', 'of the team’s new operator (default: that of the old one)')
    .option(
      '--account-key <file>',
      'the team’s account keys, with {n} for an operator’s number: creates the new operator’s, and refunds the old one’s if the file is there',
    )
    .option('--fund <eth>', 'the balance to give the new operator, for gas', parseEther)
    .option('--force', 'even if too few operators or key shares remain for a reshare')
    .addHelpText(
      'after',
      help(
        'Changes the registry, the member list of the network file, and team/values.yaml. The ETH of a team’s old operator goes to the owner. The old share stays valid until the reshare: see docs/how-to/replace-an-operator.md. The command can be repeated after an interruption.',
        '$ eigenx-tee network replace 0x… --fund 0.2 --account-key ~/.config/eigenx-tee/accounts/kms-{n}.key --key-file ~/.config/eigenx-tee/owner.key',
      ),
    )
    .action(async (operator, options) => (await loadHandlers()).replace(io, operator, options))

  ownerCommand(network, 'transfer', 'hand the operator registry to another owner')
    .requiredOption('--to <address>', 'the new owner, such as a Safe', addressArgument('--to'))
    .addHelpText(
      'after',
      help(
        'The owner runs it to make the offer, then the recipient to accept. Naming the current owner withdraws an offer.',
        '$ eigenx-tee network transfer --to 0x… --key-file ~/.config/eigenx-tee/owner.key',
      ),
    )
    .action(async (options) =>
      (await loadHandlers()).administer(io, 'transfer', [options.to], options),
    )
}

/** These read or write the network file, and send no transaction. */
function addNetworkFileCommands(network: Command, { io, exit }: Context): void {
  network
    .command('members')
    .description('create, show or change the exact member list of the network file')
    .option(...NETWORK)
    .option(...RPC_URL)
    .option(
      '--add <address...>',
      'list these operators, each with its registered signing key, or else with the key of its own address',
      collectAddresses('--add'),
    )
    .option(
      '--remove <address...>',
      'take these operators off the list',
      collectAddresses('--remove'),
    )
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'A first list starts with the registered operators. Sends nothing. An operator that has adopted the list with "kms apply" deals only to exactly these members.',
        '$ eigenx-tee network members',
        '$ eigenx-tee network members --add 0x…',
      ),
    )
    .action(async (options) => (await loadHandlers()).members(io, options))

  network
    .command('status')
    .description('show how many more share holders may fail; exit code 1 below the threshold')
    .option(...NETWORK)
    .option(...RPC_URL)
    .option(
      '--min-tolerance <n>',
      'exit code 1 unless at least this many may fail',
      between('--min-tolerance', 'a number', 0, 64),
      0,
    )
    .option(
      '--guest <guest>',
      `exit code 1 unless a threshold is known to serve this guest: ${GUEST_HELP}`,
      collect,
    )
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Reads the active epoch of the master key and of each delegation key from the EpochLog, probes every registered operator, and compares its guests and TCB floors with the file. Needs no key and sends no transaction. The exit code is also 1 while a key has no active epoch, or no guest of the file has a threshold. With --min-tolerance 1, exit code 0 means that one operator may restart.',
        '$ eigenx-tee network status --network network.toml',
        '$ eigenx-tee network status --min-tolerance 1',
      ),
    )
    .action(async (options) => exit(await (await loadHandlers()).status(io, options)))

  network
    .command('update')
    .description('record the master public key and bootstrap URLs in the network file')
    .option(...NETWORK)
    .option(...RPC_URL)
    .option(...MEASUREMENTS)
    .option('--retire <guest>', `give this guest an end date: ${GUEST_HELP}`, collect)
    .option('--until <date>', 'with --retire: its last day in UTC, such as 2027-05-01')
    .option(...SET)
    .option(...BOOTSTRAP_URL)
    .option(...RUNTIME_CLASS)
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Verifies the key against the EpochLog and sends nothing. Exit code 1 while the set has no key, unless you only change settings. Operators adopt changed guests with "kms apply".',
        '$ eigenx-tee network update',
        '$ eigenx-tee network update --measurements b.toml --retire a.toml --until 2027-05-01',
      ),
    )
    .action(async (options) => (await loadHandlers()).update(io, options))

  network
    .command('export')
    .description('write the network file of an existing set, from an operator’s configuration')
    .requiredOption('--config <file>', 'operator.toml')
    .option(...OUT)
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Also for sets on EigenLayer’s contracts. RPC URLs that may hold an API key are left out.',
        '$ eigenx-tee network export --config operator.toml',
      ),
    )
    .action(async (options) => (await loadHandlers()).exportFile(io, options))
}

function addInitCommand(program: Command, { io }: Context): void {
  signerCommand(program, 'init', 'write an app’s eigenx.toml and release pins from a network file')
    .argument('[folder]', 'created if missing; only --compose edits an existing app', '.')
    .option(...NETWORK)
    .option('--from <address>', 'the Safe or other wallet that will own the app')
    .option(
      '--image <name>',
      'turn on guarded start and encrypted logs, and write a Deployment of this image unless pod.yaml exists',
    )
    .addOption(
      new Option(
        '--compose <file>',
        'as --image, but write pod.yaml from this Compose file, and say what differs; in an existing app, convert again',
      ).conflicts(['image', 'volume']),
    )
    .option('--env-file <file>', 'with --compose: read this file in place of .env, and seal it')
    .option(
      '--volume <path>',
      'with --image: keep this folder in an encrypted persistent volume',
      collect,
    )
    .option(
      '--https <domain>',
      'serve the app’s port as HTTPS from inside the pod; DOMAIN=PORT names that port',
    )
    .option(
      '--helper-access <container>',
      'let only this container request keys with the SDK, or "none"; repeatable (default with --image or --compose: ask at a terminal)',
      collect,
    )
    .option('--disclose', 'put every release’s settings on chain, so that users can verify the app')
    .option(
      '--no-disclose',
      'keep the settings off chain (default with --image or --compose: ask at a terminal)',
    )
    .option('--name <name>', 'derive the app’s id and Deployment name from this, such as staging')
    .option(
      '--method <name>',
      'pin only this attestation method; repeatable (default: all of the network, except those that trust a cloud’s TPM)',
      collect,
    )
    .option(
      '--project <number>',
      'on Google Cloud: serve only instances of this project; repeatable',
      collect,
    )
    .option('--app-id <id>', 'id of an existing app, in the spelling that its pods use')
    .option(
      '--logs-to <recipient>',
      'encrypt the logs of every release to this age key; repeatable',
      collect,
    )
    .option('--wait', 'wait up to two hours for the DKG, and record its key in the network file')
    .addHelpText(
      'after',
      help(
        'Verifies the master public key against the EpochLog, and sends nothing. Without --name it takes the next app id of your account that is not on chain or in a folder nearby. The default account is that of "deploy".',
        '$ eigenx-tee init --image registry.example.com/my-app:1.0 --helper-access app --disclose',
        '$ eigenx-tee init --compose compose.yaml --helper-access none --disclose',
        '$ eigenx-tee init --compose compose.yaml --env-file .env',
        '$ eigenx-tee init staging --name staging --image registry.example.com/my-app:1.0 --no-disclose',
      ),
    )
    .action(async (folder, options) => (await import('../init.ts')).init(io, folder, options))
}

function parseEther(text: string): bigint {
  const [, whole, fraction = ''] = /^(\d{1,3})(?:\.(\d{1,18}))?$/.exec(text) ?? []
  if (whole === undefined) throw new UsageError('--fund: expected ETH below 1000, such as 0.2')
  return BigInt(whole + fraction.padEnd(18, '0'))
}
