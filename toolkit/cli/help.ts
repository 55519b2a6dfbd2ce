/** The layout of the help: commands by role, options by purpose, and what `-h` leaves out. @module */
import { type CommandUnknownOpts as Command, Help } from '@commander-js/extra-typings'
import { type Groups, groupHelp } from '../../sdk/node/help-groups.ts'

const COMMANDS: Readonly<Record<string, Groups>> = {
  'eigenx-tee': {
    'Commands for app developers': 'sim init deploy secrets release logs sdk encrypt',
    'Commands for verifiers': 'inspect verify policy',
    'Commands for operators': 'image network kms measure delegation',
    'Commands for other tasks': 'demo helper completion help',
  },
  release: {
    'Commands to release an app': 'prepare rehearse publish upgrade',
    'Commands to manage an app': 'rollback stop start cancel transfer rotate',
    'Commands that only read': 'status diff apps grants app-id master-key help',
  },
  secrets: {
    'Commands for values': 'set import list rm',
    'Commands for teams': 'public-key recipients add-recipient remove-recipient merge',
    'Commands for other tasks': 'reseal upgrade help',
  },
}

const OPTIONS: Groups = {
  'Chain options': '--network --rpc-url --app-controller --timeout',
  'Account options': '--key-file --from --web3signer --web3signer-key',
  'Output options': '--out --html --json --eat --explain --verbose --help',
  'Override options, which accept a risk': [
    '--allow-exec-probes --allow-image-swap --allow-logs --allow-acpi --allow-host --allow-stale',
    '--allow-unverifiable --remove-secret --remove-volume --weaken-pin --replace-secrets',
    '--replace-app --change-wallet --confirm-app-id --trust --no-probe --force',
    '--allow-plain-credentials',
  ].join(' '),
}
/** A shorter list of options is easier to read without headings. */
const MIN_GROUPED_OPTIONS = 10

const RARE_COMMANDS =
  /^(encrypt|measure|delegation|helper|read-data|app-id|master-key|reseal|help)$/
/** A command that needs an override names it, so the short help can leave the overrides out. */
const RARE_OPTIONS =
  /^(aa|cdh|provider|with-helper|image-config|app-controller|own-contracts|require-guard|web3signer.*|.*-roots?|(allow|remove|replace|weaken|change|confirm|no)-.*|trust)$/

/**
 * Applies the groups to the command and to all commands below it. `kms` and `delegation` keep the help
 * that their own images print.
 */
export function layOutHelp(command: Command): void {
  if (['kms', 'delegation'].includes(command.name())) return
  const hasManyOptions = command.options.length >= MIN_GROUPED_OPTIONS
  groupHelp(command, { ...COMMANDS[command.name()], ...(hasManyOptions && OPTIONS) })
  command.helpOption('-h, --help', 'show the common commands and options (-h), or all (--help)')
  for (const below of command.commands) layOutHelp(below)
}

/** Hides the rare commands and options, for `-h`. */
export function shortenHelp(command: Command): void {
  const full = new Help()
  command.configureHelp({
    ...command.configureHelp(),
    visibleCommands: (of) =>
      full.visibleCommands(of).filter((one) => !RARE_COMMANDS.test(one.name())),
    visibleOptions: (of) => full.visibleOptions(of).filter((one) => !RARE_OPTIONS.test(one.name())),
  })
  for (const below of command.commands) shortenHelp(below)
}
