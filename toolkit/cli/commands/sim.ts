/** `demo` and `sim`. @module */

import { resolve } from 'node:path'
import { type Command, type CommandUnknownOpts, Option } from '@commander-js/extra-typings'
import { help } from '../../../sdk/node/commands.ts'
import { PLATFORM_ROWS } from '../../../sdk/wire/platforms.ts'
import type { ExitCode } from '../../io.ts'
import { between, type Context, VERBOSE_OPTION } from './context.ts'

const RUNNING_STATE = [
  '--state <folder>',
  'state folder of the running simulator (default: that of "sim -- COMMAND", else .eigenx-sim)',
] as const
const operatorCount = between('--operators', 'a number', 2, 30)
const teeOption = () =>
  new Option('--tee <name>', 'simulated TEE: AMD SEV-SNP or Intel TDX')
    .choices(['snp', 'tdx'] as const)
    .default('snp' as const)

type Control = Parameters<typeof import('../../sim/control.ts').commandSimulator>[2]
/** Resolves with the state folder of the running simulator. */
type FindState = () => Promise<string>

export function addSimCommands(program: Command, context: Context): void {
  addDemoCommand(program, context)
  const sim = addSimCommand(program, context)

  // In "sim run --state X", Commander gives --state to `sim`, which has that option too.
  // So the subcommands read it from `sim`, and look for the folder if it was not given.
  const findRunningState = async (): Promise<string> =>
    sim.getOptionValueSource('state') === 'default'
      ? (await import('../../sim/find-state.ts')).chooseState(context.io)
      : sim.opts().state
  addRunCommand(sim, context, findRunningState)
  addControlCommands(sim, context, findRunningState)
}

function addDemoCommand(program: Command, { io, exit }: Context): void {
  program
    .command('demo')
    .description('run the whole system on a devnet, attacks included, and check every result')
    .option('--operators <n>', 'number of operators, 2 to 30', operatorCount, 4)
    .addOption(teeOption())
    .addHelpText(
      'after',
      help(
        'Starts an EVM node, the operators and a pod on loopback, prints what each verified, and stops them. Exit code 1 on any unexpected result.',
        '$ eigenx-tee demo --operators 5',
      ),
    )
    .action(async (options) => exit(await (await import('../../sim/demo.ts')).runDemo(io, options)))
}

function addSimCommand(program: Command, { io, exit }: Context) {
  const sim = program
    .command('sim')
    .description('simulate your pod on a local devnet, and run your app beside it')
    .argument(
      '[command...]',
      'after --: run this with the pod’s variables and keys, and end with it',
    )
    .usage('[options] [-- command...]')
    .option(
      '--pod <file>',
      'pod manifest (default: the one last used with this state, else a demo pod)',
    )
    .option('--workload <name>', 'workload to use if the file has several')
    .option('--secrets <file>', '.env file with secrets for the app and for sealed variables')
    .option('--state <folder>', 'keeps chain, operators and keys between runs', '.eigenx-sim')
    .option('--operators <n>', 'number of operators of a new devnet, 2 to 30', operatorCount, 3)
    .option(
      '--port <number>',
      'also serve the helper’s API on this loopback port, as a guest does on 8010',
      between('--port', 'a port', 1, 65_535),
    )
    .option(...VERBOSE_OPTION)
    .addOption(new Option('--socket <path>', 'deprecated: path of the helper socket').hideHelp())
    .addOption(
      new Option(
        '--tee <name>',
        'simulated TEE: AMD SEV-SNP or Intel TDX on bare metal, or a cloud',
      )
        .choices(PLATFORM_ROWS.map(({ shortName }) => shortName))
        .default('snp' as const),
    )
    .option(
      '--own-contracts',
      'start a new chain with the registries of "network create": allowlist and upgrade timelock',
    )
    .option(
      '--verifiable',
      'as --own-contracts, and release with disclosure and the pins that "inspect" requires',
    )
    .addHelpText(
      'after',
      help(
        'With a command, pod.yaml and .env are read if they exist, and --verifiable is implied. Without a command, the simulator runs until Ctrl-C, and "sim run" starts your app in another terminal. Only the TEE is simulated. Its keys are unprotected, and no production operator accepts them. A state folder inside the project keeps them in ~/.local/state/eigenx-tee/sim. Delete the state folder to start over.',
        '$ eigenx-tee sim -- npm start',
        '$ eigenx-tee sim --pod pod.yaml --secrets .env',
        '$ eigenx-tee sim run -- node app.js',
      ),
    )
    .action(async (command, options) => {
      // Without this check, a misspelled subcommand would start a devnet and run as a program.
      // Commander's types omit `rawArgs`, hence `Object`.
      if (command.length > 0 && !Object(program).rawArgs.includes('--'))
        sim.error(`error: unknown command '${command[0]}'; a program to run goes after --`)
      exit(await (await import('../../sim/sim.ts')).runSim(io, { ...options, command }))
    })

  return sim
}

function addRunCommand(
  sim: CommandUnknownOpts,
  { io, exit }: Context,
  findRunningState: FindState,
): void {
  sim
    .command('run')
    .description('run a command with a container’s environment variables, sealed ones opened')
    .argument('<command...>', 'the command and its arguments, after --')
    .option('--container <name>', 'which container (default: the first)')
    .option(
      '--engine <program>',
      'start a container with docker or podman: the words after -- are those of its "run"',
    )
    .option(...RUNNING_STATE)
    .addHelpText(
      'after',
      help(
        'Exits with the command’s exit code.',
        '$ eigenx-tee sim run -- node app.js',
        '$ eigenx-tee sim run -- docker compose up',
        '$ eigenx-tee sim run --engine docker -- -p 127.0.0.1:8080:8080 my-app',
      ),
    )
    .action(async (command, options) => {
      const { runWithPod } = await import('../../sim/shell.ts')
      const status = await runWithPod(io, await findRunningState(), command, options)
      // Passes on the child's exit code.
      exit(status as ExitCode)
    })
}

function addControlCommands(
  sim: CommandUnknownOpts,
  { io, exit }: Context,
  findRunningState: FindState,
): void {
  const addControl = (name: Control, description: string, ...helpText: string[]) => {
    const command = sim
      .command(name)
      .description(description)
      .option(...RUNNING_STATE)
      .addHelpText('after', help(...helpText))
    return command.action(async () => {
      const { commandSimulator } = await import('../../sim/control.ts')
      // `apply` sends an absolute path, because the simulator may have another working directory.
      const argument = name === 'apply' ? resolve(command.args[0] ?? 'release') : command.args[0]
      const state = await findRunningState()

      // A command that replaces the pod ends with notes on what changed. For the others, `shell` is absent.
      const replacesPod = name === 'upgrade' || name === 'apply'
      const shell = replacesPod ? await import('../../sim/shell.ts') : undefined
      const earlierPod = await shell?.readPod(state)

      const status = await commandSimulator(io, state, name, argument)
      if (status === 0 && name === 'upgrade') await shell?.noteOtherFiles(io, state)
      if (status === 0) await shell?.noteNewPod(io, state, earlierPod)
      exit(status)
    })
  }

  addControl(
    'upgrade',
    'release the current manifest and secrets, and restart the pod',
    'Runs "release prepare" and "release upgrade", and confirms the upgrade. Exit code 1 if the new pod gets no key.',
    '$ eigenx-tee sim upgrade',
  )
  addControl(
    'apply',
    'replace the pod by that of a release on the simulator’s network',
    'The simulator’s counterpart of "kubectl apply". Exit code 1 if the pod gets no key. "sim upgrade" returns to the simulator’s own app.',
    '$ eigenx-tee sim apply release/',
  ).argument('[folder]', 'a published release folder (default: release)')
  addControl(
    'restart-pod',
    'restart the pod: it attests again and gets the same keys',
    'Exit code 1 if the pod gets no key.',
    '$ eigenx-tee sim restart-pod',
  )
  addControl('kill-operator', 'crash an operator', '$ eigenx-tee sim kill-operator 2').argument(
    '[number]',
    'which operator (default: the last running one)',
  )
  addControl('start-operator', 'restart an operator', '$ eigenx-tee sim start-operator 2').argument(
    '[number]',
    'which operator (default: the first stopped one)',
  )
  addControl(
    'fund',
    'set the balance of a devnet address to 100 ETH',
    '$ eigenx-tee sim fund 0x…',
  ).argument('[address]', 'recipient (default: the app’s first address)')
  addControl(
    'read-data',
    'decrypt a delegation tenant’s data as an authorised reader',
    'On first use the operators restart and run a DKG for the tenant’s key, which takes a few seconds.',
    '$ eigenx-tee sim read-data 2',
  ).argument('[number]', 'an operator that returns a wrong partial result')
}
