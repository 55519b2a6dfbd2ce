/** `secrets`. @module */
import type { Command } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import type { Context } from './context.ts'

const handlers = () => import('../secrets.ts')

export function addSecretsCommands(program: Command, { io, exit }: Context): void {
  const secrets = program
    .command('secrets')
    .description('manage the sealed secrets of an app’s next release')
  const command = (name: string, description: string) =>
    secrets
      .command(name)
      .description(description)
      .option('--config <file>', 'the pod’s eigenx.toml', 'eigenx.toml')
      .option('--release <folder>', 'release folder', 'release')
      .option(
        '--key <file>',
        'your key to the stored secrets (default: ~/.config/eigenx-tee/secrets-key.json)',
      )

  command('set', 'add or replace a secret')
    .argument('<name>', 'a variable name, or REPOSITORY/TYPE/TAG of a CDH resource')
    .argument('[file]', 'file with the value; - is standard input', '-')
    .option('--app-only', 'serve it only through the SDK, not to the CDH', false)
    .addHelpText(
      'after',
      help(
        'Prints the sealed reference for the pod manifest, which stays the same when the value changes. The agent policy covers it, so run "release prepare" afterwards.',
        '$ printf %s "$DB_PASSWORD" | eigenx-tee secrets set DB_PASSWORD',
      ),
    )
    .action(async (name, file, { appOnly, ...files }) =>
      exit(await (await handlers()).setSecret(io, files, { name, file, appOnly })),
    )

  command('list', 'list secret names and their sealed references')
    .addHelpText('after', help('$ eigenx-tee secrets list'))
    .action(async (files) => exit(await (await handlers()).listSecrets(io, files)))

  command('rm', 'remove a secret')
    .argument('<name>')
    .addHelpText('after', help('$ eigenx-tee secrets rm DB_PASSWORD'))
    .action(async (name, files) => exit(await (await handlers()).removeSecret(io, files, name)))
}
