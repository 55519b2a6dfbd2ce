/** `release rotate`. @module */
import type { Command } from '@commander-js/extra-typings'
import { MAX_GENERATION } from '../../../sdk/crypto/generation.ts'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import { between, type Context } from './context.ts'
import { SECRETS_KEY_OPTION } from './secrets.ts'

type ChainFlags = {
  appController: readonly ['--app-controller <address>', string]
  rpcUrl: readonly ['--rpc-url <url>', string, (url: string, earlier?: string[]) => string[]]
}

export function addRotateCommand(release: Command, { io }: Context, chain: ChainFlags): void {
  release
    .command('rotate')
    .description('give the app a new key generation, and seal its secrets to it')
    .option('--config <file>', 'the pod’s eigenx.toml, which is edited', 'eigenx.toml')
    .option('--release <folder>', 'release folder', 'release')
    .option('--network <file>', 'move the app to this network, which can then read its secrets')
    .option(...SECRETS_KEY_OPTION)
    .option(...chain.appController)
    .option(...chain.rpcUrl)
    .option(
      '--to <generation>',
      'the new generation (default: one above all that eigenx.toml or a release has listed)',
      between('--to', 'a generation,', 1, MAX_GENERATION),
    )
    .option(
      '--mnemonic-file <file>',
      'import this mnemonic for the new generation; - is standard input',
    )
    .option('--derive-mnemonic', 'derive the new generation’s mnemonic instead of importing one')
    .option('--keep-mnemonic', 'keep the imported mnemonic, which the old key opens')
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Reads the app’s releases, and changes local files only. Wallets, TLS keys and storage keys change with the next release; older generations stay listed, so that the app can open its data and move its funds. Replace secrets after this command, not before: until then they are sealed to the old key. An app that moves with --network keeps no older generation: see docs/how-to/move-to-a-new-network.md.',
        '$ eigenx-tee release rotate',
      ),
    )
    .action(async (options) => (await import('../rotate.ts')).rotate(io, options))
}
