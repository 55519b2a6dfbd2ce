/** `release`. @module */
import type { Command } from '@commander-js/extra-typings'
import { help, JSON_OPTION } from '../../../sdk/node/commands.ts'
import { addressArgument } from './address.ts'
import type { Context } from './context.ts'
import {
  APP_CONTROLLER,
  chosenWindow,
  NO_PROBE,
  RPC_URL,
  timeoutArgument,
  withPlanning,
  withPublishing,
  withSending,
  withSigner,
} from './release-options.ts'
import { addPrepareCommand, addRehearseCommand } from './release-prepare.ts'
import { addRotateCommand } from './release-rotate.ts'

const FOLDER = ['[folder]', 'output of "release prepare"', 'release'] as const
const NETWORK = [
  '--network <file>',
  'network file (default: network.toml, unless --app-controller is given)',
] as const
const DRAFT_CONFIG = [
  '--config <file>',
  'eigenx.toml, with or without an app_id',
  'eigenx.toml',
] as const

const publishing = () => import('../publish.ts')

export function addReleaseCommands(program: Command, { io, exit }: Context): void {
  const release = program
    .command('release')
    .description('prepare, publish, inspect and roll back releases')
    .hook('preAction', async (_, command) => {
      if (!command.options.some(({ long }) => long === '--rpc-url')) return
      const { readDefaultProviders } = await import('../default-providers.ts')
      command.setOptionValue('defaultProviders', await readDefaultProviders(io))
    })

  addPrepareCommand(release, { io, exit })
  addRehearseCommand(release, { io, exit })
  addRotateCommand(release, { io, exit }, { appController: APP_CONTROLLER, rpcUrl: RPC_URL })
  addConfigCommands(release, { io, exit })
  addPublishingCommands(release, { io, exit })
  addOwnerCommands(release, { io, exit })
  addReadingCommands(release, { io, exit })
}

function addConfigCommands(release: Command, { io, exit }: Context): void {
  withSigner(release.command('app-id'))
    .description('print the id that your next app will have, for eigenx.toml')
    .option(...APP_CONTROLLER)
    .option('--from <address>', 'the Safe or other wallet that will register the app')
    .option('--name <name>', 'derive the id from this name, such as staging')
    .option(...DRAFT_CONFIG)
    .option(...RPC_URL)
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Without --name, register the app with "release publish" before you request the next id.',
        '$ eigenx-tee release app-id --app-controller 0x… --key-file ~/.config/eigenx-tee/owner.key',
      ),
    )
    .action(async (options) => exit(await (await publishing()).printAppId(io, options)))

  release
    .command('master-key')
    .description('print the master public key that the EpochLog certifies, for eigenx.toml')
    .option(...DRAFT_CONFIG)
    .option(...RPC_URL)
    .option(...JSON_OPTION)
    .addHelpText('after', help('$ eigenx-tee release master-key --rpc-url https://…'))
    .action(async (options) => exit(await (await publishing()).printMasterKey(io, options)))
}

function addPublishingCommands(release: Command, { io, exit }: Context): void {
  const transacting = (name: string, description: string, text: string) =>
    withSending(release.command(name))
      .description(description)
      .argument(...FOLDER)
      .option(
        '--timeout <seconds>',
        'after sending, wait at most this long, then exit with code 1 (default: no limit)',
        timeoutArgument,
      )
      .addHelpText(
        'after',
        help(
          text,
          `$ eigenx-tee release ${name} release/ --key-file ~/.config/eigenx-tee/owner.key`,
        ),
      )

  for (const [name, description] of [
    ['publish', 'publish the prepared release on chain, creating the app if needed'],
    ['upgrade', 'publish a new release of an existing app'],
  ] as const)
    withPublishing(
      transacting(
        name,
        description,
        'Prints what changes on chain, sends the missing transactions and waits until operators serve the release. The first release is active once final; later ones may need confirmation. If the app has a delay, an upgrade exits with code 1 while it is timelocked, and the same command confirms it afterwards; with a --timeout longer than the delay, one run does both. The default account is that of "deploy". Safe to repeat after an interruption. If the previous release has a vulnerability, use --keep-previous 0 to refuse its pods at once; this also works after the upgrade.',
      ),
    ).action(async (folder, options, command) => {
      const chosen = {
        ...options,
        ...chosenWindow(command, options.keepPrevious),
        mayBeNew: name === 'publish',
      }
      exit(await (await publishing()).changeApp(io, 'publish', folder, chosen))
    })

  withPlanning(
    transacting(
      'rollback',
      'withdraw a pending upgrade, or make the previous release current again',
      'Republishes that release, with its secrets, as an upgrade. The folder only identifies the app.',
    ),
  )
    .option('--to <id>', 'the release to return to; required if it was left without a window')
    .action(async (folder, options, command) => {
      const chosen = { ...options, ...chosenWindow(command, options.keepPrevious) }
      exit(await (await publishing()).changeApp(io, 'rollback', folder, chosen))
    })

  for (const [name, description, text] of [
    [
      'stop',
      'make operators refuse all pods of the app',
      'Takes effect with the next block. Running pods keep their keys.',
    ],
    [
      'start',
      'let a stopped app get its key again',
      'Takes effect once final. The app keeps its wallet.',
    ],
  ] as const)
    transacting(name, description, text).action(async (folder, options) =>
      exit(await (await publishing()).changeApp(io, name, folder, options)),
    )
}

function addOwnerCommands(release: Command, { io, exit }: Context): void {
  withSending(release.command('transfer'))
    .description('hand the app to another account; it keeps its id, keys and delay')
    .argument(...FOLDER)
    .requiredOption('--to <address>', 'the new owner, such as a Safe', addressArgument('--to'))
    .addHelpText(
      'after',
      help(
        'The owner runs it to make the offer, then the recipient to accept, once the app’s delay has passed. Naming the current owner withdraws an offer. Needs the registry of "network create".',
        '$ eigenx-tee release transfer release/ --to 0x… --key-file ~/.config/eigenx-tee/owner.key',
      ),
    )
    .action(async (folder, options) =>
      exit(await (await publishing()).handOver(io, folder, options)),
    )

  withSending(release.command('cancel'))
    .description('cancel the app’s pending upgrade and pending transfer')
    .argument(...FOLDER)
    .option('--upgrade', 'cancel only the upgrade')
    .option('--transfer', 'cancel only the transfer')
    .addHelpText(
      'after',
      help(
        'The owner runs it before the app’s delay has passed. The current release stays current. Cancelling an upgrade needs version 2 of the app registry.',
        '$ eigenx-tee release cancel release/ --key-file ~/.config/eigenx-tee/owner.key',
      ),
    )
    .action(async (folder, options) => exit(await (await publishing()).cancel(io, folder, options)))
}

function addReadingCommands(release: Command, { io, exit }: Context): void {
  release
    .command('status')
    .description('show the releases, owner and delay, and whether pods get their key')
    .argument('[folder]', 'output of "release prepare", or an app id', 'release')
    .option(NETWORK[0], `with an app id: ${NETWORK[1]}`)
    .option(...APP_CONTROLLER)
    .option(...RPC_URL)
    .option(
      '--check',
      'exit with code 1 unless this folder is the newest release that operators serve, a threshold is ready and serves a guest that it pins (if too few respond, only with the setting strict), one of its bootstrap_urls works, and its pod.yaml matches the release',
    )
    .option(
      '--manifest <file>',
      'check these pods instead of pod.yaml, such as the output of "kubectl get"; - for standard input',
    )
    .option('--refuse-secrets', 'check, and also fail if the manifest holds a Kubernetes Secret')
    .option(...NO_PROBE)
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Exit code 1 if no pod of the app gets its key. With an app’s id, the command needs no folder.',
        '$ eigenx-tee release status release/ --app-controller 0x…',
        '$ kubectl get pods -o yaml | eigenx-tee release status release/ --check --manifest -',
        '$ eigenx-tee release status 0x… --network network.toml',
      ),
    )
    .action(async (folder, options) =>
      exit(await (await publishing()).showStatus(io, folder, options)),
    )

  release
    .command('apps')
    .description('list the apps that an account owns')
    .argument('<account>', 'the owner’s address', addressArgument('the account'))
    .option(...NETWORK)
    .option(
      APP_CONTROLLER[0],
      'contract that holds the releases (default: that of the network file)',
    )
    .option(...RPC_URL)
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Named and transferred apps are found by their events, so they need RPC providers that keep old events.',
        '$ eigenx-tee release apps 0x… --network network.toml',
      ),
    )
    .action(async (account, options) =>
      exit(await (await publishing()).showApps(io, account, options)),
    )

  withSigner(release.command('grants'))
    .description('list who received your app’s key, and why recent requests were refused')
    .argument(...FOLDER)
    .option(...RPC_URL)
    .option(
      '--questions <folder>',
      'if a contract is the app’s admin: folder for the requests that its owners must sign',
    )
    .option(...JSON_OPTION)
    .option('--details', 'with --json: an object that also has refusals and completeSince')
    .addHelpText(
      'after',
      help(
        'A current admin of the app must sign. Prints one line per pod start: look for any that are not yours. Also prints since when the list is complete; exit code 1 if too few operators respond. With --questions, save each signature as OPERATOR.sig beside OPERATOR.json, and repeat the command.',
        '$ eigenx-tee release grants release/ --key-file ~/.config/eigenx-tee/owner.key',
        '$ eigenx-tee release grants release/ --questions questions/',
      ),
    )
    .action(async (folder, options) =>
      exit(await (await import('../grants.ts')).showGrants(io, folder, options)),
    )

  release
    .command('diff')
    .description('show how an upgrade changes what the pod may do')
    .argument('<before>', 'folder or initdata of the older release')
    .argument('<after>', 'folder or initdata of the newer release')
    .option(...JSON_OPTION)
    .addHelpText(
      'after',
      help(
        'Between two folders, pins and secret names are compared too.',
        '$ eigenx-tee release diff old/ release/',
      ),
    )
    .action(async (before, after, { json }) =>
      exit(await (await import('../release.ts')).printDiff(io, before, after, json)),
    )
}
