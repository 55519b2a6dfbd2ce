/** `release`. @module */
import type { Command } from '@commander-js/extra-typings'
import { MAX_WINDOW_SECONDS } from '../../../sdk/chain/previous-release.ts'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import { between, type Context } from './context.ts'
import { FROM, KEY_FILE, WEB3SIGNER, WEB3SIGNER_KEY } from './signer-options.ts'

const FOLDER = ['[folder]', 'output of "release prepare"', 'release'] as const
const APP_CONTROLLER = [
  '--app-controller <address>',
  'contract that holds the releases (default: operators.app_controller in eigenx.toml)',
] as const

const publishing = () => import('../publish.ts')

export function addReleaseCommands(program: Command, { io, exit }: Context): void {
  const release = program
    .command('release')
    .description('prepare, publish, inspect and roll back releases')

  release
    .command('prepare')
    .description('generate the agent policy, initdata and on-chain pins of a pod')
    .argument('<pod>', 'pod manifest (every image with its digest), or finished initdata')
    .option('--config <file>', 'eigenx.toml to put into the initdata')
    .option('--aa <file>', 'aa.toml of the Attestation Agent')
    .option('--cdh <file>', 'cdh.toml of the Confidential Data Hub')
    .option(
      '--image-config <image=file...>',
      'OCI image configuration, as `skopeo inspect --config` prints it',
    )
    .option('--app-container <name>', 'main container of the release (default: the first)')
    .option('--workload <name>', 'workload to use if the file has several')
    .option('--allow-logs', 'let the host read the containers’ output')
    .option(
      '--with-helper <image>',
      'add this helper image (with digest) as a sidecar, for guest images without the helper',
    )
    .option('--out <folder>', 'write pod.yaml, policy.rego, initdata.toml and release.json there')
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'The pins go into the release’s publicEnv, where operators read them. Deploy the generated manifest: it carries the initdata annotation.',
        '$ eigenx-tee release prepare pod.yaml --config eigenx.toml --out release/',
      ),
    )
    .action(async (pod, options) =>
      exit(await (await import('../release.ts')).prepareReleaseFiles(io, { pod, ...options })),
    )

  release
    .command('app-id')
    .description('print the id that your next app will have, for eigenx.toml')
    .option(...APP_CONTROLLER)
    .option(...KEY_FILE)
    .option(...WEB3SIGNER)
    .option(...WEB3SIGNER_KEY)
    .option('--from <address>', 'the Safe or other wallet that will register the app')
    .option('--config <file>', 'eigenx.toml, with or without an app_id', 'eigenx.toml')
    .addHelpText(
      'after',
      help(
        'Register the app with "release publish" before you ask for the next id.',
        '$ eigenx-tee release app-id --app-controller 0x… --key-file key.hex',
      ),
    )
    .action(async (options) => exit(await (await publishing()).printAppId(io, options)))

  const transacting = (name: string, description: string, text: string) =>
    release
      .command(name)
      .description(description)
      .argument(...FOLDER)
      .option(...APP_CONTROLLER)
      .option(...KEY_FILE)
      .option(...WEB3SIGNER)
      .option(...WEB3SIGNER_KEY)
      .option(...FROM)
      .option(
        '--keep-previous <hours>',
        'how long pods of the previous release may still start, 0 to 168',
        between('--keep-previous', 'hours,', 0, MAX_WINDOW_SECONDS / 3600),
        24,
      )
      .addHelpText(
        'after',
        help(text, `$ eigenx-tee release ${name} release/ --app-controller 0x… --key-file key.hex`),
      )

  for (const [name, description] of [
    ['publish', 'publish the prepared release on chain, creating the app if needed'],
    ['upgrade', 'publish a new release of an existing app'],
  ] as const)
    transacting(
      name,
      description,
      'Sends the missing transactions and waits until operators serve the release. The first release is active once final; the AppController admin may have to confirm later ones. Safe to repeat after an interruption. If the previous release has a vulnerability, use --keep-previous 0 to refuse its pods at once; this also works after the upgrade.',
    ).action(async (folder, options) =>
      exit(await (await publishing()).publishFolder(io, folder, options)),
    )

  transacting(
    'rollback',
    'make the previous release current again',
    'Republishes it, with its secrets, as an upgrade. The folder only identifies the app.',
  ).action(async (folder, options) =>
    exit(await (await publishing()).rollBack(io, folder, options)),
  )

  release
    .command('status')
    .description('show the current and pending releases, and whether pods get their key')
    .argument(...FOLDER)
    .option(...APP_CONTROLLER)
    .addHelpText(
      'after',
      help(
        'Exit code 1 if no pod of the app gets its key.',
        '$ eigenx-tee release status release/ --app-controller 0x…',
      ),
    )
    .action(async (folder, options) =>
      exit(await (await import('../release-status.ts')).showStatus(io, folder, options)),
    )

  release
    .command('grants')
    .description('list who received your app’s key, when and under which release')
    .argument(...FOLDER)
    .option(...KEY_FILE)
    .option(...WEB3SIGNER)
    .option(...WEB3SIGNER_KEY)
    .option(
      '--questions <folder>',
      'if a contract owns the app: folder for the requests that its owners must sign',
    )
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Prints one line per pod start: look for any that are not yours. Exit code 1 if too few operators respond.',
        '$ eigenx-tee release grants release/ --key-file key.hex',
        '$ eigenx-tee release grants release/ --questions questions/    repeat with OPERATOR.sig beside OPERATOR.json',
      ),
    )
    .action(async (folder, options) =>
      exit(await (await import('../grants.ts')).showGrants(io, folder, options)),
    )

  release
    .command('diff')
    .description('show how an upgrade changes what the pod may do')
    .argument('<before>', 'initdata of the older release')
    .argument('<after>', 'initdata of the newer release')
    .addHelpText('after', help('$ eigenx-tee release diff old/initdata.toml release/initdata.toml'))
    .action(async (before, after) =>
      exit(await (await import('../release-diff.ts')).diffReleases(io, before, after)),
    )
}
