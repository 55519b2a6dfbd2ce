/** `secrets`. @module */
import { type Command, Option } from '@commander-js/extra-typings'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import type { Context } from './context.ts'

export const SECRETS_KEY_OPTION = [
  '--key <file>',
  'your secrets key or age identity (default: $EIGENX_SECRETS_KEY, else ~/.config/eigenx-tee/secrets-key.json)',
] as const

const TRUST = [
  '--trust <recipient>',
  'accept a recipient or author whom the known team did not add, or has removed; repeatable',
  (recipient: string, others: string[] = []): string[] => [...others, recipient],
] as const

const handlers = () => import('../secrets.ts')

export function addSecretsCommands(program: Command, { io, exit }: Context): void {
  const secrets = program
    .command('secrets')
    .description('manage the sealed secrets of an app’s next release')
  const command = (name: string, description: string, ...text: string[]) =>
    secrets
      .command(name)
      .description(description)
      .option('--config <file>', 'the pod’s eigenx.toml', 'eigenx.toml')
      .option('--release <folder>', 'release folder', 'release')
      .option(...SECRETS_KEY_OPTION)
      .addHelpText('after', help(...text))
  const setting = (...declaration: Parameters<typeof command>) =>
    command(...declaration)
      .option('--app-only', 'serve it only through the SDK; kept when the value changes')
      .option('--no-app-only', 'make an app-only secret a container variable')
      .addOption(
        new Option(
          '--provider <name>',
          'provider of the sealed reference; eigenx needs guarded start or the CDH plugin',
        ).choices(['kbs', 'eigenx'] as const),
      )
      .option(
        '--allow-empty',
        'accept an empty value; "import" needs this only to erase a sealed value',
      )
      .option(...JSON_OPTION)

  setting(
    'set',
    'add or replace a secret',
    'Prints the sealed reference for the pod manifest, which stays the same when the value changes. A variable loses a byte order mark and, if it is a single line, its line end.',
    '$ printf %s "$DB_PASSWORD" | eigenx-tee secrets set DB_PASSWORD',
  )
    .argument('<name>', 'a variable name, or REPOSITORY/TYPE/TAG of a CDH resource')
    .argument('[file]', 'file with the value; - is standard input', '-')
    .option('--raw', 'store a variable byte for byte')
    .action(async (name, file, options) => (await handlers()).setSecret(io, name, file, options))

  setting(
    'import',
    'add or replace all variables of a .env file',
    'Values are read as dotenv reads them. If any line is invalid, nothing is imported. The owner’s key and runtime settings such as NODE_OPTIONS are skipped and named.',
    '$ eigenx-tee secrets import .env --app-only',
  )
    .argument('<file>', '.env file; - is standard input')
    .action(async (file, options) => (await handlers()).importSecrets(io, file, options))

  command('list', 'list secret names and their sealed references', '$ eigenx-tee secrets list')
    .option(...JSON_OPTION)
    .action(async (options) => (await handlers()).listSecrets(io, options))

  command(
    'rm',
    'remove a secret',
    'The next upgrade removes it from the app.',
    '$ eigenx-tee secrets rm DB_PASSWORD',
  )
    .argument('<name>')
    .action(async (name, files) => (await handlers()).removeSecret(io, files, name))

  command(
    'reseal',
    'encrypt the secrets to the app_id and master public key now in eigenx.toml',
    '$ eigenx-tee secrets reseal',
  )
    .option(...TRUST)
    .action(async (files) => (await handlers()).reseal(io, files))

  command(
    'merge',
    'combine the versions of the secrets that a git merge left in the folder',
    'Commit the result, so that jobs without a secrets key can publish. Exit code 1 if both branches changed the same secret: set or remove it.',
    '$ eigenx-tee secrets merge',
  )
    .option(...TRUST)
    .option('--accept-unsigned', 'accept an unsigned version whose origin cannot be verified')
    .action(async (files) => exit(await (await handlers()).merge(io, files)))

  command(
    'upgrade',
    'sign an unsigned secrets file',
    'You vouch for its values and recipients, so check its history first. Every command that changes the secrets also upgrades them. Earlier versions cannot read the result.',
    '$ eigenx-tee secrets upgrade',
  ).action(async (files) => exit(await (await handlers()).merge(io, files)))

  secrets
    .command('public-key')
    .description('print your age recipient, creating a secrets key if you have none')
    .option(...SECRETS_KEY_OPTION)
    .addHelpText('after', help('$ eigenx-tee secrets public-key --key ci-key.json'))
    .action(async ({ key }) => (await handlers()).printPublicKey(io, key))

  command(
    'recipients',
    'list the keys that can read and change the secrets',
    '$ eigenx-tee secrets recipients',
  ).action(async (files) => (await handlers()).listRecipients(io, files))

  command(
    'add-recipient',
    'let a teammate or CI job read and change the secrets',
    '$ eigenx-tee secrets add-recipient age1…',
  )
    .argument('<recipient>', 'output of their "secrets public-key", or another age recipient')
    .action(async (recipient, files) => (await handlers()).addRecipient(io, files, recipient))

  command(
    'remove-recipient',
    'exclude a recipient from future versions of the secrets',
    'Their key still opens earlier versions of secrets.jwe, so rotate the values. Then deploy a release, which ends their access to new logs, and records the removal for jobs without a key.',
    '$ eigenx-tee secrets remove-recipient age1…',
  )
    .argument('<recipient>')
    .action(async (recipient, files) => (await handlers()).removeRecipient(io, files, recipient))
}
