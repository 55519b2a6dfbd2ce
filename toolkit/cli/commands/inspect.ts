/** `inspect`. @module */

import type { Command } from '@commander-js/extra-typings'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import { addressArgument } from './address.ts'
import { type Context, collect, delayArgument } from './context.ts'
import { addCloudRoots } from './roots.ts'

export function addInspectCommand(program: Command, { io, exit }: Context): void {
  const command = program
    .command('inspect')
    .description('verify somebody’s app: its code, source, history, owner and TLS key')
    .argument('<target>', 'the app’s https URL, or its app id')
    .option('--network <file>', 'network file, from a source that you trust', 'network.toml')
    .option(
      '--rpc-url <url>',
      'RPC provider; repeatable, a majority must agree (default: $EIGENX_RPC_URLS, else those of the network file)',
      collect,
    )
    .option('--app <id>', 'require that the URL is this app', addressArgument('--app'))
    .option('--wallet <address>', 'require that the app proves this address; repeatable', collect)
    .option(
      '--repo <url>',
      'require that every release that had the key was built from this GitHub repository; repeatable, for any of them',
      collect,
    )
    .option(
      '--min-delay <duration>',
      'require that upgrades wait this long, such as 48h',
      delayArgument('--min-delay'),
    )
    .option(
      '--strict',
      'review every setting that is not an attested image’s own, and exit with code 0 only for "Verified"',
    )
    .option(
      '--accept <hash>',
      'accept a review that you have read; with --strict, the report then shows only later changes; repeatable',
      collect,
    )
    .option('--since <file>', 'exit with code 1 on any change since this output of --json')
    .option('--initdata <file>', 'initdata that a release does not disclose; repeatable', collect)
    .option('--bundle <file>', 'Sigstore bundle, instead of the registries’; repeatable', collect)
    .option('--sigstore-root <file>', 'trust this trusted_root.json INSTEAD of the embedded one')
    .option('--snp-roots <file>', 'trust these roots INSTEAD of AMD’s: for devnets only')
    .option('--tdx-roots <file>', 'trust these roots INSTEAD of Intel’s: for devnets only')
    .option('--html <file>', 'also write the report as a self-contained page')
    .option(...JSON_OPTION)
    .option('--verbose', 'also print the accepted settings, the releases and the operators')
    .addHelpText(
      'after',
      help(
        'Each check is passed, failed or unknown; one that depends on a review says "review", and then "accepted". Exit code 0 means that none failed, that the chain was read whole, and that the URL and everything you required passed. Without --strict, other checks may still be unknown.',
        '$ eigenx-tee inspect https://app.example.com --strict --app 0x… --repo https://github.com/acme/app --min-delay 48h',
        '$ eigenx-tee inspect 0x… --strict --accept HASH --json > seen.json',
        '$ eigenx-tee inspect 0x… --strict --accept HASH --since seen.json',
      ),
    )
    .action(async (target, options) =>
      exit(await (await import('../inspect.ts')).inspect(io, target, options)),
    )
  addCloudRoots(command)
}
