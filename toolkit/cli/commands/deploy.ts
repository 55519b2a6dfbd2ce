/** `deploy`. @module */
import { type Command, Option } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import { type Context, collect } from './context.ts'
import { chosenWindow, timeoutArgument, withPublishing, withSending } from './release-options.ts'
import { SECRETS_KEY_OPTION } from './secrets.ts'

export function addDeployCommand(program: Command, { io, exit }: Context): void {
  const command = program
    .command('deploy')
    .description('publish the app in this folder, start its pod, and wait for the pod’s key')
    .option(
      '--image <name>',
      'write this image and its current digest into pod.yaml; CONTAINER=NAME selects a container; repeatable',
      collect,
    )
    .option('--env-file <file>', 'seal the secrets of this .env file first')
    .option('--context <name>', 'kubectl context (default: the current one)')
    .addOption(
      new Option(
        '--state <folder>',
        'state folder of the simulator (default: that of "sim -- COMMAND", else .eigenx-sim)',
      ).conflicts('context'),
    )
    .option(...SECRETS_KEY_OPTION)
    .option(
      '--timeout <seconds>',
      'limit of each wait (default: none for the chain, 600 for the pod)',
      timeoutArgument,
    )
    .option('--verbose', 'print the whole plan, and every finding in full')
  withPublishing(withSending(command))
    .addHelpText(
      'after',
      help(
        'Runs "secrets import", "release prepare", "release publish" and "kubectl apply". An app of the simulator’s network starts in the simulator instead. An image keeps its digest until you pass --image or edit pod.yaml. Safe to repeat after an interruption; without a change, nothing is sent. Without a signer or $ECLOUD_PRIVATE_KEY, ~/.config/eigenx-tee/owner.key signs, or on the simulator its own key. Exit code 1 if a pod gets no key, does not stay up, or is of an earlier release.',
        '$ eigenx-tee deploy --env-file .env',
        '$ eigenx-tee deploy --image registry.example.com/my-app:1.1 --dry-run',
      ),
    )
    .action(async (options, self) => {
      const { runDeploy } = await import('../deploy.ts')
      exit(await runDeploy(io, { ...options, ...chosenWindow(self, options.keepPrevious) }))
    })
}
